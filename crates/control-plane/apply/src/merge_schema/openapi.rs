//! The merge schemas of custom kinds, compiled from their `openAPIV3Schema`.

use xebec_json::Value;
use xebec_model::JsonSchema;
use xebec_model::json_schema::{
    self, ADDITIONAL_PROPERTIES, DEFAULT, EMBEDDED_RESOURCE, LIST_MAP_KEYS, LIST_TYPE, MAP_TYPE,
    PRESERVE_UNKNOWN_FIELDS, TYPE,
};
use xebec_schema::schema_table::OBJECT_META;

use super::{ItemIdentity, ListType, MapType, MergeSchema, ScalarType, SchemaBuilder, TypeRef, ValueType};

impl MergeSchema {
    /// The schema of one version of a custom kind. A missing or malformed part allows any value.
    #[must_use]
    pub fn from_openapi(schema: &Value) -> Self {
        let schema = JsonSchema::from_json(schema);
        let mut builder = SchemaBuilder::new();
        let mut map = builder.map_type(schema, PRESERVE_UNKNOWN_FIELDS.get(schema));
        builder.declare_object_fields(&mut map);
        let root = builder.add(ValueType { map: Some(map), ..ValueType::default() });
        Self { types: builder.types.into(), root }
    }
}

impl SchemaBuilder {
    /// As in Kubernetes, everything below a node that preserves unknown fields accepts them
    /// (`is_open`). Pruning removes them later.
    fn add_openapi(&mut self, schema: &JsonSchema, is_open: bool) -> TypeRef {
        if !schema.json().is_object() {
            return TypeRef::ANY;
        }
        let is_open = is_open || PRESERVE_UNKNOWN_FIELDS.get(schema);
        let value_type = match TYPE.find(schema) {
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
        self.add(value_type).atomic_if(MAP_TYPE.get(schema) == "atomic")
    }

    fn map_type(&mut self, schema: &JsonSchema, is_open: bool) -> MapType {
        let mut map = MapType::default();
        for (name, property) in json_schema::properties(schema) {
            map.fields.insert(name.to_owned().into(), self.add_openapi(property, is_open));
        }
        map.additional = match ADDITIONAL_PROPERTIES.get(schema) {
            Value::Null => (is_open || map.fields.is_empty()).then_some(TypeRef::ANY),
            Value::Bool(false) => None,
            additional => Some(self.add_openapi(JsonSchema::from_json(additional), is_open)),
        };
        if EMBEDDED_RESOURCE.get(schema) {
            self.declare_object_fields(&mut map);
        }
        map
    }

    fn list_type(&mut self, schema: &JsonSchema, is_open: bool) -> ListType {
        let items = json_schema::item_schema(schema);
        let with_default =
            |key: &str| (key.to_owned(), DEFAULT.find(json_schema::property(items, key)).cloned());
        let identity = match (LIST_TYPE.get(schema), LIST_MAP_KEYS.find(schema)) {
            ("set", _) => Some(ItemIdentity::Value),
            ("map", Some(keys)) => Some(ItemIdentity::Keys(keys.map(with_default).collect())),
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
