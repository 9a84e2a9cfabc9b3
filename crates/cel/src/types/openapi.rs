//! Derives types from OpenAPI schemas. What a schema leaves open is `dyn`.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use serde_json::Value;

use super::{CollectionType, Type};

/// Kubernetes derives the length of an unbounded list from the size of a request.
const MAX_REQUEST_BYTES: u64 = 3 << 20;
const MAX_SCHEMA_DEPTH: usize = 128;

impl Type {
    /// The type of a schema's values. `resolve` finds the target of a `$ref`.
    pub fn from_schema<'s>(schema: &'s Value, resolve: &dyn Fn(&str) -> Option<&'s Value>) -> Self {
        SchemaReader { resolve, references: HashMap::new() }.read(schema, 0)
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
    fn read(&mut self, schema: &'s Value, depth: usize) -> Type {
        if depth > MAX_SCHEMA_DEPTH || schema["x-kubernetes-int-or-string"] == true {
            return Type::Dyn;
        }
        if let Some(reference) = schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str()) {
            return self.follow(reference, depth + 1);
        }
        match (schema["type"].as_str().unwrap_or_default(), schema["format"].as_str()) {
            ("boolean", _) => Type::Bool,
            ("integer", _) => Type::Int,
            ("number", _) => Type::Double,
            ("string", Some("byte")) => Type::Bytes,
            ("string", Some("duration")) => Type::Duration,
            ("string", Some("date" | "date-time")) => Type::Timestamp,
            ("string", format) if format != Some("int-or-string") => Type::String,
            ("array", _) => self.read_list(schema, depth + 1),
            ("object", _) if schema["additionalProperties"].is_object() => self.read_map(schema, depth + 1),
            ("object", _) => self.read_object(schema, depth + 1),
            _ => Type::Dyn,
        }
    }

    fn follow(&mut self, reference: &'s str, depth: usize) -> Type {
        if let Some(known) = self.references.get(reference) {
            return known.clone();
        }
        // A cycle finds this entry.
        self.references.insert(reference, Type::Dyn);
        let ty = (self.resolve)(reference).map_or(Type::Dyn, |target| self.read(target, depth));
        self.references.insert(reference, ty.clone());
        ty
    }

    fn read_list(&mut self, schema: &'s Value, depth: usize) -> Type {
        let is_unordered = matches!(schema["x-kubernetes-list-type"].as_str(), Some("set" | "map"));
        Type::List(Arc::new(CollectionType {
            key: Type::Int,
            item: self.read(&schema["items"], depth),
            max_len: schema["maxItems"].as_u64().unwrap_or_else(|| max_occurrences(&schema["items"])),
            list_keys: is_unordered
                .then(|| strings(&schema["x-kubernetes-list-map-keys"]).map(str::to_owned).collect()),
        }))
    }

    fn read_map(&mut self, schema: &'s Value, depth: usize) -> Type {
        let values = &schema["additionalProperties"];
        let max_len = schema["maxProperties"].as_u64().unwrap_or_else(|| count_fitting(values, r#""ab":,"#));
        Type::Map(Arc::new(CollectionType {
            key: Type::String,
            item: self.read(values, depth),
            max_len,
            list_keys: None,
        }))
    }

    fn read_object(&mut self, schema: &'s Value, depth: usize) -> Type {
        let Some(properties) = schema["properties"].as_object() else { return Type::Dyn };
        let mut fields = BTreeMap::new();
        for (name, property) in properties {
            fields.insert(name.clone(), self.read(property, depth));
        }
        let object = Type::Object(Arc::new(fields));
        if schema["x-kubernetes-embedded-resource"] == true { object.with_resource_fields() } else { object }
    }
}

/// How many values of a schema fit into a request.
#[must_use]
pub fn max_occurrences(schema: &Value) -> u64 {
    count_fitting(schema, ",")
}

fn count_fitting(schema: &Value, punctuation: &str) -> u64 {
    (MAX_REQUEST_BYTES - "[]".len() as u64) / (min_json_bytes(schema) + punctuation.len()) as u64
}

fn min_json_bytes(schema: &Value) -> usize {
    match (schema["type"].as_str().unwrap_or_default(), schema["format"].as_str()) {
        ("boolean", _) => "true".len(),
        ("string", Some("duration")) => r#""0""#.len(),
        ("string", Some("date")) => r#""2000-01-01""#.len(),
        ("string", Some("date-time")) => r#""2000-01-01T00:00:00""#.len(),
        ("string" | "array", _) => "[]".len(),
        ("object", _) => {
            let required: HashSet<&str> = strings(&schema["required"]).collect();
            let fields = required.into_iter().map(|name| (name, &schema["properties"][name]));
            let written = fields.filter(|(_, field)| field["default"].is_null());
            written.fold("{}".len(), |bytes, (name, field)| {
                bytes + name.len() + r#""":,"#.len() + min_json_bytes(field)
            })
        }
        _ => "0".len(),
    }
}

fn strings(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str)
}
