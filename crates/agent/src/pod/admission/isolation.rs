//! Checks, before anything runs, whether this node can give a pod the isolation that it requests. A pod never
//! runs less isolated than that: it is rejected, or waits without a sandbox. Pure.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{AppArmorProfile, Pod, PodSpec};

use super::sysctls;

/// The older way to request an AppArmor profile: one annotation for each container.
const APP_ARMOR_ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/";
/// How long the rejection of a controller's pod is delayed. The controller replaces the pod at once, and the
/// next one is rejected too.
const CONTROLLED_POD_DELAY: Duration = Duration::from_secs(10);

/// Why the node rejects a pod, as the pod's status shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PodRejection {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
}

/// Finds a requested feature that this node does not have.
pub(crate) fn find_rejection(pod: &Pod) -> Option<PodRejection> {
    let spec = pod.spec.as_ref()?;
    let checks = [
        ("PodOSNotSupported", unsupported_os(spec)),
        ("SysctlForbidden", sysctls::forbidden_reason(spec)),
        ("AppArmor", unsupported_app_armor(pod, spec)),
    ];
    checks.into_iter().find_map(|(reason, message)| Some(PodRejection { reason, message: message? }))
}

/// Whether to delay a rejection, so that a controller does not create failing pods in a tight loop.
pub(crate) fn must_delay_rejection(pod: &Pod, now: Timestamp) -> bool {
    let mut owners = pod.metadata.owner_references.iter().flatten();
    let created = pod.metadata.creation_timestamp.as_ref();
    let is_young =
        created.is_some_and(|created| now.duration_since(created.0).unsigned_abs() < CONTROLLED_POD_DELAY);
    is_young && owners.any(|owner| owner.controller == Some(true))
}

/// Rejects a pod that requests its own user namespace.
pub(crate) fn check_user_namespace(pod: &Pod) -> Result<(), String> {
    if pod.spec.as_ref().and_then(|spec| spec.host_users) != Some(false) {
        return Ok(());
    }
    Err("spec.hostUsers is false, but this node does not support user namespaces: remove the field".into())
}

fn unsupported_os(spec: &PodSpec) -> Option<String> {
    let name = &spec.os.as_ref()?.name;
    (name != "linux").then(|| format!("spec.os.name is {name:?}, but this node runs linux"))
}

fn unsupported_app_armor(pod: &Pod, spec: &PodSpec) -> Option<String> {
    let containers = spec.init_containers.iter().flatten().chain(&spec.containers);
    let container_profiles =
        containers.filter_map(|container| container.security_context.as_ref()?.app_armor_profile.as_ref());
    let pod_profile = spec.security_context.iter().filter_map(|context| context.app_armor_profile.as_ref());
    let mut profiles = container_profiles.chain(pod_profile);
    let mut annotations = pod.metadata.annotations.iter().flatten();
    let is_confined = profiles.any(|AppArmorProfile { type_, .. }| type_ != "Unconfined")
        || annotations.any(|(key, value)| key.starts_with(APP_ARMOR_ANNOTATION) && value != "unconfined");
    let message = "Cannot enforce AppArmor: this node does not apply profiles: remove appArmorProfile, or set its type to Unconfined";
    is_confined.then(|| message.to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(metadata: Value, mut spec: Value) -> Pod {
        if spec["containers"].is_null() {
            spec["containers"] = json!([{"name": "web"}]);
        }
        serde_json::from_value(json!({"metadata": metadata, "spec": spec})).expect("a pod")
    }

    fn reason(metadata: Value, spec: Value) -> Option<&'static str> {
        find_rejection(&pod(metadata, spec)).map(|rejection| rejection.reason)
    }

    #[test]
    fn unsupported_isolation_is_rejected() {
        let profile = |kind: &str| json!({"appArmorProfile": {"type": kind}});
        let container = |kind: &str| json!([{"name": "web", "securityContext": profile(kind)}]);
        let annotated = |value: &str| json!({"annotations": {format!("{APP_ARMOR_ANNOTATION}web"): value}});
        let none = || json!({});
        let cases = [
            (none(), none(), None),
            (none(), json!({"os": {"name": "linux"}}), None),
            (none(), json!({"os": {"name": "windows"}}), Some("PodOSNotSupported")),
            (none(), json!({"securityContext": profile("Unconfined")}), None),
            (none(), json!({"securityContext": profile("RuntimeDefault")}), Some("AppArmor")),
            (none(), json!({"containers": container("Unconfined")}), None),
            (none(), json!({"containers": container("Localhost")}), Some("AppArmor")),
            (none(), json!({"initContainers": container("RuntimeDefault")}), Some("AppArmor")),
            (annotated("unconfined"), none(), None),
            (annotated("runtime/default"), none(), Some("AppArmor")),
            (json!({"annotations": {"note": "runtime/default"}}), none(), None),
            (
                none(),
                json!({"securityContext": {"sysctls": [{"name": "kernel.sem", "value": "1"}]}}),
                Some("SysctlForbidden"),
            ),
        ];
        for (metadata, spec, expected) in cases {
            let case = format!("{metadata} {spec}");
            assert_eq!(reason(metadata, spec), expected, "{case}");
        }
    }

    #[test]
    fn own_user_namespace_is_refused() {
        let is_accepted =
            |value: Value| check_user_namespace(&pod(json!({}), json!({"hostUsers": value}))).is_ok();
        assert_eq!([json!(null), json!(true), json!(false)].map(is_accepted), [true, true, false]);
    }

    #[test]
    fn only_new_pods_of_controllers_are_delayed() {
        let now: Timestamp = "2026-01-01T00:00:10Z".parse().expect("a time");
        let is_delayed = |created: &str, controller: bool| {
            let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "1", "controller": controller});
            let metadata = json!({"creationTimestamp": created, "ownerReferences": [owner]});
            must_delay_rejection(&pod(metadata, json!({})), now)
        };
        assert!(is_delayed("2026-01-01T00:00:01Z", true));
        assert!(!is_delayed("2026-01-01T00:00:00Z", true));
        assert!(!is_delayed("2026-01-01T00:00:01Z", false));
        assert!(!must_delay_rejection(&pod(json!({}), json!({})), now));
    }
}
