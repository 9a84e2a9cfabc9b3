//! Valid objects of most kinds. None of them starts a container or changes what other requests may do.

use serde::Deserialize as _;
use xebec_json::Value;

/// The namespace of all that have one. It is the first of them.
pub(crate) const NAMESPACE: &str = "samples";
pub(crate) const YAML: &str = include_str!("samples.yaml");

pub(crate) fn all() -> Vec<Value> {
    let documents = serde_yaml_ng::Deserializer::from_str(YAML);
    documents.map(|document| Value::deserialize(document).expect("valid YAML")).collect()
}

/// A string of an object, or `""`.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
