//! Compares values as Go's types decode them: a missing field equals its zero value.
//!
//! A client may omit empty fields or write them out, and stored objects may predate the normal form. So
//! whatever asks "did this change?" compares here.

use xebec_json::{Map, Value};

use crate::normal_form::{canonical_time, rounded_amount};
use crate::schema_table::{self, FieldSchema, Scalar, Shape, TypeSchema};

/// An empty selector selects everything, and a missing one nothing.
const LABEL_SELECTOR: &str = "apimachinery.pkg.apis.meta.v1.LabelSelector";

/// Whether two values of a type decode to the same Go value.
#[must_use]
pub fn is_equivalent(schema: &TypeSchema, one: &Map, other: &Map) -> bool {
    let mut only_in_other = other.iter().filter(|(name, _)| !one.contains_key(name));
    one.iter().all(|(name, value)| is_same_field(schema.field(name), Some(value), other.get(name)))
        && only_in_other.all(|(name, value)| is_zero(schema.field(name), value))
}

/// Whether a field has the same Go value in two objects. A field without a schema is compared as JSON.
#[must_use]
pub fn is_same_field(field: Option<&FieldSchema>, one: Option<&Value>, other: Option<&Value>) -> bool {
    match [one, other].map(|value| value.filter(|value| !value.is_null())) {
        [None, None] => true,
        [Some(value), None] | [None, Some(value)] => is_zero(field, value),
        [Some(one), Some(other)] => match field {
            Some(field) => is_same_value(&field.shape, one, other),
            None => one == other,
        },
    }
}

/// Whether two pod templates describe the same pods.
#[must_use]
pub fn is_same_template(one: &Value, other: &Value) -> bool {
    is_same_value(&Shape::Type("api.core.v1.PodTemplateSpec"), one, other)
}

/// Whether two selectors are equal.
#[must_use]
pub fn is_same_selector(one: &Value, other: &Value) -> bool {
    is_same_value(&Shape::Type(LABEL_SELECTOR), one, other)
}

fn is_same_value(shape: &Shape, one: &Value, other: &Value) -> bool {
    match (shape.for_value(one), one, other) {
        (Shape::List(item), Value::Array(ones), Value::Array(others)) => {
            ones.len() == others.len() && ones.iter().zip(others).all(|(a, b)| is_same_value(item, a, b))
        }
        (Shape::Map(item), Value::Object(ones), Value::Object(others)) => {
            let is_same = |a, b| match **item {
                Shape::Type(schema_table::QUANTITY) => rounded_amount(a) == rounded_amount(b),
                _ => is_same_value(item, a, b),
            };
            ones.len() == others.len()
                && ones.iter().all(|(key, a)| others.get(key).is_some_and(|b| is_same(a, b)))
        }
        (shape, Value::Object(one), Value::Object(other)) => {
            shape.struct_type().map_or_else(|| one == other, |schema| is_equivalent(schema, one, other))
        }
        (Shape::Scalar(Scalar::Double), ..) => one.as_f64() == other.as_f64(),
        (Shape::Type(name), Value::String(one), Value::String(other)) => {
            canonical_time(name, one) == canonical_time(name, other)
        }
        _ => one == other,
    }
}

/// Whether Go decodes the value as it does a missing field.
pub(crate) fn is_zero(field: Option<&FieldSchema>, value: &Value) -> bool {
    let Some(field) = field.filter(|field| !field.pointer) else { return value.is_null() };
    match (&field.shape, value) {
        (_, Value::Null) => true,
        (Shape::List(_), Value::Array(items)) => items.is_empty(),
        (Shape::Map(_), Value::Object(map)) => map.is_empty(),
        (Shape::Scalar(_), _) => *value == "" || *value == 0 || *value == false,
        (Shape::Type(schema_table::QUANTITY), _) => *value == "0",
        (Shape::Type(schema_table::INT_OR_STRING), _) => *value == 0,
        (shape, Value::Object(map)) => {
            shape.struct_type().is_some_and(|schema| is_equivalent(schema, map, &Map::new()))
        }
        _ => false,
    }
}

/// A value of a schema type, such as `api.core.v1.PodSpec`, without zeros and without empty structs such
/// as `affinity: {}`. Some rules for immutable fields let clients add and remove both.
#[must_use]
pub fn without_zeros(type_name: &str, value: &Value) -> Value {
    let schema = schema_table::get(type_name).filter(|schema| schema.scalar.is_none());
    let (Some(schema), Value::Object(map)) = (schema, value) else { return value.clone() };
    let fields = map.iter().filter_map(|(name, value)| {
        let field = schema.field(name);
        let value = field.map_or_else(|| value.clone(), |field| normalize(&field.shape, value));
        (!equals_missing(field, &value)).then(|| (name.clone(), value))
    });
    Value::Object(fields.collect())
}

fn normalize(shape: &Shape, value: &Value) -> Value {
    match (shape, value) {
        (Shape::Type(name), _) => without_zeros(name, value),
        (Shape::List(inner), Value::Array(items)) => {
            items.iter().map(|item| normalize(inner, item)).collect()
        }
        (Shape::Map(inner), Value::Object(map)) => {
            Value::Object(map.iter().map(|(key, value)| (key.clone(), normalize(inner, value))).collect())
        }
        _ => value.clone(),
    }
}

fn equals_missing(field: Option<&FieldSchema>, value: &Value) -> bool {
    let is_selector = field.is_some_and(|field| field.shape == Shape::Type(LABEL_SELECTOR));
    is_zero(field, value) || (!is_selector && value.as_object().is_some_and(Map::is_empty))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn is_same(one: &Value, other: &Value) -> bool {
        without_zeros("api.core.v1.PodSpec", one) == without_zeros("api.core.v1.PodSpec", other)
    }

    #[test]
    fn zero_values_equal_missing_fields() {
        let container = |rest: Value| {
            let mut container = json!({"name": "a"});
            container.as_object_mut().expect("a map").extend(rest.as_object().expect("a map").clone());
            json!({"containers": [container]})
        };
        for empty in [
            json!({"nodeSelector": {}, "tolerations": [], "hostNetwork": false, "hostname": "", "affinity": {}}),
            json!({"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": []}}}),
            json!({"volumes": null}),
        ] {
            assert!(is_same(&empty, &json!({})), "{empty}");
        }
        let full = json!({"env": [{"name": "x", "value": ""}], "resources": {"limits": {}}, "tty": false});
        assert!(is_same(&container(full), &container(json!({"env": [{"name": "x"}]}))));
    }

    #[test]
    fn zeros_of_pointer_fields_differ_from_missing_fields() {
        for value in [
            json!({"priority": 0}),
            json!({"automountServiceAccountToken": false}),
            json!({"securityContext": {"runAsUser": 0}}),
            json!({"nodeSelector": {"a": ""}}),
            json!({"topologySpreadConstraints": [{"labelSelector": {}}]}),
        ] {
            let mut without = value.clone();
            let (name, inner) = value.as_object().and_then(|map| map.iter().next()).expect("a field");
            without[name] = match inner {
                Value::Array(_) => json!([{}]),
                _ => Value::Null,
            };
            assert!(!is_same(&value, &without), "{value}");
        }
    }

    #[test]
    fn a_round_trip_through_go_keeps_a_template() {
        let template = |source: Value| json!({"spec": {"containers": [{"env": [{"valueFrom": {"resourceFieldRef": source}}]}]}});
        let mut written = template(json!({"containerName": ""}));
        written["spec"]["hostNetwork"] = json!(false);
        let mut returned = template(json!({"divisor": "0", "resource": ""}));
        returned["metadata"] = json!({"creationTimestamp": null});
        assert!(is_same_template(&written, &returned) && is_same_template(&returned, &written));
        assert!(!is_same_template(&written, &template(json!({"divisor": "1"}))));
        for spec in [json!({"affinity": {}}), json!({"hostUsers": false}), json!({"nodeSelector": {"a": ""}})]
        {
            let set = json!({"spec": spec});
            let unset = json!({});
            assert!(!is_same_template(&set, &unset) && !is_same_template(&unset, &set), "{set}");
        }
    }

    #[test]
    fn selectors_with_empty_parts_are_equal() {
        let selector = json!({"matchLabels": {"app": "a"}, "matchExpressions": []});
        assert!(is_same_selector(&selector, &json!({"matchLabels": {"app": "a"}})));
        assert!(!is_same_selector(&selector, &json!({"matchLabels": {"app": ""}})));
        assert!(!is_same_selector(&json!({}), &Value::Null));
    }
}
