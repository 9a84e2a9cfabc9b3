//! The schemas, ignored fields and conversions of a recorded call.

use std::collections::BTreeMap;
use std::future::ready;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::Value;

use super::{entries, field_set, object, text};
use crate::merge_schema::{ItemIdentity, ListType, MapType, ScalarType, SchemaBuilder, TypeRef, ValueType};
use crate::{Conversion, KindVersions, MergeSchema, WriteScope};

pub(super) struct RecordedKind<'a> {
    call: &'a Value,
    scopes: BTreeMap<&'a str, WriteScope>,
}

impl<'a> RecordedKind<'a> {
    pub(super) fn new(call: &'a Value) -> Self {
        let scopes = entries(&call["ignored"])
            .map(|(version, set)| (version.as_str(), WriteScope::Except(field_set(set))));
        Self { call, scopes: scopes.collect() }
    }
}

impl KindVersions for RecordedKind<'_> {
    fn schema(&self, version: &str) -> Option<MergeSchema> {
        self.call["schemas"].get(version).map(decode_schema)
    }

    fn scope(&self, version: &str) -> &WriteScope {
        self.scopes.get(version).unwrap_or(&WriteScope::Everything)
    }

    fn convert<'a>(&'a self, given: Object, _: &'a str, to: &'a str) -> Conversion<'a> {
        let mut conversions = self.call["conversions"].as_array().into_iter().flatten();
        let found = conversions.find(|known| known["version"] == to && object(&known["object"]) == given);
        let unknown =
            || ApiError::new(Reason::NotFound, format!("the library never converts {given:?} to {to}"));
        Box::pin(ready(found.map(|known| object(&known["result"])).ok_or_else(unknown)))
    }
}

pub(super) fn decode_schema(recorded: &Value) -> MergeSchema {
    let mut types = SchemaBuilder::new().types;
    let recorded = RecordedTypes { types: recorded.as_array().expect("a list"), offset: types.len() };
    types.extend(recorded.types.iter().map(|forms| ValueType {
        scalar: forms["scalar"].as_str().map(scalar_type),
        list: forms.get("list").map(|list| recorded.list_type(list)),
        map: forms.get("map").map(|map| recorded.map_type(map)),
    }));
    MergeSchema { types: types.into(), root: recorded.reference(&0.into()).expect("a root") }
}

struct RecordedTypes<'a> {
    types: &'a [Value],
    /// The index of the first one in the schema.
    offset: usize,
}

impl RecordedTypes<'_> {
    fn reference(&self, index: &Value) -> Option<TypeRef> {
        let index = index.as_u64()? as usize;
        Some(TypeRef {
            index: self.offset + index,
            is_atomic_map: self.types[index]["map"]["relationship"] == "atomic",
        })
    }

    fn map_type(&self, map: &Value) -> MapType {
        let fields = entries(&map["fields"])
            .filter_map(|(name, field)| Some((name.to_string().into(), self.reference(&field["type"])?)));
        MapType { fields: fields.collect(), additional: self.reference(&map["additional"]) }
    }

    fn list_type(&self, list: &Value) -> ListType {
        let item = self.reference(&list["item"]).expect("an item type");
        let fields = &self.types[item.index - self.offset]["map"]["fields"];
        let with_default =
            |key| (text(key), Some(fields[text(key)]["default"].clone()).filter(|value| !value.is_null()));
        let identity = match list["keys"].as_array() {
            Some(keys) => ItemIdentity::Keys(keys.iter().map(with_default).collect()),
            None => ItemIdentity::Value,
        };
        ListType { item, identity: (list["relationship"] == "associative").then_some(identity) }
    }
}

fn scalar_type(name: &str) -> ScalarType {
    match name {
        "string" => ScalarType::String,
        "numeric" => ScalarType::Number,
        "boolean" => ScalarType::Boolean,
        _ => ScalarType::Any,
    }
}
