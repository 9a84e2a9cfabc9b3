//! The `components` of a document: the schemas that its paths refer to.

use std::sync::Arc;

use xebec_json::{Map, Value, json};
use xebec_schema::openapi_schemas::{GROUP_VERSION_KIND, PREFIX, custom_schema, reachable_from, reference};
use xebec_schema::schema_table::{self, DELETE_OPTIONS, LIST_META, OBJECT_META, TypeSchema};

use super::body_type::{BodyType, subresource_schema};
use super::metrics_schema;
use crate::resource::Resource;
use crate::resource_table;

/// The response of operations that return no object.
pub(super) const STATUS: &str = "apimachinery.pkg.apis.meta.v1.Status";
/// The schemas that every document needs.
const COMMON_TYPES: &[&str] = &[DELETE_OPTIONS, STATUS, LIST_META, OBJECT_META];
/// The body of a patch, which can be any object.
pub(super) const PATCH: &str = "apimachinery.pkg.apis.meta.v1.Patch";

/// The schemas of these resources, their lists and patches, and all types that they refer to.
pub(super) fn for_resources(rows: &[Arc<Resource>]) -> Map {
    let mut roots: Vec<&TypeSchema> =
        COMMON_TYPES.iter().filter_map(|name| schema_table::get(name)).collect();
    let mut schemas = Map::new();
    for row in rows {
        roots.extend(row.schema());
        roots.extend(row.subresources.iter().filter_map(|name| subresource_schema(name)));
        let object = BodyType::new(row, row.kind());
        let list = BodyType::new(row, &row.list_kind());
        if !resource_table::is_review(row) {
            schemas.insert(list.name, list_schema(row, &object, &list.kind));
        }
        if let Some(mut schema) = schema_outside_table(row) {
            schema[GROUP_VERSION_KIND] = json!([object.kind]);
            schemas.insert(object.name, schema);
        }
    }
    schemas.insert(format!("{PREFIX}{PATCH}"), json!({"type": "object"}));
    schemas.extend(reachable_from(roots));
    schemas
}

fn schema_outside_table(row: &Resource) -> Option<Value> {
    match &row.custom {
        Some(custom) => Some(custom_schema::from_definition(custom.schema.to_value())),
        None => resource_table::is_metrics(row).then(|| metrics_schema::for_row(row)),
    }
}

fn list_schema(row: &Resource, item: &BodyType, kind: &Value) -> Value {
    json!({
        "type": "object",
        "description": format!("A list of {} objects.", row.kind()),
        "required": ["items"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": reference(LIST_META),
            "items": {"type": "array", "items": item.reference()},
        },
        GROUP_VERSION_KIND: [kind],
    })
}
