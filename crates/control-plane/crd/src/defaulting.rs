//! Fills in defaults from the top down, so a default gets the defaults of its own fields.

use xebec_json::Value;

use crate::schema_node::SchemaNode;

/// A default in a long list multiplies. Defaulting stops when the object is too large to store anyway.
pub(crate) const MAX_ADDED_BYTES: usize = 4 << 20;

pub(crate) fn apply(node: &SchemaNode, value: &mut Value) {
    fill(node, value, &mut 0);
}

#[allow(clippy::disallowed_methods, reason = "the user's schema names the fields")]
fn fill(node: &SchemaNode, value: &mut Value, added_bytes: &mut usize) {
    if !node.has_defaults || *added_bytes > MAX_ADDED_BYTES {
        return;
    }
    if value.is_null() && !node.is_nullable {
        *value = copy_default(node, added_bytes);
    }
    match (value, &node.items) {
        (Value::Object(fields), _) => {
            for name in &node.defaulted {
                if !fields.contains_key(name) {
                    *added_bytes += name.len() + r#""":"#.len();
                    fields.insert(name.clone(), copy_default(&node.properties[name], added_bytes));
                }
            }
            for (child, field) in
                fields.iter_mut().filter_map(|(name, field)| Some((node.field(name)?, field)))
            {
                fill(child, field, added_bytes);
            }
        }
        (Value::Array(items), Some(child)) => {
            items.iter_mut().for_each(|item| fill(child, item, added_bytes))
        }
        _ => {}
    }
}

fn copy_default(node: &SchemaNode, added_bytes: &mut usize) -> Value {
    let (default, bytes) = node.default.clone().unwrap_or_default();
    *added_bytes += bytes;
    default
}
