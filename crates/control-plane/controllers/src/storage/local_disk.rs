//! What the class `local-disk` adds to a local-path volume: an image, whose size must fit on its node.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_model::object::metadata;
use xebec_model::storage::{capacity_bytes, requested_bytes};
use xebec_model::{VolumeMode, persistent_volume as pv, persistent_volume_claim as pvc, storage_class};
use xebec_volume_records::local_disk::FORMATTED;
use xebec_volume_records::local_path::{EARLIER_CLAIM, folder_node, local_path_node_label};
use xebec_volume_records::replication::ReplicatedVolume;
use xebec_volume_rules::disk_room::{disk_bytes, image_bytes, room_bytes};

use super::claim_events::{COMPONENT, warn};
use super::expansion::{self, STORAGE};
use super::storage_link::StorageLink;
use crate::plan::Plan;
use crate::resources::NODES;
use crate::view::ClusterView;

#[derive(Debug, thiserror::Error)]
pub(super) enum RoomError {
    #[error(
        "node {0:?} cannot have local disks: install e2fsprogs and util-linux there, and load the module loop"
    )]
    NotOffered(String),
    /// It names no free size, because that changes, and each new text is an event.
    #[error(
        "node {node:?} has no room for another {needed} of local disks: request less, or make room there"
    )]
    TooLittle { node: String, needed: Quantity },
    #[error(
        "node {0:?} cannot have a local disk of this size: create the claim again with its annotations and its earlier size"
    )]
    UndoneTooLarge(String),
}

/// The image of an undone claim has its room already. But the claim may ask for a growth that was refused.
pub(super) fn check_undone_size(view: &dyn ClusterView, node: &str, claim: &Object) -> Result<(), RoomError> {
    let room_bytes = view.get(NODES, "", node).as_ref().and_then(room_bytes);
    // A node offers up to a tenth less than it has.
    if room_bytes.is_some_and(|room| requested_bytes(claim) > room + room / 8) {
        return Err(RoomError::UndoneTooLarge(node.to_owned()));
    }
    Ok(())
}

pub(super) fn check_room(view: &dyn ClusterView, node: &str, needed_bytes: i128) -> Result<(), RoomError> {
    let room_bytes = view.get(NODES, "", node).as_ref().and_then(room_bytes);
    let room_bytes = room_bytes.ok_or_else(|| RoomError::NotOffered(node.to_owned()))?;
    let disks = view.linked(&StorageLink::DisksOnNode(local_path_node_label(node)));
    if disk_bytes(&disks) + needed_bytes > room_bytes {
        return Err(RoomError::TooLittle { node: node.to_owned(), needed: quantity(needed_bytes) });
    }
    Ok(())
}

/// Describes the image in a new volume.
pub(super) fn give_image(volume: &mut Object, claim: &Object, class: &Object) {
    pv::spec::CAPACITY.insert(volume, STORAGE, image_size(claim));
    pvc::spec::VOLUME_MODE.copy_to(claim, pv::spec::VOLUME_MODE, volume);
    if !pv::spec::VOLUME_MODE.is(volume, VolumeMode::Block) {
        pv::spec::local::FS_TYPE.set(volume, "ext4");
        storage_class::MOUNT_OPTIONS.copy_to(class, pv::spec::MOUNT_OPTIONS, volume);
    }
    let has_data = claim.annotation(EARLIER_CLAIM).is_some();
    metadata::ANNOTATIONS.insert(volume, FORMATTED, has_data.to_string());
}

/// Promises the room, and leaves the rest to the node, which watches the volume.
pub(super) fn expand(
    view: &dyn ClusterView,
    claim: &Object,
    volume: &Object,
    now: Timestamp,
    plan: &mut Plan,
) {
    let needed_bytes = image_bytes(requested_bytes(claim)) - capacity_bytes(volume);
    let mut changed = claim.clone();
    let peer = ReplicatedVolume::from_volume(volume).map(|stored| stored.peer().node.clone());
    let mut nodes = [folder_node(volume).unwrap_or_default()].into_iter().chain(peer.as_deref());
    if needed_bytes > 0
        && let Err(lack) = nodes.try_for_each(|node| check_room(view, node, needed_bytes))
    {
        expansion::set_condition(&mut changed, expansion::FAILED, lack.to_string(), now);
        plan.update_status(claim, changed);
        return warn(view, claim, "VolumeResizeFailed", lack.to_string(), plan);
    }
    if needed_bytes > 0 || !expansion::is_nodes_turn(claim) {
        pvc::status::ALLOCATED_RESOURCES.insert(&mut changed, STORAGE, image_size(claim));
        expansion::hand_to_node(COMPONENT, claim, changed, now, plan);
        expansion::grow_volume(volume, &image_size(claim), plan);
    }
}

fn image_size(claim: &Object) -> Value {
    quantity(image_bytes(requested_bytes(claim))).to_string().into()
}

fn quantity(bytes: i128) -> Quantity {
    Quantity::from_bytes(bytes.try_into().unwrap_or(i64::MAX))
}
