//! The merge schemas of custom kinds, compiled from their `openAPIV3Schema`.

use serde_json::Value;
use xebec_schema::schema_table::OBJECT_META;

use super::{ItemIdentity, ListType, MapType, MergeSchema, ScalarType, SchemaBuilder, TypeRef, ValueType};

impl MergeSchema {
    /// The schema of one version of a custom kind. A missing or malformed part allows any value.
    #[must_use]
    pub fn from_openapi(schema: &Value) -> Self {
        let mut builder = SchemaBuilder::new();
        let mut map = builder.map_type(schema, preserves_unknown_fields(schema));
        builder.declare_object_fields(&mut map);
        let root = builder.add(ValueType { map: Some(map), ..ValueType::default() });
        Self { types: builder.types.into(), root }
    }
}

impl SchemaBuilder {
    /// As in Kubernetes, everything below a node that preserves unknown fields accepts them
    /// (`is_open`). Pruning removes them later.
    fn add_openapi(&mut self, schema: &Value, is_open: bool) -> TypeRef {
        if !schema.is_object() {
            return TypeRef::ANY;
        }
        let is_open = is_open || preserves_unknown_fields(schema);
        let value_type = match schema["type"].as_str() {
            Some("string") => return TypeRef::STRING,
            Some("integer" | "number") => return TypeRef::NUMBER,
            Some("boolean") => return TypeRef::BOOLEAN,
            Some("object") => ValueType { map: Some(self.map_type(schema, is_open)), ..ValueType::default() },
            Some("array") => {
                ValueType { list: Some(self.list_type(schema, is_open)), ..ValueType::default() }
            }
            _ => ValueType {
                scalar: Some(ScalarType::Any),
                list: Some(self.list_type(schema, is_open)),
                map: Some(self.map_type(schema, is_open)),
            },
        };
        self.add(value_type).atomic_if(schema["x-kubernetes-map-type"] == "atomic")
    }

    fn map_type(&mut self, schema: &Value, is_open: bool) -> MapType {
        let mut map = MapType::default();
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            map.fields.insert(name.clone().into(), self.add_openapi(property, is_open));
        }
        map.additional = match &schema["additionalProperties"] {
            Value::Null => (is_open || map.fields.is_empty()).then_some(TypeRef::ANY),
            Value::Bool(false) => None,
            additional => Some(self.add_openapi(additional, is_open)),
        };
        if schema["x-kubernetes-embedded-resource"] == true {
            self.declare_object_fields(&mut map);
        }
        map
    }

    fn list_type(&mut self, schema: &Value, is_open: bool) -> ListType {
        let items = &schema["items"];
        let identity =
            match (schema["x-kubernetes-list-type"].as_str(), &schema["x-kubernetes-list-map-keys"]) {
                (Some("set"), _) => Some(ItemIdentity::Value),
                (Some("map"), Value::Array(keys)) => {
                    let with_default =
                        |key: &str| (key.to_owned(), items["properties"][key].get("default").cloned());
                    Some(ItemIdentity::Keys(
                        keys.iter().filter_map(Value::as_str).map(with_default).collect(),
                    ))
                }
                _ => None,
            };
        ListType { item: self.add_openapi(items, is_open), identity }
    }

    /// Declares the fields that every object has, whatever its schema says about them.
    fn declare_object_fields(&mut self, map: &mut MapType) {
        map.fields.insert("apiVersion".into(), TypeRef::STRING);
        map.fields.insert("kind".into(), TypeRef::STRING);
        map.fields.insert("metadata".into(), self.add_named(OBJECT_META));
    }
}

fn preserves_unknown_fields(schema: &Value) -> bool {
    schema["x-kubernetes-preserve-unknown-fields"] == true
}
