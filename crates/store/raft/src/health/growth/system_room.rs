//! The room that a full store keeps for the proxy, DNS and ingress pods, and for the objects that create them and
//! lead to them. Without these pods, the applications that still run are out of reach.
//!
//! The room is counted by itself, so it exists however far the other objects are beyond their limit.

use xebec_state::{Key, State};

/// The room for each resource, and what each node adds to it.
const BASE_BYTES: u64 = 1 << 20;
const BYTES_PER_NODE: u64 = 64 << 10;
/// Generated names begin with that of their owner.
const NAME_PREFIXES: [&str; 3] = ["kube-proxy", "kube-dns", "ingress"];

/// Whether this is a system object, and may grow by so much.
pub(super) fn fits(state: &State, key: &Key, growth_bytes: u64) -> bool {
    if !is_system_object(&key.resource, &key.namespace, &key.name) {
        return false;
    }
    let used_bytes: u64 = state
        .list(&key.resource, Some(&*key.namespace))
        .filter(|(namespace, name, _)| is_system_object(&key.resource, namespace, name))
        .map(|(_, _, entry)| entry.value.len() as u64)
        .sum();
    used_bytes + growth_bytes <= BASE_BYTES + BYTES_PER_NODE * state.count("nodes") as u64
}

fn is_system_object(resource: &str, namespace: &str, name: &str) -> bool {
    match (namespace, resource) {
        (
            "kube-system",
            "pods"
            | "serviceaccounts"
            | "services"
            | "endpoints"
            | "discovery.k8s.io/endpointslices"
            | "apps/controllerrevisions"
            | "apps/daemonsets"
            | "apps/deployments"
            | "apps/replicasets",
        ) => NAME_PREFIXES.iter().any(|prefix| name.starts_with(prefix)),
        // A quota's usage grows with each pod.
        ("kube-system", "resourcequotas") => true,
        // The system pods find the masters through these.
        ("kube-system", "configmaps") => name == "masters",
        ("default", "endpoints" | "discovery.k8s.io/endpointslices") => name.starts_with("kubernetes"),
        _ => false,
    }
}
