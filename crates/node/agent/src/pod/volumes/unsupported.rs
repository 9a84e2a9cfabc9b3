//! Explains why a type of volume is not mounted, and what to use in its place.

use xebec_model::field::{Field, Json};
use xebec_model::{Volume, volume};

use super::error::VolumeError;

/// The types that Kubernetes has removed.
const REMOVED: [Field<Volume, Json>; 8] = [
    volume::CEPHFS.untyped(),
    volume::FLOCKER.untyped(),
    volume::GLUSTERFS.untyped(),
    volume::PHOTON_PERSISTENT_DISK.untyped(),
    volume::QUOBYTE.untyped(),
    volume::RBD.untyped(),
    volume::SCALE_IO.untyped(),
    volume::STORAGEOS.untyped(),
];
/// The types whose drivers are part of the kubelet, or that it translates to CSI.
const IN_TREE: [Field<Volume, Json>; 10] = [
    volume::AWS_ELASTIC_BLOCK_STORE.untyped(),
    volume::AZURE_DISK.untyped(),
    volume::AZURE_FILE.untyped(),
    volume::CINDER.untyped(),
    volume::FC.untyped(),
    volume::FLEX_VOLUME.untyped(),
    volume::GCE_PERSISTENT_DISK.untyped(),
    volume::ISCSI.untyped(),
    volume::PORTWORX_VOLUME.untyped(),
    volume::VSPHERE_VOLUME.untyped(),
];

/// The error for a pod's volume, or for the spec of a PersistentVolume.
pub(super) fn explain(volume: &Volume) -> VolumeError {
    let has = |kind: &Field<Volume, Json>| kind.is_set(volume);
    if volume::GIT_REPO.is_set(volume) {
        VolumeError::GitRepo
    } else if let Some(kind) = REMOVED.into_iter().find(has) {
        VolumeError::RemovedType(kind.name())
    } else if let Some(kind) = IN_TREE.into_iter().find(has) {
        VolumeError::InTreeType(kind.name())
    } else {
        VolumeError::UnknownType
    }
}
