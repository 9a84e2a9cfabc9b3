//! Finds the structs in a field: the field itself, or the items of its list or map.

use xebec_json::Value;
use xebec_schema::field_path::PathSegment;
use xebec_schema::schema_table::{Shape, TypeSchema};

use super::located_value::LocatedValue;

/// Calls `visit` for each of them. It does not enter their own fields.
pub(super) fn for_each_struct(
    shape: &Shape,
    located: LocatedValue<'_>,
    visit: &mut dyn FnMut(&TypeSchema, LocatedValue<'_>),
) {
    match (shape.for_value(located.value), located.value) {
        (Shape::List(item), Value::Array(items)) => {
            for (index, value) in items.iter().enumerate() {
                let path = &located.path.child(PathSegment::Index(index));
                for_each_struct(item, LocatedValue { value, path }, visit);
            }
        }
        (Shape::Map(item), Value::Object(entries)) => {
            for (key, value) in entries {
                let path = &located.path.child(PathSegment::Key(key));
                for_each_struct(item, LocatedValue { value, path }, visit);
            }
        }
        (shape, _) => {
            if let Some(schema) = shape.struct_type() {
                visit(schema, located);
            }
        }
    }
}
