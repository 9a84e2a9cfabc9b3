//! Strict decoding: checks a value against its type in the schema table, finds unknown fields and suggests
//! the intended names, and canonicalizes quantities and bytes.
//!
//! It resolves `null` as Go does. A field that is `null` is not set. In a list or a map it is the zero value: the key
//! `app.conf:` of a ConfigMap without a value is an empty file. Embedded JSON stays as it is.

mod bytes;
mod leaf_values;

use xebec_apimachinery::error::FieldError;
use xebec_json::{Map, Value};

pub use self::leaf_values::NOT_BASE64;
use self::leaf_values::wrong_type;
use crate::field_path::{FieldPath, PathSegment};
use crate::schema_table::{self, Scalar, Shape, TypeSchema};

/// The maximum number of reported unknown fields, as in Kubernetes. A body can have very many.
const MAX_UNKNOWN_FIELDS: usize = 100;
/// The maximum length of a field name. A longer key is not a typo.
const MAX_FIELD_NAME_BYTES: usize = 64;
const NULL_ITEM: &str = "must not be null: remove the item, or write {} for an empty one";

/// Decodes a value in place. Returns the first hundred unknown fields, such as `spec.replcas: unknown field
/// (did you mean "replicas"?)`, and removes all of them if `prune_unknown` is set.
///
/// # Errors
/// The first field of a wrong type.
pub fn decode(
    schema: &TypeSchema,
    value: &mut Value,
    prune_unknown: bool,
) -> Result<Vec<FieldError>, FieldError> {
    let mut decoder = StrictDecoder { prune_unknown, unknown: Vec::new() };
    decoder.decode_value(&Shape::Type(schema.name), value, &FieldPath::ROOT)?;
    Ok(decoder.unknown)
}

struct StrictDecoder {
    prune_unknown: bool,
    unknown: Vec<FieldError>,
}

impl StrictDecoder {
    fn decode_value(
        &mut self,
        shape: &Shape,
        value: &mut Value,
        path: &FieldPath<'_>,
    ) -> Result<(), FieldError> {
        let at_path = |message: String| FieldError::new("FieldValueTypeInvalid", path.to_text(), message);
        if value.is_null() {
            *value = zero_item(shape);
        }
        match (shape.for_value(value), value) {
            (Shape::Scalar(scalar), value) => leaf_values::decode_scalar(*scalar, value).map_err(at_path),
            (Shape::List(item), Value::Array(items)) => {
                items.iter_mut().enumerate().try_for_each(|(index, value)| {
                    self.decode_value(item, value, &path.child(PathSegment::Index(index)))
                })
            }
            (Shape::Map(item), Value::Object(map)) => {
                map.retain(|_, value| !value.is_null() || !zero_item(item).is_null());
                map.iter_mut().try_for_each(|(key, value)| {
                    self.decode_value(item, value, &path.child(PathSegment::Key(key)))
                })
            }
            (Shape::List(_), other) => Err(at_path(wrong_type(other, "a sequence"))),
            (Shape::Map(_), other) => Err(at_path(wrong_type(other, "a map"))),
            (Shape::Type(name), value) => {
                let schema = schema_table::get(name).expect("the table has every type that it refers to");
                match value {
                    Value::Object(map) if schema.scalar.is_none() => self.decode_fields(schema, map, path),
                    Value::Null if shape.struct_type().is_some() => Err(at_path(NULL_ITEM.to_owned())),
                    _ => leaf_values::decode_named(schema, value).map_err(at_path),
                }
            }
        }
    }

    fn decode_fields(
        &mut self,
        schema: &TypeSchema,
        map: &mut Map,
        path: &FieldPath<'_>,
    ) -> Result<(), FieldError> {
        map.retain(|name, value| {
            if value.is_null() || schema.field(name).is_some() {
                return !value.is_null();
            }
            self.report_unknown(schema, name, path);
            !self.prune_unknown
        });
        for (name, value) in map {
            if let Some(field) = schema.field(name) {
                self.decode_value(&field.shape, value, &path.child(PathSegment::Field(name)))?;
            }
        }
        Ok(())
    }

    fn report_unknown(&mut self, schema: &TypeSchema, name: &str, parent: &FieldPath<'_>) {
        if self.unknown.len() == MAX_UNKNOWN_FIELDS {
            return;
        }
        let message = match closest_field(name, schema) {
            Some(guess) => format!("unknown field (did you mean {guess:?}?)"),
            None => "unknown field".to_owned(),
        };
        self.unknown.push(FieldError::invalid(parent.child(PathSegment::Field(name)).to_text(), message));
    }
}

/// What a `null` in a list or a map stands for. Without such a value it stays `null`.
pub(crate) fn zero_item(shape: &Shape) -> Value {
    match shape {
        Shape::Scalar(Scalar::String | Scalar::Bytes) => "".into(),
        Shape::Scalar(Scalar::Int32 | Scalar::Int64) => 0.into(),
        Shape::Type(schema_table::QUANTITY) => "0".into(),
        // An empty rule or port allows all traffic. A stray `-` in a manifest must not do that.
        Shape::Type(name) if name.starts_with("api.networking.v1.NetworkPolicy") => Value::Null,
        _ if shape.struct_type().is_some() => Map::new().into(),
        _ => Value::Null,
    }
}

/// The known field that is most similar to `key`, if it is similar enough.
fn closest_field(key: &str, schema: &TypeSchema) -> Option<&'static str> {
    if key.len() > MAX_FIELD_NAME_BYTES {
        return None;
    }
    let lower = key.to_lowercase();
    let distance = |field: &str| strsim::damerau_levenshtein(&lower, &field.to_lowercase());
    let best = schema.fields.iter().map(|field| field.name).min_by_key(|field| distance(field))?;
    (distance(best) <= key.len().div_ceil(3).min(3)).then_some(best)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;

    use super::*;

    fn decoded(type_name: &str, mut value: Value) -> String {
        match decode(schema_table::get(type_name).expect("a type"), &mut value, true) {
            Ok(_) => value.to_string(),
            Err(error) => format!("{}: {}", error.field, error.message),
        }
    }

    #[test]
    fn values_that_typed_clients_cannot_read_are_rejected() {
        let errors = [
            json!({"spec": {"ports": [{"port": 1_u64 << 31}]}}),
            json!({"spec": {"ports": [{"port": 1.5}]}}),
            json!({"spec": {"ports": [{"targetPort": true}]}}),
            json!({"spec": {"publishNotReadyAddresses": "true"}}),
            json!({"metadata": {"generation": u64::MAX}}),
            json!({"metadata": {"creationTimestamp": "today"}}),
            json!({"metadata": {"creationTimestamp": {}}}),
        ];
        expect![[r#"
            spec.ports[0].port: invalid value: integer `2147483648`, expected i32
            spec.ports[0].port: invalid type: floating point `1.5`, expected i32
            spec.ports[0].targetPort: invalid type: boolean `true`, expected IntOrString
            spec.publishNotReadyAddresses: invalid type: string "true", expected a boolean
            metadata.generation: invalid value: integer `18446744073709551615`, expected i64
            metadata.creationTimestamp: invalid value: string "today", expected a time such as 2026-11-24T10:00:00Z
            metadata.creationTimestamp: invalid type: map, expected Time"#]]
        .assert_eq(&errors.map(|value| decoded("api.core.v1.Service", value)).join("\n"));
    }

    #[test]
    fn nested_schemas_are_pruned_and_embedded_json_keeps_its_nulls() {
        let schema = json!({"default": {"a": null}, "enum": [null], "title": null,
            "additionalProperties": false, "items": {"typo": 1, "items": [{"typo": 1}]}});
        expect![[
            r#"{"additionalProperties":false,"default":{"a":null},"enum":[null],"items":{"items":[{}]}}"#
        ]]
        .assert_eq(&decoded(schema_table::JSON_SCHEMA, schema));
    }

    #[test]
    fn released_fields_outlive_their_removal_from_kubernetes() {
        let spec = json!({"workloadRef": {"name": "a", "podGroup": "b"}});
        assert_eq!(decoded("api.core.v1.PodSpec", spec.clone()), spec.to_string());
    }

    #[test]
    fn nulls_in_lists_and_maps_are_zero_values() {
        let spec = json!({"overhead": {"cpu": null}, "imagePullSecrets": [null]});
        assert_eq!(
            decoded("api.core.v1.PodSpec", spec),
            r#"{"imagePullSecrets":[{}],"overhead":{"cpu":"0"}}"#
        );
        let refusal = decoded("api.networking.v1.NetworkPolicySpec", json!({"ingress": [null]}));
        assert!(refusal.starts_with("ingress[0]: must not be null"), "{refusal}");
    }
}
