//! The schemas of NodeMetrics and PodMetrics, which the schema table lacks.

#![allow(clippy::disallowed_methods, reason = "OpenAPI documents are not objects")]

use xebec_json::{Value, json};
use xebec_schema::openapi_schemas::custom_schema;

use crate::resource::Resource;

/// The schema of a row of metrics.
pub(super) fn for_row(row: &Resource) -> Value {
    let usage = json!({"type": "object", "additionalProperties": {"type": "string"},
        "description": "The quantities of cpu and memory in use."});
    // Unchecked keys: the names of a schema's properties.
    let mut properties = json!({
        "timestamp": {"type": "string", "format": "date-time", "description": "When the measurement ended."},
        "window": {"type": "string", "description": "How long the measurement took, such as 10s."},
    });
    let description = if row.namespaced {
        let name = json!({"type": "string", "description": "The name of the container."});
        properties["containers"] = json!({"type": "array", "description": "The usage of each container.",
            "items": {"type": "object", "properties": {"name": name, "usage": usage}}});
        "The resource usage of a pod."
    } else {
        properties["usage"] = usage;
        "The resource usage of a node."
    };
    custom_schema::from_definition(
        json!({"type": "object", "description": description, "properties": properties}),
    )
}
