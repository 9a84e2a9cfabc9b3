//! What a node agent (`system:node:NAME` in `system:nodes`) may do.
//!
//! An agent has access to its own Node and Lease, the pods bound to it and the objects they refer
//! to, Services for environment variables, and the addresses of other nodes for its routes.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_state::{Key, State};

use super::AccessRequest;
use crate::User;
use crate::store::codec;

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
        // An agent reads the handler of a pod's RuntimeClass.
        ("node.k8s.io", "runtimeclasses") => read,
        // The name of a new Node is checked after decoding.
        ("", "nodes") => request.verb == "create" || change && request.name == node,
        ("", "nodes/status") => (change || request.verb == "get") && request.name == node,
        ("", "pods") => match request.verb {
            "list" | "watch" => request.required_field("spec.nodeName").as_deref() == Some(node),
            "get" | "delete" => is_bound_to_node(state, node, request.namespace, request.name),
            _ => false,
        },
        ("", "pods/eviction") => {
            request.verb == "create" && is_bound_to_node(state, node, request.namespace, request.name)
        }
        ("", "pods/status") => change && is_bound_to_node(state, node, request.namespace, request.name),
        ("", "secrets" | "configmaps") if read => {
            let name = request.object_name();
            !name.is_empty() && is_used_by_pods(state, node, request.namespace, request.resource, &name)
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
        _ => false,
    }
}

/// Whether a pod is bound to a node. A deleted pod counts as bound, so that the agent that reports its
/// status gets `NotFound`.
fn is_bound_to_node(state: &State, node: &str, namespace: &str, name: &str) -> bool {
    let entry = state.get(&Key::new("pods", namespace, name));
    entry.is_none_or(|entry| codec::decode(entry).is_ok_and(|pod| pod.text(&["spec", "nodeName"]) == node))
}

/// The pods of a namespace that are bound to a node. Only entries that contain the node's name are
/// decoded.
fn pods<'a>(state: &'a State, node: &'a str, namespace: &'a str) -> impl Iterator<Item = Object> + 'a {
    let needle = format!("\"nodeName\":{}", Value::from(node));
    state
        .list("pods", Some(namespace))
        .filter(move |(_, _, entry)| {
            std::str::from_utf8(&entry.value).is_ok_and(|text| text.contains(&needle))
        })
        .filter_map(|(_, _, entry)| codec::decode(entry).ok())
        .filter(move |pod| pod.text(&["spec", "nodeName"]) == node)
}

fn runs_as(state: &State, node: &str, namespace: &str, account: &str) -> bool {
    pods(state, node, namespace).any(|pod| pod.text(&["spec", "serviceAccountName"]) == account)
}

/// Whether a pod of this node refers to a Secret or ConfigMap. Every pod may read the CA.
fn is_used_by_pods(state: &State, node: &str, namespace: &str, resource: &str, name: &str) -> bool {
    pods(state, node, namespace).any(|pod| {
        (resource, name) == ("configmaps", "kube-root-ca.crt")
            || pod.get(&["spec"]).is_some_and(|spec| refers_to(spec, resource, name))
    })
}

/// Searches a pod's spec for a reference, in all fields that can contain one.
fn refers_to(value: &Value, resource: &str, name: &str) -> bool {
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
