//! Checks, before anything runs, whether this node can give a pod the isolation that it requests. A pod never
//! runs less isolated than that: it is rejected, or waits without a sandbox. Pure.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::{object, pod, pod_os};
use xebec_runtime::host_has_app_armor;

use super::{app_armor, sysctls};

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
pub(crate) fn find_rejection(pod: &Object, allowed_unsafe_sysctls: &[String]) -> Option<PodRejection> {
    let checks = [
        ("PodOSNotSupported", unsupported_os(pod)),
        ("SysctlForbidden", sysctls::forbidden_reason(pod, allowed_unsafe_sysctls)),
        ("AppArmor", unsupported_app_armor(pod)),
    ];
    checks.into_iter().find_map(|(reason, message)| Some(PodRejection { reason, message: message? }))
}

/// Whether to delay a rejection, so that a controller does not create failing pods in a tight loop.
pub(crate) fn must_delay_rejection(pod: &Object, now: Timestamp) -> bool {
    let created = object::metadata::CREATION_TIMESTAMP.find(pod);
    let is_young =
        created.is_some_and(|created| now.duration_since(created).unsigned_abs() < CONTROLLED_POD_DELAY);
    is_young && pod.controller_uid().is_some()
}

/// Rejects a user namespace in a pod that also uses a namespace of the host.
pub(crate) fn check_user_namespace(pod: &Object) -> Result<(), String> {
    let shared = [pod::spec::HOST_NETWORK, pod::spec::HOST_PID, pod::spec::HOST_IPC];
    match shared.into_iter().find(|field| field.get(pod)) {
        Some(field) if has_user_namespace(pod) => {
            Err(format!("spec.hostUsers is false, but {field} is true: remove one of the two"))
        }
        _ => Ok(()),
    }
}

pub(crate) fn has_user_namespace(pod: &Object) -> bool {
    pod::spec::HOST_USERS.find(pod) == Some(false)
}

fn unsupported_os(pod: &Object) -> Option<String> {
    let name = pod_os::NAME.get(pod::spec::OS.find(pod)?);
    (name != "linux").then(|| format!("spec.os.name is {name:?}, but this node runs linux"))
}

fn unsupported_app_armor(pod: &Object) -> Option<String> {
    pod::regular_containers(pod)
        .find_map(|container| app_armor::resolve(pod, container, host_has_app_armor()).err())
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    fn pod(metadata: Value, mut spec: Value) -> Object {
        if spec["containers"].is_null() {
            spec["containers"] = json!([{"name": "web"}]);
        }
        Object::from_typed(&json!({"metadata": metadata, "spec": spec}))
    }

    fn reason(metadata: Value, spec: Value) -> Option<&'static str> {
        find_rejection(&pod(metadata, spec), &[]).map(|rejection| rejection.reason)
    }

    #[test]
    fn unsupported_isolation_is_rejected() {
        let none = || json!({});
        let cases = [
            (none(), none(), None),
            (none(), json!({"os": {"name": "linux"}}), None),
            (none(), json!({"os": {"name": "windows"}}), Some("PodOSNotSupported")),
            (none(), json!({"securityContext": {"windowsOptions": {"hostProcess": true}}}), None),
            (
                none(),
                json!({"securityContext": {"appArmorProfile": {"type": "Localhost"}}}),
                Some("AppArmor"),
            ),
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
    fn user_namespace_excludes_those_of_the_host() {
        let is_accepted = |spec: Value| check_user_namespace(&pod(json!({}), spec)).is_ok();
        assert!(is_accepted(json!({"hostUsers": false, "hostPID": false})));
        for field in ["hostNetwork", "hostPID", "hostIPC"] {
            assert!(is_accepted(json!({field: true})));
            assert!(!is_accepted(json!({"hostUsers": false, field: true})));
        }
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
