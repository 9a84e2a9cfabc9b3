//! The subresource `scale`: an `autoscaling/v1` Scale for every kind with `spec.replicas`, and for
//! custom kinds whose definition names the fields.

use serde_json::{Value, json};
use xebec_api::error::{ApiError, FieldError, Reason};
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;
use xebec_kinds::custom::ScalePaths;
use xebec_kinds::resource::Resource;

use crate::Target;

/// The Scale of an object.
pub(super) fn from_object(row: &Resource, object: &Object) -> Object {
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
pub(super) fn replicas_path(row: &Resource) -> Vec<&str> {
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

/// Validates the body of a scale request and sets its name.
pub(super) fn check(scale: &mut Object, target: &Target) -> Result<(), ApiError> {
    let (version, kind) = (scale.api_version(), scale.kind());
    if !matches!(version, "" | "autoscaling/v1") || !matches!(kind, "" | "Scale") {
        let message = format!("{} takes an autoscaling/v1 Scale, not a {version} {kind}", target.qualified());
        return Err(ApiError::new(Reason::BadRequest, message));
    }
    if !scale.name().is_empty() && scale.name() != target.name {
        let message = format!(
            "the name of the object ({}) does not match the name on the request ({})",
            scale.name(),
            target.name
        );
        return Err(ApiError::new(Reason::BadRequest, message));
    }
    let replicas = scale.get(&["spec", "replicas"]).cloned().unwrap_or(json!(0));
    let is_valid = replicas.as_i64().is_some_and(|count| (0..=i64::from(i32::MAX)).contains(&count));
    if !is_valid {
        let detail =
            format!("Invalid value: {replicas}: must be a number that is greater than or equal to 0");
        let cause = FieldError::invalid("spec.replicas", detail);
        return Err(ApiError::invalid("autoscaling", "Scale", &target.name, vec![cause]));
    }
    Ok(())
}

/// The stored object with the replicas of the Scale.
pub(super) fn apply(row: &Resource, old: &Object, scale: &Object) -> Object {
    let mut new = old.clone();
    let replicas = scale.get(&["spec", "replicas"]).cloned().unwrap_or(json!(0));
    new.set(&replicas_path(row), replicas);
    new
}
