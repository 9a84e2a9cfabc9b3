//! The `components` of a document: the schemas that its paths refer to.

use serde_json::{Map, Value, json};
use xebec_schema::openapi_schemas::{PREFIX, reachable_from, reference};
use xebec_schema::schema_table::{self, TypeSchema};

use super::paths;
use crate::resource::Resource;

/// The body of a delete.
pub(super) const DELETE_OPTIONS: &str = "apimachinery.pkg.apis.meta.v1.DeleteOptions";
/// The response of operations that return no object.
pub(super) const STATUS: &str = "apimachinery.pkg.apis.meta.v1.Status";
const LIST_META: &str = "apimachinery.pkg.apis.meta.v1.ListMeta";
/// The schemas that every document needs.
const COMMON_TYPES: &[&str] = &[DELETE_OPTIONS, STATUS, LIST_META];
/// The body of a patch, which can be any object.
pub(super) const PATCH: &str = "apimachinery.pkg.apis.meta.v1.Patch";

/// The schemas of these resources, their lists and patches, and all types that they refer to.
pub(super) fn for_resources(rows: &[&Resource]) -> Map<String, Value> {
    let mut roots: Vec<&TypeSchema> =
        COMMON_TYPES.iter().filter_map(|name| schema_table::get(name)).collect();
    let mut schemas = Map::new();
    for row in rows {
        let Some(definition) = schema_table::for_kind(&row.api_version(), row.kind()) else { continue };
        roots.push(definition);
        roots.extend(paths::bodies(row).filter_map(|(version, kind)| schema_table::for_kind(version, kind)));
        schemas.insert(format!("{PREFIX}{}List", definition.name), list_schema(row, definition));
    }
    schemas.insert(format!("{PREFIX}{PATCH}"), json!({"type": "object"}));
    schemas.extend(reachable_from(roots));
    schemas
}

fn list_schema(row: &Resource, definition: &TypeSchema) -> Value {
    let name = format!("{}List", row.kind());
    let kind = json!([{"group": row.group(), "version": row.version(), "kind": name}]);
    json!({
        "type": "object",
        "description": format!("A list of {} objects.", row.kind()),
        "required": ["items"],
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": reference(LIST_META),
            "items": {"type": "array", "items": reference(definition.name)},
        },
        "x-kubernetes-group-version-kind": kind,
    })
}
