//! Drops the fields that a schema does not declare, and the nulls that it does not allow.

use std::sync::LazyLock;

use xebec_json::Value;
use xebec_schema::field_path::{FieldPath, PathSegment};

use crate::embedded;
use crate::findings::MAX_FINDINGS;
use crate::schema_node::{RESOURCE_FIELDS, SchemaNode};

static EMPTY_SCHEMA: LazyLock<SchemaNode> = LazyLock::new(SchemaNode::default);

/// Prunes a value, and returns the paths of the first unknown fields.
pub(crate) fn prune(node: &SchemaNode, value: &mut Value) -> Vec<String> {
    let mut pruner = Pruner { unknown: Vec::new() };
    pruner.prune_value(node, value, false, &FieldPath::ROOT);
    pruner.unknown
}

struct Pruner {
    unknown: Vec<String>,
}

impl Pruner {
    /// The items of a list inherit whether it preserves unknown fields. Properties do not.
    fn prune_value(&mut self, node: &SchemaNode, value: &mut Value, inherited: bool, path: &FieldPath<'_>) {
        let preserves = inherited || node.preserves_unknown;
        match value {
            Value::Object(fields) => {
                fields.retain(|name, value| self.prune_field(node, name, value, preserves, path))
            }
            Value::Array(items) => {
                let schema = node.items.as_deref().unwrap_or(&EMPTY_SCHEMA);
                for (index, item) in items.iter_mut().enumerate() {
                    self.prune_value(schema, item, preserves, &path.child(PathSegment::Index(index)));
                }
            }
            _ => {}
        }
    }

    /// Returns whether the field stays.
    fn prune_field(
        &mut self,
        parent: &SchemaNode,
        name: &str,
        value: &mut Value,
        preserves: bool,
        path: &FieldPath<'_>,
    ) -> bool {
        let path = path.child(PathSegment::Field(name));
        if (parent.is_root || parent.is_embedded) && RESOURCE_FIELDS.contains(&name) {
            if parent.is_embedded && name == "metadata" {
                // Validation reports metadata that does not decode.
                for unknown in embedded::decode_metadata(value).unwrap_or_default() {
                    self.report(&path.child(PathSegment::Field(&unknown.field)));
                }
            }
            return parent.is_root || !value.is_null();
        }
        if let Some(node) = parent.field(name) {
            self.prune_value(node, value, false, &path);
            return !value.is_null() || node.is_nullable || node.default.is_some();
        }
        if !preserves {
            self.report(&path);
        }
        preserves
    }

    fn report(&mut self, path: &FieldPath<'_>) {
        if self.unknown.len() < MAX_FINDINGS {
            self.unknown.push(path.to_text());
        }
    }
}
