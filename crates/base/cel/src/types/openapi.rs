//! Derives types from OpenAPI schemas. What a schema leaves open is `dyn`.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use xebec_json::Value;
use xebec_model::JsonSchema;
use xebec_model::json_schema::{
    self, ALL_OF, DEFAULT, EMBEDDED_RESOURCE, FORMAT, INT_OR_STRING, LIST_MAP_KEYS, LIST_TYPE, MAX_ITEMS,
    MAX_PROPERTIES, PROPERTIES, REF, REQUIRED, TYPE,
};

use super::{CollectionType, Type};

/// Kubernetes derives the length of an unbounded list from the size of a request.
const MAX_REQUEST_BYTES: u64 = 3 << 20;
const MAX_SCHEMA_DEPTH: usize = 128;

impl Type {
    /// The type of a schema's values. `resolve` finds the target of a `$ref`.
    pub fn from_schema<'s>(schema: &'s Value, resolve: &dyn Fn(&str) -> Option<&'s Value>) -> Self {
        SchemaReader { resolve, references: HashMap::new() }.read(JsonSchema::from_json(schema), 0)
    }

    /// The type of a custom object, whose `apiVersion`, `kind` and `metadata` are implicit.
    #[must_use]
    pub fn from_resource_schema(schema: &Value) -> Self {
        Self::from_schema(schema, &|_| None).with_resource_fields()
    }

    fn with_resource_fields(mut self) -> Self {
        if let Self::Object(fields) = &mut self {
            let implicit = [("apiVersion", Self::String), ("kind", Self::String), ("metadata", Self::Dyn)];
            Arc::make_mut(fields).extend(implicit.map(|(name, ty)| (name.to_owned(), ty)));
        }
        self
    }
}

struct SchemaReader<'r, 's> {
    resolve: &'r dyn Fn(&str) -> Option<&'s Value>,
    references: HashMap<&'s str, Type>,
}

impl<'s> SchemaReader<'_, 's> {
    fn read(&mut self, schema: &'s JsonSchema, depth: usize) -> Type {
        if depth > MAX_SCHEMA_DEPTH || INT_OR_STRING.get(schema) {
            return Type::Dyn;
        }
        if let Some(reference) = REF.find(schema).or_else(|| REF.find(ALL_OF.get(schema).next()?)) {
            return self.follow(reference, depth + 1);
        }
        match (TYPE.get(schema), FORMAT.find(schema)) {
            ("boolean", _) => Type::Bool,
            ("integer", _) => Type::Int,
            ("number", _) => Type::Double,
            ("string", Some("byte")) => Type::Bytes,
            ("string", Some("duration")) => Type::Duration,
            ("string", Some("date" | "date-time")) => Type::Timestamp,
            ("string", format) if format != Some("int-or-string") => Type::String,
            ("array", _) => self.read_list(schema, depth + 1),
            ("object", _) => match json_schema::value_schema(schema) {
                Some(values) => self.read_map(schema, values, depth + 1),
                None => self.read_object(schema, depth + 1),
            },
            _ => Type::Dyn,
        }
    }

    fn follow(&mut self, reference: &'s str, depth: usize) -> Type {
        if let Some(known) = self.references.get(reference) {
            return known.clone();
        }
        // A cycle finds this entry.
        self.references.insert(reference, Type::Dyn);
        let ty = (self.resolve)(reference)
            .map_or(Type::Dyn, |target| self.read(JsonSchema::from_json(target), depth));
        self.references.insert(reference, ty.clone());
        ty
    }

    fn read_list(&mut self, schema: &'s JsonSchema, depth: usize) -> Type {
        let is_unordered = matches!(LIST_TYPE.get(schema), "set" | "map");
        let items = json_schema::item_schema(schema);
        Type::List(Arc::new(CollectionType {
            key: Type::Int,
            item: self.read(items, depth),
            max_len: json_schema::max_size(schema, MAX_ITEMS).unwrap_or_else(|| max_occurrences(items)),
            list_keys: is_unordered.then(|| LIST_MAP_KEYS.get(schema).map(str::to_owned).collect()),
        }))
    }

    fn read_map(&mut self, schema: &'s JsonSchema, values: &'s JsonSchema, depth: usize) -> Type {
        let max_len = json_schema::max_size(schema, MAX_PROPERTIES)
            .unwrap_or_else(|| count_fitting(values, r#""ab":,"#));
        Type::Map(Arc::new(CollectionType {
            key: Type::String,
            item: self.read(values, depth),
            max_len,
            list_keys: None,
        }))
    }

    fn read_object(&mut self, schema: &'s JsonSchema, depth: usize) -> Type {
        if PROPERTIES.find(schema).is_none() {
            return Type::Dyn;
        }
        let mut fields = BTreeMap::new();
        for (name, property) in json_schema::properties(schema) {
            fields.insert(name.to_owned(), self.read(property, depth));
        }
        let object = Type::Object(Arc::new(fields));
        if EMBEDDED_RESOURCE.get(schema) { object.with_resource_fields() } else { object }
    }
}

/// How many values of a schema fit into a request.
#[must_use]
pub fn max_occurrences(schema: &JsonSchema) -> u64 {
    count_fitting(schema, ",")
}

fn count_fitting(schema: &JsonSchema, punctuation: &str) -> u64 {
    (MAX_REQUEST_BYTES - "[]".len() as u64) / (min_json_bytes(schema) + punctuation.len()) as u64
}

fn min_json_bytes(schema: &JsonSchema) -> usize {
    match (TYPE.get(schema), FORMAT.find(schema)) {
        ("boolean", _) => "true".len(),
        ("string", Some("duration")) => r#""0""#.len(),
        ("string", Some("date")) => r#""2000-01-01""#.len(),
        ("string", Some("date-time")) => r#""2000-01-01T00:00:00""#.len(),
        ("string" | "array", _) => "[]".len(),
        ("object", _) => {
            let required: HashSet<&str> = REQUIRED.get(schema).collect();
            let fields = required.into_iter().map(|name| (name, json_schema::property(schema, name)));
            let written = fields.filter(|(_, field)| !DEFAULT.is_set(field));
            written.fold("{}".len(), |bytes, (name, field)| {
                bytes + name.len() + r#""":,"#.len() + min_json_bytes(field)
            })
        }
        _ => "0".len(),
    }
}
