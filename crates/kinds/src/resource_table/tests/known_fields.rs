//! Compares the schema table with `k8s-openapi`: decodes an object with all fields of the table as
//! the resource's type, and records the field names that the type knows.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use serde::de::value::{Error, StrDeserializer};
use serde::de::{DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};
use serde_json::{Value, json};
use xebec_schema::schema_table::{self, Scalar, Shape, TypeSchema};

use crate::resource_table;

/// Deep enough for all types except the recursive schemas of custom resources.
const MAX_DEPTH: usize = 16;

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
fn k8s_openapi_has_every_field_of_the_schema() {
    for row in resource_table::all() {
        let schema = schema_table::for_kind(&row.api_version(), row.kind()).expect("a schema");
        let object = sample_object(schema, &mut Vec::new());
        let findings = (row.inspect)(&object).unwrap_or_else(|error| panic!("{}: {error:?}", row.kind()));
        let unknown: Vec<&str> = findings.unknown.iter().map(|error| error.field.as_str()).collect();
        assert_eq!(unknown, [""; 0], "{}", row.kind());
    }
}

/// The field names of each struct, by the struct's short name.
type FieldsByStruct = BTreeMap<&'static str, BTreeSet<&'static str>>;

#[test]
fn schema_has_every_field_of_k8s_openapi() {
    use k8s_openapi::api::{apps::v1::Deployment, core::v1, networking::v1::Ingress};
    let seen = RefCell::new(FieldsByStruct::new());
    let probe = FieldProbe { seen: &seen, depth: 0 };
    Deployment::deserialize(probe).expect("a Deployment");
    Ingress::deserialize(probe).expect("an Ingress");
    v1::Pod::deserialize(probe).expect("a Pod");
    v1::Node::deserialize(probe).expect("a Node");
    v1::Service::deserialize(probe).expect("a Service");
    v1::PersistentVolume::deserialize(probe).expect("a PersistentVolume");
    let seen = seen.into_inner();
    assert!(seen.len() > 120, "{} structs", seen.len());
    for (name, fields) in seen {
        let known = schema_table::all().iter().filter(|schema| schema.name.rsplit('.').next() == Some(name));
        let known: Vec<BTreeSet<&str>> =
            known.map(|schema| schema.fields.iter().map(|field| field.name).collect()).collect();
        assert!(known.contains(&fields), "{name}: {fields:?}\nis none of {known:?}");
    }
}

/// A deserializer that gives every struct all of its fields and records them.
#[derive(Clone, Copy)]
struct FieldProbe<'a> {
    seen: &'a RefCell<FieldsByStruct>,
    depth: usize,
}

impl FieldProbe<'_> {
    fn deeper(self) -> Self {
        Self { depth: self.depth + 1, ..self }
    }
}

impl<'de> Deserializer<'de> for FieldProbe<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str("1")
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.seen.borrow_mut().entry(name).or_default().extend(fields);
        visitor.visit_map(ProbeMapAccess { names: fields, probe: self })
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.depth > MAX_DEPTH { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        match name {
            "Time" | "MicroTime" => {
                visitor.visit_newtype_struct(StrDeserializer::new("2026-01-02T03:04:05Z"))
            }
            _ => visitor.visit_newtype_struct(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(ProbeSeqAccess { probe: Some(self) })
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(ProbeMapAccess { names: &["key"], probe: self })
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(true)
    }

    fn deserialize_i32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i32(1)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i64(1)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_f64(1.0)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str("")
    }

    forward_to_deserialize_any! {
        i8 i16 i128 u8 u16 u32 u64 u128 f32 char str bytes byte_buf unit
        unit_struct tuple tuple_struct enum identifier ignored_any
    }
}

struct ProbeMapAccess<'a> {
    names: &'static [&'static str],
    probe: FieldProbe<'a>,
}

impl<'de> MapAccess<'de> for ProbeMapAccess<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        while let Some((name, rest)) = self.names.split_first() {
            self.names = rest;
            // An embedded object requires its own type here. These fields are already recorded.
            if !matches!(*name, "apiVersion" | "kind") {
                return seed.deserialize(StrDeserializer::new(name)).map(Some);
            }
        }
        Ok(None)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self.probe.deeper())
    }
}

struct ProbeSeqAccess<'a> {
    probe: Option<FieldProbe<'a>>,
}

impl<'de> SeqAccess<'de> for ProbeSeqAccess<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        self.probe.take().map(|probe| seed.deserialize(probe.deeper())).transpose()
    }
}
