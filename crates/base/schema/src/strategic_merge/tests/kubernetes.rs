//! Compares the merge with Kubernetes' own library on the same generated objects and patches.
//! The program in `kubernetes/` writes them, with the library's results:
//!
//! ```sh
//! go run . -seed 1 -cases 200 -most 1300 > ../kubernetes.jsonl
//! ```
//!
//! Patches that the library rejects are not compared.

use xebec_json::Value;

use super::*;

const CASES: &str = include_str!("kubernetes.jsonl");

#[test]
fn patches_match_the_kubernetes_library() {
    let mut compared = 0;
    for line in CASES.lines() {
        let mut case = map(serde_json::from_str(line).expect("one JSON document per line"));
        let mut take = |key: &str| case.remove(key).unwrap_or_default();
        let name = take("kind");
        let patch = map(take("patch"));
        let expected = take("result");
        let (api_version, kind) = name.as_str().and_then(|name| name.rsplit_once('/')).expect("a kind");
        let object_type = schema_table::for_kind(api_version, kind).expect("a schema");
        let patched = apply(object_type, map(take("object")), &patch).map(Value::Object);
        assert_eq!(patched.map(normalize), Ok(normalize(expected)), "{line}");
        compared += 1;
    }
    assert!(compared >= 200, "only {compared} cases");
}

/// The object as the API stores it: without the nulls and directives that the library leaves in some
/// places, and without the defaults of a Service's ports.
fn normalize(value: Value) -> Value {
    match value {
        Value::Object(map) => {
            let port = map.get("port").cloned();
            let is_port = map.contains_key("port");
            let is_default = |field: &str, value: &Value| {
                is_port
                    && (field == "protocol" && value == "TCP"
                        || field == "targetPort" && Some(value) == port.as_ref())
            };
            let kept = map.into_iter().filter(|(field, value)| {
                !value.is_null() && !field.starts_with('$') && !is_default(field, value)
            });
            Value::Object(kept.map(|(field, value)| (field, normalize(value))).collect())
        }
        Value::Array(items) => items.into_iter().map(normalize).collect(),
        other => other,
    }
}
