//! The only pods that a node may create: mirrors of its static pods.
//!
//! A node may read what its pods refer to, so a mirror pod refers to nothing.

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::owner_reference::{API_VERSION, BLOCK_OWNER_DELETION, CONTROLLER, KIND, NAME, UID};
use xebec_model::well_known::MIRROR_POD;
use xebec_model::{object, pod};
use xebec_state::State;

use crate::store::lookup;

/// The fields, at any depth of a pod's spec, that refer to another object. `…SecretRef` does too.
const REFERENCES: [&str; 18] = [
    "serviceAccountName",
    "serviceAccount",
    "serviceAccountToken",
    "imagePullSecrets",
    "secret",
    "secretRef",
    "secretKeyRef",
    "configMap",
    "configMapRef",
    "configMapKeyRef",
    "persistentVolumeClaim",
    "ephemeral",
    "csi",
    "azureFile",
    "glusterfs",
    "resourceClaims",
    "clusterTrustBundle",
    "podCertificate",
];

/// Why a node may not create this pod.
pub(super) fn find_violation(state: &State, node: &str, pod: &Object) -> Option<String> {
    if pod.annotation(MIRROR_POD).is_none() {
        return Some(format!("create pods without the annotation {MIRROR_POD}"));
    }
    if pod::spec::NODE_NAME.get(pod) != node {
        return Some("create pods of another spec.nodeName".to_owned());
    }
    if !is_owned_by_node(state, node, pod) {
        return Some("create pods unless its Node is their controller and only owner".to_owned());
    }
    let field = find_reference(pod::SPEC.json(pod)?)?;
    Some(format!("create pods that refer to other objects, as with {field}"))
}

fn is_owned_by_node(state: &State, node: &str, pod: &Object) -> bool {
    let owners: Vec<_> = object::metadata::OWNER_REFERENCES.get(pod).collect();
    let stored = lookup::find(state, "nodes", "", node);
    let ([owner], Some(stored)) = (owners.as_slice(), stored) else { return false };
    let expected = [(API_VERSION, "v1"), (KIND, "Node"), (NAME, node), (UID, stored.uid())];
    expected.iter().all(|(field, value)| field.find(owner) == Some(*value))
        && CONTROLLER.get(owner)
        && !BLOCK_OWNER_DELETION.get(owner)
}

fn find_reference(value: &Value) -> Option<&str> {
    match value {
        Value::Array(items) => items.iter().find_map(find_reference),
        Value::Object(map) => map.iter().find_map(|(key, value)| {
            let is_reference = REFERENCES.contains(&key.as_str()) || key.ends_with("SecretRef");
            if is_reference && !super::is_empty(value) { Some(key.as_str()) } else { find_reference(value) }
        }),
        _ => None,
    }
}
