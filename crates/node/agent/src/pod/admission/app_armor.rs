//! Decides which AppArmor profile a container gets. One that requests none is not confined by AppArmor. Pure.

use xebec_apimachinery::object::Object;
use xebec_model::{Container, ProfileType, app_armor_profile, container, pod};
use xebec_runtime::AppArmorProfile;

/// The older way to request a profile: one annotation for each container.
const ANNOTATION_PREFIX: &str = "container.apparmor.security.beta.kubernetes.io/";

/// The profile in the container's context, in its annotation, or else in the pod's context.
///
/// # Errors
/// The request is invalid, or the host cannot enforce it.
pub(crate) fn resolve(
    pod: &Object,
    container: &Container,
    host_has_app_armor: bool,
) -> Result<Option<AppArmorProfile>, String> {
    let own = container::security_context::APP_ARMOR_PROFILE.find(container);
    let annotation = pod.annotation(&format!("{ANNOTATION_PREFIX}{}", container::NAME.get(container)));
    let shared = pod::spec::security_context::APP_ARMOR_PROFILE.find(pod);
    let profile = match (own, annotation, shared) {
        (Some(field), ..) | (None, None, Some(field)) => parse_field(field)?,
        (None, Some(annotation), _) => parse_annotation(annotation)?,
        (None, None, None) => None,
    };
    if profile.is_some() && !host_has_app_armor {
        let fix = "remove appArmorProfile, or set its type to Unconfined";
        return Err(format!("Cannot enforce AppArmor: it is not enabled on this node: {fix}"));
    }
    Ok(profile)
}

fn parse_field(field: &xebec_model::AppArmorProfile) -> Result<Option<AppArmorProfile>, String> {
    match app_armor_profile::TYPE.find(field) {
        Some(ProfileType::Unconfined) => Ok(None),
        Some(ProfileType::RuntimeDefault) => Ok(Some(AppArmorProfile::RuntimeDefault)),
        Some(ProfileType::Localhost) => {
            localhost_profile(app_armor_profile::LOCALHOST_PROFILE.get(field)).map(Some)
        }
        None => {
            let kind = app_armor_profile::TYPE.text(field);
            Err(format!("appArmorProfile.type {kind:?} must be RuntimeDefault, Unconfined or Localhost"))
        }
    }
}

fn localhost_profile(name: &str) -> Result<AppArmorProfile, String> {
    match name.trim() {
        "" => Err("appArmorProfile.localhostProfile must name a profile".into()),
        name => Ok(AppArmorProfile::Localhost(name.to_owned())),
    }
}

fn parse_annotation(value: &str) -> Result<Option<AppArmorProfile>, String> {
    match (value, value.strip_prefix("localhost/")) {
        ("unconfined", _) => Ok(None),
        ("runtime/default" | "", _) => Ok(Some(AppArmorProfile::RuntimeDefault)),
        (_, Some(name)) => localhost_profile(name).map(Some),
        _ => Err(format!(
            "the AppArmor annotation {value:?} must be runtime/default, unconfined or localhost/NAME"
        )),
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    fn resolve_with(
        own: Value,
        annotation: Option<&str>,
        shared: Value,
        enabled: bool,
    ) -> Result<Option<AppArmorProfile>, String> {
        let annotations = annotation.map(|value| json!({format!("{ANNOTATION_PREFIX}web"): value}));
        let spec = json!({"securityContext": {"appArmorProfile": shared}, "containers": []});
        let pod = json!({"metadata": {"annotations": annotations}, "spec": spec});
        let container = json!({"name": "web", "securityContext": {"appArmorProfile": own}});
        resolve(&Object::from_typed(&pod), &container.into(), enabled)
    }

    fn local(name: &str) -> Value {
        json!({"type": "Localhost", "localhostProfile": name})
    }

    #[test]
    fn the_most_specific_request_applies() {
        let named = |name: &str| Ok(Some(AppArmorProfile::Localhost(name.into())));
        assert_eq!(resolve_with(local("a"), Some("localhost/b"), local("c"), true), named("a"));
        assert_eq!(resolve_with(Value::Null, Some("localhost/b"), local("c"), true), named("b"));
        assert_eq!(resolve_with(Value::Null, None, local("c"), true), named("c"));
        assert_eq!(resolve_with(Value::Null, None, Value::Null, true), Ok(None));
    }

    #[test]
    fn a_host_without_app_armor_runs_only_unconfined_containers() {
        let kind = |kind: &str| json!({"type": kind});
        assert_eq!(resolve_with(kind("Unconfined"), None, local("c"), false), Ok(None));
        assert_eq!(resolve_with(Value::Null, Some("unconfined"), Value::Null, false), Ok(None));
        assert!(resolve_with(kind("RuntimeDefault"), None, Value::Null, false).is_err());
        assert!(resolve_with(Value::Null, Some("runtime/default"), Value::Null, false).is_err());
    }

    #[test]
    fn invalid_requests_are_refused() {
        for own in [local(" "), json!({"type": "unconfined"})] {
            assert!(resolve_with(own, None, Value::Null, true).is_err());
        }
        for annotation in ["localhost/", "docker-default"] {
            assert!(resolve_with(Value::Null, Some(annotation), Value::Null, true).is_err());
        }
    }
}
