//! [`BodyType`]: how a document names a kind.

use xebec_json::{Value, json};
use xebec_schema::openapi_schemas::{self, PREFIX};
use xebec_schema::schema_table::{self, TypeSchema};

use crate::resource::Resource;
use crate::resource_table;

/// The object in a request or response body.
pub(super) struct BodyType {
    /// The name of its schema, such as `io.k8s.api.core.v1.Pod` or `com.example.v1.Boat`.
    pub(super) name: String,
    /// Its group, version and kind.
    pub(super) kind: Value,
}

impl BodyType {
    /// The objects of a resource, or its lists, as `kind` says.
    pub(super) fn new(row: &Resource, kind: &str) -> Self {
        let package = match row.schema().and_then(|schema| schema.name.rsplit_once('.')) {
            Some((package, _)) => format!("{PREFIX}{package}"),
            None => row.group().rsplit('.').chain([row.version()]).collect::<Vec<_>>().join("."),
        };
        Self {
            name: format!("{package}.{kind}"),
            kind: json!({"group": row.group(), "version": row.version(), "kind": kind}),
        }
    }

    pub(super) fn for_subresource(name: &str) -> Option<Self> {
        let schema = subresource_schema(name)?;
        Some(Self {
            name: format!("{PREFIX}{}", schema.name),
            kind: openapi_schemas::kind(*schema.kinds.first()?),
        })
    }

    pub(super) fn reference(&self) -> Value {
        json!({"$ref": format!("#/components/schemas/{}", self.name)})
    }
}

/// The type of a subresource's body, if it differs from the object's.
pub(super) fn subresource_schema(name: &str) -> Option<&'static TypeSchema> {
    match name {
        "scale" => schema_table::for_kind("autoscaling/v1", "Scale"),
        _ => resource_table::subresource_kind(name)?.schema(),
    }
}
