//! The `autoscaling/v1` Scale of an object: for every kind with `spec.replicas`, and for custom kinds
//! whose definition names the fields.

use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use crate::custom::ScalePaths;
use crate::resource::Resource;

/// The Scale of an object.
#[must_use]
pub fn from_object(row: &Resource, object: &Object) -> Object {
    let mut scale = Object::default();
    scale.set(&["apiVersion"], "autoscaling/v1");
    scale.set(&["kind"], "Scale");
    for field in ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"] {
        if let Some(value) = object.get(&["metadata", field]) {
            scale.set(&["metadata", field], value.clone());
        }
    }
    let number = |path: &[&str], default: i64| object.get(path).and_then(Value::as_i64).unwrap_or(default);
    let (desired, observed, selector) = match custom_paths(row) {
        Some(paths) => (
            number(&paths.spec_replicas(), 0),
            number(&paths.status_replicas(), 0),
            paths.selector(object).to_owned(),
        ),
        None => (
            number(&["spec", "replicas"], 1),
            number(&["status", "replicas"], 0),
            selector(object).to_string(),
        ),
    };
    scale.set(&["spec", "replicas"], desired);
    scale.set(&["status"], json!({"replicas": observed, "selector": selector}));
    scale
}

/// Where an object has the replicas of its Scale.
#[must_use]
pub fn replicas_path(row: &Resource) -> Vec<&str> {
    custom_paths(row).map_or_else(|| vec!["spec", "replicas"], ScalePaths::spec_replicas)
}

fn custom_paths(row: &Resource) -> Option<&ScalePaths> {
    row.custom.as_ref()?.scale.as_ref()
}

/// The pod selector. A ReplicationController's selector is a plain map.
fn selector(object: &Object) -> LabelSelector {
    if object.kind() == "ReplicationController" {
        return LabelSelector::from_pairs(object.text_map(&["spec", "selector"]));
    }
    object.get(&["spec", "selector"]).map(LabelSelector::from_object).unwrap_or_default()
}
