//! Compares values as Go's types decode them: a missing field equals its zero value.
//!
//! The rules for immutable fields use this comparison, since a client may omit empty fields or
//! write them out.

use serde_json::Value;

use crate::schema_table::{self, FieldSchema, Shape};

/// The only type where `{}` differs from a missing field: an empty selector selects everything.
const LABEL_SELECTOR: &str = "apimachinery.pkg.apis.meta.v1.LabelSelector";

/// Whether two selectors are equal.
#[must_use]
pub fn is_same_selector(one: &Value, other: &Value) -> bool {
    one == other || without_zeros(LABEL_SELECTOR, one) == without_zeros(LABEL_SELECTOR, other)
}

/// A value of a schema type, such as `api.core.v1.PodSpec`, without fields that equal missing ones:
/// empty lists and maps, and zeros of fields that are not pointers in Go.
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
    let has_pointer = field.is_some_and(|field| field.pointer);
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(map) => map.is_empty() && !is_selector,
        zero => !has_pointer && (*zero == "" || *zero == 0 || *zero == false),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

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
    fn selectors_with_empty_parts_are_equal() {
        let selector = json!({"matchLabels": {"app": "a"}, "matchExpressions": []});
        assert!(is_same_selector(&selector, &json!({"matchLabels": {"app": "a"}})));
        assert!(!is_same_selector(&selector, &json!({"matchLabels": {"app": ""}})));
        assert!(!is_same_selector(&json!({}), &Value::Null));
    }
}
