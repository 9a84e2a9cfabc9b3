//! The security contexts of the system's pods, with the least necessary privileges.

use xebec_json::{Value, json};

/// The user id of containers without privileges.
const UNPRIVILEGED_UID: u32 = 65_532;

/// The pod security context of servers that need no privileges. `fsGroup` lets them read their
/// token.
pub(super) fn server_pod_context() -> Value {
    json!({
        "runAsNonRoot": true, "runAsUser": UNPRIVILEGED_UID, "runAsGroup": UNPRIVILEGED_UID, "fsGroup": UNPRIVILEGED_UID,
        "seccompProfile": {"type": "RuntimeDefault"},
    })
}

/// The matching container security context.
pub(super) fn server_container_context() -> Value {
    json!({"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}})
}

/// The proxy runs as root, but only with the capabilities for the node's network: `NET_ADMIN` for
/// rules, routes and transparent sockets, `NET_BIND_SERVICE` to send from a UDP client's low port,
/// `NET_RAW` to pass on handshakes and to ask for the verdict of policies, and `SYS_RESOURCE` for pipes
/// beyond root's limit. `privileged` is explicit, since the DaemonSet of an earlier version set it.
/// SELinux would deny it the host's network settings.
pub(super) fn proxy_container_context() -> Value {
    json!({
        "privileged": false, "readOnlyRootFilesystem": true, "seccompProfile": {"type": "RuntimeDefault"},
        "capabilities": {"add": ["NET_ADMIN", "NET_BIND_SERVICE", "NET_RAW", "SYS_RESOURCE"], "drop": ["ALL"]},
        "seLinuxOptions": {"type": "spc_t"},
    })
}
