//! The only pods that a node may create: mirrors of its static pods.
//!
//! A node may read what its pods refer to, so a mirror pod refers to nothing.

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_model::well_known::MIRROR_POD;
use xebec_state::{Key, State};

use crate::store::codec;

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
    if pod.text(&["spec", "nodeName"]) != node {
        return Some("create pods of another spec.nodeName".to_owned());
    }
    if !is_owned_by_node(state, node, pod) {
        return Some("create pods unless its Node is their controller and only owner".to_owned());
    }
    let field = find_reference(pod.get(&["spec"])?)?;
    Some(format!("create pods that refer to other objects, as with {field}"))
}

fn is_owned_by_node(state: &State, node: &str, pod: &Object) -> bool {
    let owners: Vec<&Value> = list(pod, &["metadata", "ownerReferences"]).collect();
    let stored = state.get(&Key::new("nodes", "", node)).and_then(|entry| codec::decode(entry).ok());
    let ([owner], Some(stored)) = (owners.as_slice(), stored) else { return false };
    let expected = [("apiVersion", "v1"), ("kind", "Node"), ("name", node), ("uid", stored.uid())];
    expected.iter().all(|(key, value)| owner[*key] == *value)
        && owner["controller"] == true
        && owner["blockOwnerDeletion"] != true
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
