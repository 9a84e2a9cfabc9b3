//! Restricts what a node agent may write; follows the admission plugin NodeRestriction.
//!
//! An agent writes only its own Node and Lease, and no field that would attract workloads or the
//! traffic of other nodes. It cannot change the labels of its pods. The authorizer enforces the
//! other rules for pods.
//!
//! Unlike in Kubernetes, a node cannot set its own pod range, because all agents route that range
//! to it.

use serde_json::Value;
use xebec_api::error::ApiError;
use xebec_api::node_labels::is_set_by_agents;
use xebec_api::object::Object;

use crate::authentication::node_key::{self, NODE_KEY};
use crate::pipeline::{AdmissionContext, forbidden};

/// Fields of a Node that its agent may not set, with their names in the error message.
const PROTECTED_FIELDS: [(&str, &[&str]); 4] = [
    ("podCIDR", &["spec", "podCIDR"]),
    ("podCIDRs", &["spec", "podCIDRs"]),
    ("configSource", &["spec", "configSource"]),
    ("ownerReferences", &["metadata", "ownerReferences"]),
];
const TAINTS: &[&str] = &["spec", "taints"];

/// Refuses what a node agent may not write, and binds a new Node to the key of its agent.
pub(crate) fn run(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let Some(node) = admission.ctx.user.node() else { return Ok(()) };
    let row = &admission.target.row;
    let refuse = |detail: String| {
        Err(forbidden(row, new.name(), &format!("node {node:?} is not allowed to {detail}")))
    };
    let is_node = match row.storage_name().as_str() {
        "nodes" => true,
        "coordination.k8s.io/leases" => false,
        "pods" if changes_labels(new, old) => {
            return refuse("change the labels of a pod through its status".to_owned());
        }
        _ => return Ok(()),
    };
    if new.name() != node {
        return refuse(format!("modify {} {:?}", row.singular(), new.name()));
    }
    if !is_node {
        return Ok(());
    }
    if let Some(detail) = find_violation(new, old) {
        return refuse(detail);
    }
    if old.is_none() {
        new.remove(&["metadata", "annotations", NODE_KEY]);
        if let Some(key) = node_key::proven_by(&admission.ctx.user) {
            new.set(&["metadata", "annotations", NODE_KEY], key);
        }
    }
    Ok(())
}

/// By changing its labels, a pod could receive the traffic of another pod or leave its owner.
fn changes_labels(new: &Object, old: Option<&Object>) -> bool {
    old.is_some_and(|old| !new.labels().eq(old.labels()))
}

/// The first change to its own Node that an agent may not make.
fn find_violation(new: &Object, old: Option<&Object>) -> Option<String> {
    let changed = |path: &[&str]| content(Some(new), path) != content(old, path);
    if let Some((field, _)) = PROTECTED_FIELDS.iter().find(|(_, path)| changed(path)) {
        return Some(format!("modify {field}"));
    }
    // A new Node may have taints, as with the kubelet's --register-with-taints.
    if old.is_some() && changed(TAINTS) {
        return Some("modify taints".to_owned());
    }
    if old.is_some() && changed(&["metadata", "annotations", NODE_KEY]) {
        return Some(format!("modify the annotation {NODE_KEY}"));
    }
    let labels = refused_labels(new, old);
    let verb = if old.is_some() { "modify" } else { "set" };
    (!labels.is_empty()).then(|| format!("{verb} the following labels: {}", labels.join(", ")))
}

/// The value of a field, or `None` if it is empty.
fn content<'a>(object: Option<&'a Object>, path: &[&str]) -> Option<&'a Value> {
    let is_empty = |value: &Value| match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => false,
    };
    object?.get(path).filter(|value| !is_empty(value))
}

/// The labels that differ and that the agent may not set, sorted.
fn refused_labels<'a>(new: &'a Object, old: Option<&'a Object>) -> Vec<&'a str> {
    let value = |object: Option<&'a Object>, key: &str| object?.get(&["metadata", "labels", key]);
    let keys = new.labels().chain(old.into_iter().flat_map(Object::labels)).map(|(key, _)| key);
    let differ = keys.filter(|key| value(Some(new), key) != value(old, key));
    let mut refused: Vec<&str> = differ.filter(|key| !is_set_by_agents(key)).collect();
    refused.sort_unstable();
    refused.dedup();
    refused
}
