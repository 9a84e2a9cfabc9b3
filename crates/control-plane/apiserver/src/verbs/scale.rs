//! The subresource `scale`: an `autoscaling/v1` Scale for every kind with `spec.replicas`, and for
//! custom kinds whose definition names the fields.

use xebec_apimachinery::error::{ApiError, FieldError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::resource::Resource;
pub(super) use xebec_kinds::scale::{from_object, replicas_path};
use xebec_model::scale::spec::REPLICAS;

use crate::Target;

/// Validates the body of a scale request and sets its name.
pub(super) fn check(scale: &mut Object, target: &Target) -> Result<(), ApiError> {
    let version = scale.api_version();
    let kind = scale.kind();
    if !matches!(version, "" | "autoscaling/v1") || !matches!(kind, "" | "Scale") {
        let message = format!("{} takes an autoscaling/v1 Scale, not a {version} {kind}", target.qualified());
        return Err(bad_request(message));
    }
    if !scale.name().is_empty() && scale.name() != target.name {
        let message = format!(
            "the name of the object ({}) does not match the name on the request ({})",
            scale.name(),
            target.name
        );
        return Err(bad_request(message));
    }
    #[allow(clippy::disallowed_methods, reason = "a null is refused, but a field reads it as not set")]
    let replicas = scale.get(REPLICAS.path()).cloned().unwrap_or(json!(0));
    let is_valid = replicas.as_i64().is_some_and(|count| (0..=i64::from(i32::MAX)).contains(&count));
    if !is_valid {
        let detail =
            format!("Invalid value: {replicas}: must be a number that is greater than or equal to 0");
        let cause = FieldError::invalid(REPLICAS.to_string(), detail);
        return Err(ApiError::invalid("autoscaling", "Scale", &target.name, vec![cause]));
    }
    Ok(())
}

/// The stored object with the replicas of the Scale.
#[allow(clippy::disallowed_methods, reason = "the definition of a custom kind names the path")]
pub(super) fn apply(row: &Resource, old: &Object, scale: &Object) -> Object {
    let mut new = old.clone();
    new.set(&replicas_path(row), REPLICAS.get(scale));
    new
}
