//! The built-in class `local-disk`, as masters and nodes must agree on it.
//!
//! Its volume is a local-path folder with one reserved file, the *image*. So it is kept, listed and brought back like
//! any other such folder.

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::storage::PROVISIONED_BY;
use xebec_model::{VolumeMode, persistent_volume};

use crate::local_path::{LOCAL_PATH_PROVISIONER, local_path_node_label, node_label};
use crate::replicated::{COPY_LABEL_PREFIX, REPLICATED_PROVISIONER, is_replicated};

/// The name of the StorageClass.
pub const LOCAL_DISK_CLASS: &str = "local-disk";
/// Its provisioner.
pub const LOCAL_DISK_PROVISIONER: &str = "xebec.io/local-disk";
/// The annotation of a Node with the size that all its images may have together. A node without it can have none.
pub const LOCAL_DISK_ROOM: &str = "xebec.io/local-disk-room";
/// The annotation of a volume that allows its node, with `false`, to create an empty image. The node sets it to `true`
/// before any pod gets the volume.
pub const FORMATTED: &str = "xebec.io/formatted";
/// The name of the image in the volume's folder.
pub const IMAGE_FILE: &str = "disk.img";

/// What the folder of a built-in volume holds. One kind never becomes another: a pod that has written a folder or a raw
/// device would otherwise choose what the kernel mounts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FolderContent {
    /// The files of the pods.
    #[default]
    Files,
    /// An image with ext4.
    Ext4Image,
    /// An image that pods get as a block device.
    RawImage,
    /// One of two copies of an image with ext4, which DRBD's metadata follows.
    ReplicatedImage,
}

impl FolderContent {
    /// `None` unless a built-in provisioner has made the volume.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Option<Self> {
        let is_block = persistent_volume::spec::VOLUME_MODE.is(volume, VolumeMode::Block);
        match volume.annotation(PROVISIONED_BY)? {
            LOCAL_PATH_PROVISIONER => Some(Self::Files),
            LOCAL_DISK_PROVISIONER if is_block => Some(Self::RawImage),
            LOCAL_DISK_PROVISIONER => Some(Self::Ext4Image),
            REPLICATED_PROVISIONER => Some(Self::ReplicatedImage),
            _ => None,
        }
    }
}

/// Whether the volumes of a provisioner are images.
#[must_use]
pub fn makes_local_disks(provisioner: &str) -> bool {
    matches!(provisioner, LOCAL_DISK_PROVISIONER | REPLICATED_PROVISIONER)
}

/// Whether a volume is an image, with or without a second copy.
#[must_use]
pub fn is_local_disk(volume: &Object) -> bool {
    volume.annotation(PROVISIONED_BY).is_some_and(makes_local_disks)
}

/// The labels of the nodes that have an image of a volume.
#[must_use]
pub fn disk_node_labels(volume: &Object) -> Vec<&str> {
    if is_replicated(volume) {
        volume.labels().filter_map(|(key, _)| key.strip_prefix(COPY_LABEL_PREFIX)).collect()
    } else {
        Vec::from_iter(is_local_disk(volume).then(|| node_label(volume)))
    }
}

/// Whether a node has an image of a volume.
#[must_use]
pub fn has_disk_on(volume: &Object, node: &str) -> bool {
    disk_node_labels(volume).contains(&local_path_node_label(node).as_str())
}

/// Whether the node of a volume may create an empty image for it.
#[must_use]
pub fn awaits_format(volume: &Object) -> bool {
    is_local_disk(volume) && volume.annotation(FORMATTED) == Some("false")
}
