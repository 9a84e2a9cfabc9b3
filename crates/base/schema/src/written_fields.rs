//! The fields that Go writes to JSON even if they are not set: every struct that is no pointer, and every field
//! without `omitempty`. Clients in other languages, CEL policies and JSON patches rely on them.
//!
//! An object gets them on its way out, and is stored as it came. So the objects of earlier releases have them too,
//! and no template changes its hash.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};

use crate::schema_table::{
    self, FieldSchema, INT_OR_STRING, JSON_SCHEMA, QUANTITY, Scalar, Shape, TypeSchema,
};

type TypesByName = HashMap<&'static str, Arc<WrittenFields>>;

static TYPES: LazyLock<TypesByName> = LazyLock::new(|| {
    // The only recursive type. Validation requires the one field below it that Go always writes.
    let mut types = TypesByName::from([(JSON_SCHEMA, Arc::default())]);
    for schema in schema_table::all() {
        compile(schema, &mut types);
    }
    types
});

/// The fields of a type that are always written, or that contain such fields. There are at most 64.
#[derive(Debug, Default)]
pub struct WrittenFields(Vec<WrittenField>);

/// One of the [`WrittenFields`].
#[derive(Debug)]
pub struct WrittenField {
    /// The name in JSON.
    pub name: &'static str,
    /// What is written while the field is not set. `None` if it is omitted then.
    pub zero: Option<ZeroValue>,
    /// The written fields of its value, or of each item if it is a list or a map.
    pub inner: Option<Arc<WrittenFields>>,
    /// Whether it is a map with any keys.
    pub is_map: bool,
}

/// The value of a field that is not set.
#[derive(Debug)]
pub struct ZeroValue {
    value: Value,
    /// The value as JSON.
    pub json: String,
    /// Kubernetes' store cannot tell an empty list from none, so that is written as `null` too.
    pub replaces_empty_list: bool,
}

/// Adds the written fields to an object. One of a custom kind stays as it is.
pub fn add_to(object: &mut Object) {
    if let Some(schema) = schema_table::for_kind(object.api_version(), object.kind()) {
        WrittenFields::for_type(schema).add_to(object.as_map_mut());
    }
}

/// An object as Kubernetes would write it.
#[must_use]
pub fn completed(mut object: Object) -> Value {
    add_to(&mut object);
    object.into_value()
}

impl WrittenFields {
    /// Those of a type of the schema table.
    #[must_use]
    pub fn for_type(schema: &TypeSchema) -> &'static Self {
        &TYPES[schema.name]
    }

    /// The fields, sorted by name.
    #[must_use]
    pub fn fields(&self) -> &[WrittenField] {
        &self.0
    }

    fn add_to(&self, map: &mut Map) {
        for field in &self.0 {
            match (map.get_mut(field.name), &field.zero, &field.inner) {
                (None, Some(zero), _) => drop(map.insert(field.name.to_owned(), zero.value.clone())),
                (Some(value), Some(zero), _) if zero.replaces(value) => value.clone_from(&zero.value),
                (Some(Value::Array(items)), _, Some(inner)) => inner.add_to_each(items.iter_mut()),
                (Some(Value::Object(items)), _, Some(inner)) if field.is_map => {
                    inner.add_to_each(items.values_mut())
                }
                (Some(Value::Object(part)), _, Some(inner)) => inner.add_to(part),
                _ => {}
            }
        }
    }

    fn add_to_each<'a>(&self, items: impl Iterator<Item = &'a mut Value>) {
        items.filter_map(Value::as_object_mut).for_each(|item| self.add_to(item));
    }
}

impl ZeroValue {
    fn replaces(&self, value: &Value) -> bool {
        value.is_null() || (self.replaces_empty_list && value.as_array().is_some_and(Vec::is_empty))
    }
}

fn compile(schema: &'static TypeSchema, types: &mut TypesByName) -> Arc<WrittenFields> {
    if let Some(known) = types.get(schema.name) {
        return known.clone();
    }
    let is_stored = !schema.name.starts_with("api.authorization.");
    let mut fields = Vec::new();
    for field in &schema.fields {
        let inner = field.shape.reference().and_then(schema_table::get).map(|inner| compile(inner, types));
        let inner = inner.filter(|inner| !inner.0.is_empty());
        let zero = zero_value(field, inner.as_deref()).map(|value| ZeroValue {
            json: value.to_string(),
            value,
            replaces_empty_list: is_stored && matches!(field.shape, Shape::List(_)),
        });
        if zero.is_some() || inner.is_some() {
            fields.push(WrittenField {
                name: field.name,
                zero,
                inner,
                is_map: matches!(field.shape, Shape::Map(_)),
            });
        }
    }
    assert!(fields.len() <= 64, "{} has too many written fields", schema.name);
    let compiled = Arc::new(WrittenFields(fields));
    types.insert(schema.name, compiled.clone());
    compiled
}

fn zero_value(field: &FieldSchema, inner: Option<&WrittenFields>) -> Option<Value> {
    let is_struct = matches!(field.shape, Shape::Type(_)) && !field.pointer;
    if field.omit_zero || (field.omit_empty && !is_struct) {
        return None;
    }
    Some(match &field.shape {
        _ if field.pointer => Value::Null,
        Shape::Scalar(Scalar::String) => "".into(),
        Shape::Scalar(Scalar::Bool) => false.into(),
        Shape::Scalar(Scalar::Int32 | Scalar::Int64 | Scalar::Double) | Shape::Type(INT_OR_STRING) => {
            0.into()
        }
        Shape::Type(QUANTITY) => "0".into(),
        shape if shape.struct_type().is_some() => {
            let mut part = Map::new();
            if let Some(inner) = inner {
                inner.add_to(&mut part);
            }
            part.into()
        }
        // Times, bytes, embedded JSON, lists and maps.
        _ => Value::Null,
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

    use super::*;
    use crate::equality::is_equivalent;

    #[test]
    fn objects_get_the_fields_that_go_writes() {
        let objects = [
            json!({"apiVersion": "v1", "kind": "Event"}),
            json!({"apiVersion": "v1", "kind": "Pod", "status": {"containerStatuses": [{"name": "a"}]}}),
            json!({"apiVersion": "batch/v1", "kind": "CronJob"}),
            json!({"apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler"}),
            json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "rules": []}),
            json!({"apiVersion": "example.com/v1", "kind": "Pod"}),
        ];
        expect![[r#"
            {"apiVersion":"v1","eventTime":null,"firstTimestamp":null,"involvedObject":{},"kind":"Event","lastTimestamp":null,"metadata":{},"reportingComponent":"","reportingInstance":"","source":{}}
            {"apiVersion":"v1","kind":"Pod","metadata":{},"spec":{"containers":null},"status":{"containerStatuses":[{"image":"","imageID":"","lastState":{},"name":"a","ready":false,"restartCount":0,"state":{}}]}}
            {"apiVersion":"batch/v1","kind":"CronJob","metadata":{},"spec":{"jobTemplate":{"metadata":{},"spec":{"template":{"metadata":{},"spec":{"containers":null}}}},"schedule":""},"status":{}}
            {"apiVersion":"autoscaling/v1","kind":"HorizontalPodAutoscaler","metadata":{},"spec":{"maxReplicas":0,"scaleTargetRef":{"kind":"","name":""}},"status":{"currentReplicas":0,"desiredReplicas":0}}
            {"apiVersion":"rbac.authorization.k8s.io/v1","kind":"Role","metadata":{},"rules":null}
            {"apiVersion":"example.com/v1","kind":"Pod"}"#]]
            .assert_eq(&objects.map(|object| completed(Object::from_typed(&object)).to_string()).join("\n"));
    }

    #[test]
    fn written_fields_change_the_meaning_of_no_type() {
        for schema in schema_table::all() {
            let mut written = Map::new();
            WrittenFields::for_type(schema).add_to(&mut written);
            assert!(is_equivalent(schema, &written, &Map::new()), "{}: {written:?}", schema.name);
        }
    }
}
