//! Explains why a type of volume is not mounted, and what to use in its place.

use serde_json::Value;

/// The types that Kubernetes has removed.
const REMOVED: [&str; 8] =
    ["cephfs", "flocker", "glusterfs", "photonPersistentDisk", "quobyte", "rbd", "scaleIO", "storageos"];
/// The types whose drivers are part of the kubelet, or that it translates to CSI.
const IN_TREE: [&str; 10] = [
    "awsElasticBlockStore",
    "azureDisk",
    "azureFile",
    "cinder",
    "fc",
    "flexVolume",
    "gcePersistentDisk",
    "iscsi",
    "portworxVolume",
    "vsphereVolume",
];

/// The message for a pod's volume, or for the spec of a PersistentVolume.
pub(super) fn explain(source: Option<&Value>) -> String {
    let has = |kind: &&str| source.is_some_and(|source| source[*kind].is_object());
    if has(&"gitRepo") {
        "Kubernetes has removed gitRepo volumes: clone into an emptyDir with an init container".to_owned()
    } else if let Some(kind) = REMOVED.into_iter().find(has) {
        format!("Kubernetes has removed {kind} volumes: use a CSI driver for this storage")
    } else if let Some(kind) = IN_TREE.into_iter().find(has) {
        format!("Xebec has no built-in driver for {kind} volumes: use a CSI driver for this storage")
    } else {
        "this node does not know the volume's type: upgrade it".to_owned()
    }
}
