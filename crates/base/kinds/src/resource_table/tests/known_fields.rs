//! Every resource has a schema, and an object with all of its fields decodes.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_schema::schema_table::{self, Scalar, Shape, TypeSchema};

use crate::resource_table;

/// An object with all fields of the schema table.
fn sample_object(schema: &TypeSchema, ancestors: &mut Vec<&'static str>) -> Value {
    if let Some(shape) = &schema.scalar {
        return sample_scalar(schema, shape);
    }
    let fields = schema.fields.iter().filter_map(|field| {
        let value = match field.shape.reference() {
            Some(name) if ancestors.contains(&name) => return None,
            Some(name) => {
                ancestors.push(name);
                let value = sample_value(&field.shape, ancestors);
                ancestors.pop();
                value
            }
            None => sample_value(&field.shape, ancestors),
        };
        Some((field.name.to_owned(), value))
    });
    let mut object = Value::Object(fields.collect());
    if let Some(kind) = schema.kinds.first() {
        let slash = if kind.group.is_empty() { "" } else { "/" };
        object["apiVersion"] = format!("{}{slash}{}", kind.group, kind.version).into();
        object["kind"] = kind.kind.into();
    }
    object
}

fn sample_value(shape: &Shape, ancestors: &mut Vec<&'static str>) -> Value {
    match shape {
        Shape::Type(name) => sample_object(schema_table::get(name).expect("a type"), ancestors),
        Shape::List(inner) => Value::Array(vec![sample_value(inner, ancestors)]),
        Shape::Map(inner) => json!({"key": sample_value(inner, ancestors)}),
        Shape::Scalar(Scalar::String | Scalar::Bytes) => json!(""),
        Shape::Scalar(Scalar::Bool) => json!(true),
        Shape::Scalar(Scalar::Int32 | Scalar::Int64 | Scalar::Double) => json!(1),
        Shape::Scalar(Scalar::Object | Scalar::Any) => json!({}),
    }
}

fn sample_scalar(schema: &TypeSchema, shape: &Shape) -> Value {
    match schema.name.rsplit('.').next() {
        Some("Time" | "MicroTime") => json!("2026-01-02T03:04:05Z"),
        Some("Quantity") => json!("1"),
        Some("IntOrString") => json!(1),
        _ => sample_value(shape, &mut Vec::new()),
    }
}

#[test]
fn every_resource_has_a_schema() {
    for row in resource_table::all() {
        let schema = schema_table::for_kind(&row.api_version(), row.kind());
        let schema = schema.unwrap_or_else(|| panic!("{} {} has no schema", row.api_version(), row.kind()));
        for name in ["apiVersion", "kind", "metadata"] {
            assert!(schema.field(name).is_some(), "{}.{name}", schema.name);
        }
    }
}

#[test]
fn every_field_of_the_schema_decodes() {
    for row in resource_table::all() {
        let schema = schema_table::for_kind(&row.api_version(), row.kind()).expect("a schema");
        let object = sample_object(schema, &mut Vec::new());
        assert_eq!(row.unknown_fields(&Object::from_typed(&object)), Ok(Vec::new()), "{}", row.kind());
    }
}
