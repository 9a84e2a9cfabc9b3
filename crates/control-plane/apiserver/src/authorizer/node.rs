//! What a node agent (`system:node:NAME` in `system:nodes`) may do.
//!
//! An agent has access to its own Node and Lease, the pods bound to it and the objects they refer
//! to, Services for environment variables, and the addresses of other nodes for its routes.
//! For NetworkPolicies, it reads the labels, addresses and ports of all pods, and the labels of namespaces.
//! Objects that name a node, such as VolumeAttachments and ResourceSlices, belong to that node.

mod storage;

use std::collections::BTreeSet;

use memchr::memmem;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::well_known::ROOT_CA_CONFIG_MAP;
use xebec_model::{pod, pod_resource_claim, pod_resource_claim_status, resource_slice};
use xebec_network_policy::{CLUSTER_POLICIES, NamespaceIdentity, PodIdentity};
use xebec_state::{Key, ObjectEntry, State, json_scan};

pub(crate) use self::storage::bound_volume;
use super::AccessRequest;
use crate::User;
use crate::store::{codec, lookup};

/// Whether the user is a node agent and the request is one that node agents may make.
pub(super) fn allows(state: &State, user: &User, request: &AccessRequest<'_>) -> bool {
    user.node().is_some_and(|node| decide(state, node, request))
}

fn decide(state: &State, node: &str, request: &AccessRequest<'_>) -> bool {
    let read = matches!(request.verb, "get" | "list" | "watch");
    let change = matches!(request.verb, "update" | "patch");
    match (request.group, request.resource) {
        ("" | "discovery.k8s.io", "services" | "endpointslices") => read,
        ("", "nodes") if read => true,
        ("networking.k8s.io", "networkpolicies") | CLUSTER_POLICIES => read,
        ("apiextensions.k8s.io", "customresourcedefinitions") => {
            let (group, resource) = CLUSTER_POLICIES;
            matches!(request.verb, "list" | "watch")
                && request.required_field("metadata.name") == Some(format!("{resource}.{group}"))
        }
        ("", "namespaces") => reads_only(request, NamespaceIdentity::fields),
        ("", "pods") if reads_only(request, PodIdentity::fields) => true,
        // An agent reads the handler of a pod's RuntimeClass.
        ("node.k8s.io", "runtimeclasses") => read,
        // The name of a new Node is checked after decoding.
        ("", "nodes") => request.verb == "create" || change && request.name == node,
        ("", "nodes/status") => (change || request.verb == "get") && request.name == node,
        ("", "pods") => match request.verb {
            "list" | "watch" => request.required_field("spec.nodeName").as_deref() == Some(node),
            "get" | "delete" => is_bound_to_node(state, node, request.namespace, request.name),
            // Admission accepts only mirror pods.
            "create" => true,
            _ => false,
        },
        ("", "pods/eviction") => {
            request.verb == "create" && is_bound_to_node(state, node, request.namespace, request.name)
        }
        ("", "pods/status") => change && is_bound_to_node(state, node, request.namespace, request.name),
        ("", "secrets" | "configmaps") if read => {
            let name = request.object_name();
            let is_for_volume = || {
                request.resource == "secrets" && storage::uses_secret(state, node, request.namespace, &name)
            };
            !name.is_empty()
                && !request.namespace.is_empty()
                && (is_used_by_pods(state, node, request.namespace, request.resource, &name)
                    || is_for_volume())
        }
        ("", "serviceaccounts/token") => {
            request.verb == "create" && runs_as(state, node, request.namespace, request.name)
        }
        ("", "serviceaccounts") => {
            request.verb == "get" && runs_as(state, node, request.namespace, request.name)
        }
        ("" | "events.k8s.io", "events") => request.verb == "create" || change,
        // For the callers and the certificate of the kubelet port.
        ("authentication.k8s.io", "tokenreviews") | ("authorization.k8s.io", "subjectaccessreviews") => {
            request.verb == "create"
        }
        ("certificates.k8s.io", "certificatesigningrequests") => matches!(request.verb, "create" | "get"),
        ("coordination.k8s.io", "leases") => {
            let own = request.verb == "create" || request.name == node && (change || request.verb == "get");
            own && request.namespace == "kube-node-lease"
        }
        ("certificates.k8s.io", "clustertrustbundles") => read,
        ("certificates.k8s.io", "podcertificaterequests") => {
            request.verb == "create" || read && is_for_node(state, node, request)
        }
        _ => decide_storage(state, node, request) || decide_devices(state, node, request),
    }
}

/// Whether a request learns nothing but these fields. A field selector would reveal others.
pub(super) fn reads_only(request: &AccessRequest<'_>, fields: fn() -> Vec<String>) -> bool {
    matches!(request.verb, "list" | "watch")
        && request.field_selector.is_empty()
        && !request.fields.is_empty()
        && BTreeSet::from_iter(request.fields).is_subset(&fields().iter().collect())
}

fn decide_storage(state: &State, node: &str, request: &AccessRequest<'_>) -> bool {
    match (request.group, request.resource, request.verb) {
        ("", "persistentvolumeclaims", "get") | ("", "persistentvolumeclaims/status", "update" | "patch") => {
            storage::uses_claim(state, node, request.namespace, request.name)
        }
        ("", "persistentvolumes", _) => storage::allows_volume(state, node, request),
        ("storage.k8s.io", "csidrivers", "get" | "list" | "watch")
        | ("storage.k8s.io", "csinodes", "create") => true,
        ("storage.k8s.io", "csinodes", "get" | "update" | "patch" | "delete") => request.name == node,
        ("storage.k8s.io", "volumeattachments", "get") => is_for_node(state, node, request),
        _ => false,
    }
}

fn decide_devices(state: &State, node: &str, request: &AccessRequest<'_>) -> bool {
    match (request.group, request.resource, request.verb) {
        ("resource.k8s.io", "resourceclaims", "get") => {
            pods_naming(state, node, request.namespace, request.name)
                .any(|pod| uses_resource_claim(&pod, request.name))
        }
        ("resource.k8s.io", "resourceslices", verb) => verb == "create" || is_for_node(state, node, request),
        _ => false,
    }
}

/// Whether all objects of a request have this `spec.nodeName`.
fn is_for_node(state: &State, node: &str, request: &AccessRequest<'_>) -> bool {
    if matches!(request.verb, "list" | "watch" | "deletecollection") {
        return request.required_field("spec.nodeName").as_deref() == Some(node);
    }
    let resource = format!("{}/{}", request.group, request.resource);
    let object = lookup::find(state, &resource, request.namespace, request.name);
    // VolumeAttachments and PodCertificateRequests have the field in the same place.
    object.is_some_and(|object| resource_slice::spec::NODE_NAME.get(&object) == node)
}

fn uses_resource_claim(pod: &Object, name: &str) -> bool {
    let named = pod::spec::RESOURCE_CLAIMS
        .get(pod)
        .filter_map(|entry| pod_resource_claim::RESOURCE_CLAIM_NAME.find(entry));
    let statuses = pod::status::RESOURCE_CLAIM_STATUSES.get(pod);
    let generated = statuses.filter_map(|status| pod_resource_claim_status::RESOURCE_CLAIM_NAME.find(status));
    let extended = pod::status::extended_resource_claim_status::RESOURCE_CLAIM_NAME.find(pod);
    named.chain(generated).chain(extended).any(|claim| claim == name)
}

/// Whether a pod is bound to a node. A deleted pod counts as bound, so that the agent that reports its
/// status gets `NotFound`.
fn is_bound_to_node(state: &State, node: &str, namespace: &str, name: &str) -> bool {
    let entry = state.get(&Key::new("pods", namespace, name));
    let path = pod::spec::NODE_NAME.path().iter().copied();
    entry.is_none_or(|entry| json_scan::plain_text(&entry.value, path) == Some(node))
}

/// The pods of a namespace that are bound to a node, and have a name somewhere in their JSON.
fn stored_pods_naming<'a>(
    state: &'a State,
    node: &'a str,
    namespace: &'a str,
    name: &'a str,
) -> impl Iterator<Item = &'a ObjectEntry> + 'a {
    let from_namespace = state.pods_on(node, Some((namespace, "")));
    let in_namespace = from_namespace.take_while(move |(found, ..)| ***found == *namespace);
    let naming = in_namespace.filter(move |(.., pod)| memmem::find(&pod.value, name.as_bytes()).is_some());
    naming.map(|(.., entry)| entry)
}

/// The same, decoded.
fn pods_naming<'a>(
    state: &'a State,
    node: &'a str,
    namespace: &'a str,
    name: &'a str,
) -> impl Iterator<Item = Object> + 'a {
    stored_pods_naming(state, node, namespace, name).filter_map(|entry| codec::decode(entry).ok())
}

fn runs_as(state: &State, node: &str, namespace: &str, account: &str) -> bool {
    let path = || pod::spec::SERVICE_ACCOUNT_NAME.path().iter().copied();
    stored_pods_naming(state, node, namespace, account)
        .any(|pod| json_scan::plain_text(&pod.value, path()) == Some(account))
}

/// Whether a pod of this node refers to a Secret or ConfigMap. Every pod may read the CA.
fn is_used_by_pods(state: &State, node: &str, namespace: &str, resource: &str, name: &str) -> bool {
    if (resource, name) == ("configmaps", ROOT_CA_CONFIG_MAP) {
        return stored_pods_naming(state, node, namespace, "").next().is_some();
    }
    pods_naming(state, node, namespace, name)
        .any(|pod| pod::SPEC.json(&pod).is_some_and(|spec| refers_to(spec, resource, name)))
}

/// Searches a pod's spec for a reference, in all fields that can contain one.
#[allow(clippy::disallowed_methods, reason = "it walks all fields, whatever their type")]
pub(super) fn refers_to(value: &Value, resource: &str, name: &str) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| refers_to(item, resource, name)),
        Value::Object(map) => map.iter().any(|(key, value)| {
            let refers = match resource {
                "secrets" => key == "secret" || key == "secretKeyRef" || key.ends_with("ecretRef"),
                _ => matches!(key.as_str(), "configMap" | "configMapRef" | "configMapKeyRef"),
            };
            let is = |value: &Value, field: &str| value.get(field).and_then(Value::as_str) == Some(name);
            let pull_secret = resource == "secrets" && key == "imagePullSecrets";
            let pulls = pull_secret && value.as_array().into_iter().flatten().any(|item| is(item, "name"));
            refers && (is(value, "name") || is(value, "secretName"))
                || pulls
                || refers_to(value, resource, name)
        }),
        _ => false,
    }
}
