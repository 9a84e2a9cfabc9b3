//! Finds the fields of an object that have no effect.

use std::collections::HashSet;

use xebec_json::{Map, Value};
use xebec_schema::schema_table::{self, Shape, TypeSchema};

use super::{FieldSupport, find_row};

/// Collects a warning for each field without effect, in the order of the object.
#[derive(Default)]
pub(super) struct UnsupportedFieldSearch {
    pub(super) warnings: Vec<String>,
}

impl UnsupportedFieldSearch {
    /// Visits the fields of a value. Fields with the same value in `old` are skipped.
    #[allow(clippy::disallowed_methods, reason = "walks all fields, whatever their names")]
    pub(super) fn visit_fields(&mut self, schema: &TypeSchema, new: &Map, old: Option<&Map>, path: &str) {
        let Some(row) = find_row(schema.name) else { return };
        for (name, value) in new {
            let before = old.and_then(|old| old.get(name));
            if before == Some(value) {
                continue;
            }
            let path = if path.is_empty() { name.to_string() } else { format!("{path}.{name}") };
            match row.field_support(name) {
                Some(FieldSupport::Unsupported(entry)) if entry.values.include(value) => {
                    self.warnings.push(format!("{path} {}: {}", entry.treatment.verb(), entry.reason));
                }
                Some(FieldSupport::Partial) => {
                    let Some(field) = schema.field(name) else { continue };
                    self.visit(&field.shape, value, before, &path);
                }
                _ => {}
            }
        }
    }

    fn visit(&mut self, shape: &Shape, new: &Value, old: Option<&Value>, path: &str) {
        match (shape, new) {
            (Shape::Type(name), Value::Object(new)) => {
                if let Some(schema) = schema_table::get(name) {
                    self.visit_fields(schema, new, old.and_then(Value::as_object), path);
                }
            }
            (Shape::List(inner), Value::Array(items)) => {
                let old = old.and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
                // Items that only moved are skipped.
                let old_items: HashSet<&Value> = old.iter().collect();
                for (index, item) in items.iter().enumerate().filter(|(_, item)| !old_items.contains(item)) {
                    self.visit(inner, item, old.get(index), &format!("{path}[{index}]"));
                }
            }
            _ => {}
        }
    }
}
