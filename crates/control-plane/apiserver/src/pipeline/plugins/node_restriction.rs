//! Restricts what a node agent may write; follows the admission plugin NodeRestriction.
//!
//! An agent writes only its own Node, Lease and CSINode, and no field that would attract workloads or the
//! traffic of other nodes. It creates only mirror pods, cannot change the labels of its pods, and
//! reports only the expansion of a claim, the formatting of a volume and the state of its copy. The authorizer enforces
//! the other rules.
//!
//! Unlike in Kubernetes, a node cannot set its own pod range, because all agents route that range
//! to it.

mod mirror_pod;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::field::{Field, Json};
use xebec_model::node_labels::is_set_by_agents;
use xebec_model::object::metadata;
use xebec_model::{node, persistent_volume_claim, pod, resource_slice};
use xebec_volume_records::local_disk::FORMATTED;
use xebec_volume_records::replication::{REPLICATION, ReplicatedVolume};

use crate::authentication::node_key::{self, NODE_KEY};
use crate::pipeline::{AdmissionContext, forbidden};

/// Fields of a Node that its agent may not set.
const PROTECTED_FIELDS: [Field<Object, Json>; 4] = [
    node::spec::POD_CIDR.untyped(),
    node::spec::POD_CIDRS.untyped(),
    node::spec::CONFIG_SOURCE.untyped(),
    metadata::OWNER_REFERENCES.untyped(),
];

/// Refuses what a node agent may not write, and binds a new Node to the key of its agent.
pub(crate) fn run(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let Some(node) = admission.ctx.user.node() else { return Ok(()) };
    let row = &admission.target.row;
    let resource = row.storage_name();
    let violation = match (resource, old) {
        ("nodes" | "coordination.k8s.io/leases" | "storage.k8s.io/csinodes", _) if new.name() != node => {
            Some(format!("modify {} {:?}", row.singular(), new.name()))
        }
        ("nodes", _) => find_violation(new, old),
        ("pods", None) => mirror_pod::find_violation(admission.state, node, new),
        ("pods", Some(old)) => find_pod_violation(new, old),
        ("persistentvolumeclaims", Some(old)) if without_expansion(new) != without_expansion(old) => {
            Some("change more of a claim than the progress of its expansion".to_owned())
        }
        ("persistentvolumes", Some(old)) if old.annotation(REPLICATION).is_some() => {
            (!only_commits_copy(node, new, old))
                .then(|| "change more of a volume than the state of its copy".to_owned())
        }
        ("persistentvolumes", Some(old)) if !only_records_format(new, old) => {
            Some("change more of a volume than to mark it as formatted".to_owned())
        }
        // Both kinds have the field in the same place.
        ("resource.k8s.io/resourceslices" | "certificates.k8s.io/podcertificaterequests", _)
            if resource_slice::spec::NODE_NAME.get(new) != node =>
        {
            Some(format!("write a {} of another spec.nodeName", row.kind()))
        }
        _ => None,
    };
    if let Some(detail) = violation {
        return Err(forbidden(row, new.name(), &format!("node {node:?} is not allowed to {detail}")));
    }
    if resource == "nodes" && old.is_none() {
        metadata::ANNOTATIONS.remove_key(new, NODE_KEY);
        if let Some(key) = node_key::proven_by(&admission.ctx.user) {
            metadata::ANNOTATIONS.insert(new, NODE_KEY, key);
        }
    }
    Ok(())
}

/// By changing its labels, a pod could receive the traffic of another pod or leave its owner. By naming a
/// ResourceClaim, it would let its node read that claim.
fn find_pod_violation(new: &Object, old: &Object) -> Option<String> {
    if !new.labels().eq(old.labels()) {
        return Some("change the labels of a pod through its status".to_owned());
    }
    let fields = [
        pod::status::RESOURCE_CLAIM_STATUSES.untyped(),
        pod::status::EXTENDED_RESOURCE_CLAIM_STATUS.untyped(),
    ];
    let field = fields.into_iter().find(|field| content(field.json(new)) != content(field.json(old)))?;
    Some(format!("change {field} of a pod"))
}

/// A claim without the fields in which a node reports an expansion, and without those of the server.
fn without_expansion(claim: &Object) -> Object {
    use persistent_volume_claim::status;
    let mut rest = claim.clone();
    status::CAPACITY.remove(&mut rest);
    status::CONDITIONS.remove(&mut rest);
    status::ALLOCATED_RESOURCES.remove(&mut rest);
    status::ALLOCATED_RESOURCE_STATUSES.remove(&mut rest);
    metadata::RESOURCE_VERSION.remove(&mut rest);
    metadata::MANAGED_FIELDS.remove(&mut rest);
    rest
}

/// A volume without what a node reports, and without the fields of the server.
fn without_records(volume: &Object) -> Object {
    let mut rest = volume.clone();
    metadata::ANNOTATIONS.remove_key(&mut rest, FORMATTED);
    if volume.annotation(REPLICATION).is_some() {
        metadata::ANNOTATIONS.insert(&mut rest, REPLICATION, "");
    }
    metadata::RESOURCE_VERSION.remove(&mut rest);
    metadata::MANAGED_FIELDS.remove(&mut rest);
    rest
}

fn only_records_format(new: &Object, old: &Object) -> bool {
    new.annotation(FORMATTED) == Some("true") && without_records(new) == without_records(old)
}

fn only_commits_copy(node: &str, new: &Object, old: &Object) -> bool {
    let records = ReplicatedVolume::from_volume(new).zip(ReplicatedVolume::from_volume(old));
    records.is_some_and(|(new, old)| new.is_commit_by(node, &old))
        && [Some("true"), old.annotation(FORMATTED)].contains(&new.annotation(FORMATTED))
        && without_records(new) == without_records(old)
}

/// The first change to its own Node that an agent may not make.
fn find_violation(new: &Object, old: Option<&Object>) -> Option<String> {
    let changed = |field: &Field<Object, Json>| {
        content(field.json(new)) != content(old.and_then(|old| field.json(old)))
    };
    if let Some(field) = PROTECTED_FIELDS.into_iter().find(changed) {
        return Some(format!("modify {}", field.name()));
    }
    // A new Node may have taints, as with the kubelet's --register-with-taints.
    if old.is_some() && changed(&node::spec::TAINTS.untyped()) {
        return Some("modify taints".to_owned());
    }
    let key = |node| content(metadata::ANNOTATIONS.get(node).json(NODE_KEY));
    if old.is_some_and(|old| key(new) != key(old)) {
        return Some(format!("modify the annotation {NODE_KEY}"));
    }
    let labels = refused_labels(new, old);
    let verb = if old.is_some() { "modify" } else { "set" };
    (!labels.is_empty()).then(|| format!("{verb} the following labels: {}", labels.join(", ")))
}

/// The value of a field, or `None` if it is empty.
fn content(value: Option<&Value>) -> Option<&Value> {
    value.filter(|value| !is_empty(value))
}

/// An empty map is not empty here: `secretRef: {}` is still a reference.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => false,
    }
}

/// The labels that differ and that the agent may not set, sorted.
fn refused_labels<'a>(new: &'a Object, old: Option<&'a Object>) -> Vec<&'a str> {
    let value = |object: Option<&'a Object>, key: &str| metadata::LABELS.get(object?).json(key);
    let keys = new.labels().chain(old.into_iter().flat_map(Object::labels)).map(|(key, _)| key);
    let differ = keys.filter(|key| value(Some(new), key) != value(old, key));
    let mut refused: Vec<&str> = differ.filter(|key| !is_set_by_agents(key)).collect();
    refused.sort_unstable();
    refused.dedup();
    refused
}
