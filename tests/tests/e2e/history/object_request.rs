//! A request for one object, independent of the protocol.

use xebec_json::{Value, json};
use xebec_rpc::v1::Target;

/// All writes use the same field manager, so that equal writes are byte-identical.
pub(crate) const FIELD_MANAGER: &str = "history";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Get,
    Create,
    Put,
    /// A JSON merge patch.
    Patch,
    Delete,
}

#[derive(Clone, Debug)]
pub(crate) struct ObjectRequest {
    pub(crate) verb: Verb,
    pub(crate) target: Target,
    /// The object or the patch; `null` where there is none.
    pub(crate) body: Value,
    pub(crate) dry_run: bool,
}

impl ObjectRequest {
    /// For a ConfigMap of the default namespace.
    pub(crate) fn config_map(verb: Verb, name: &str, body: Value) -> Self {
        Self::new(verb, config_map(name), body)
    }

    pub(crate) fn new(verb: Verb, target: Target, body: Value) -> Self {
        Self { verb, target, body, dry_run: false }
    }

    /// Turns the request into a dry run.
    pub(crate) fn into_dry_run(mut self) -> Self {
        self.dry_run = true;
        self
    }
}

/// A ConfigMap of the default namespace.
pub(crate) fn config_map(name: &str) -> Target {
    Target {
        version: "v1".to_owned(),
        resource: "configmaps".to_owned(),
        namespace: "default".to_owned(),
        name: name.to_owned(),
        ..Target::default()
    }
}

/// A ConfigMap that holds one value.
pub(crate) fn config_map_with(name: &str, value: u64) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data_with_value(value)})
}

/// The data of a ConfigMap that holds one value.
pub(crate) fn data_with_value(value: u64) -> Value {
    json!({"value": value.to_string()})
}
