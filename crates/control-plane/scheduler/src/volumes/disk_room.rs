//! Whether a node has room for another local-disk volume.
//!
//! A node reports the size that all its disks may have together, and the scheduler subtracts what is promised. So the
//! figure stays right while the node has not yet created a disk, and many claims in one pass do not overbook it.

use std::collections::{BTreeMap, BTreeSet};

use xebec_volume_records::local_path::local_path_node_label;
use xebec_volume_rules::disk_room::image_bytes;

use super::claim_info::ClaimInfo;
use super::inventory::VolumeGroup;
use super::volume_info::VolumeInfo;
use super::{StorageInventory, VolumeConflict};
use crate::NamespacedName;
use crate::node_info::NodeInfo;

/// What is promised on each node.
#[derive(Debug, Default)]
pub(super) struct DiskLedger {
    /// The total capacity of the local disks, by the label of their node.
    volume_bytes: BTreeMap<String, i128>,
    /// The claims of any class that wait for a volume, with the node that was selected for it.
    waiting_claims: BTreeSet<(String, NamespacedName)>,
}

impl DiskLedger {
    /// Returns whether a local disk is gone.
    pub(super) fn replace_volume(&mut self, old: Option<&VolumeInfo>, new: Option<&VolumeInfo>) -> bool {
        for (volume, sign) in [(old, -1), (new, 1)] {
            let Some(VolumeInfo { disk_nodes, terms, .. }) = volume else { continue };
            for node in disk_nodes {
                let total = self.volume_bytes.entry(node.clone()).or_default();
                *total += sign * terms.bytes;
                if *total == 0 {
                    self.volume_bytes.remove(node);
                }
            }
        }
        old.is_some_and(|old| {
            !old.disk_nodes.is_empty() && new.is_none_or(|new| new.disk_nodes != old.disk_nodes)
        })
    }

    /// Returns whether a claim has stopped waiting on its node without getting a volume.
    pub(super) fn replace_claim(&mut self, old: Option<&ClaimInfo>, new: Option<&ClaimInfo>) -> bool {
        let entry = |claim: &ClaimInfo| {
            let node = claim.selected_node.as_ref()?;
            claim.volume_name.is_empty().then(|| (node.clone(), claim.key.clone()))
        };
        let was_waiting = old.and_then(entry).is_some_and(|old| self.waiting_claims.remove(&old));
        self.waiting_claims.extend(new.and_then(entry));
        was_waiting && new.is_none_or(|new| new.selected_node.is_none())
    }

    fn waiting_on<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a NamespacedName> {
        let from = self.waiting_claims.range((node.to_owned(), NamespacedName::new("", ""))..);
        from.take_while(move |(found, _)| found == node).map(|(_, claim)| claim)
    }
}

/// Checks the claims of one pod that get new volumes on a node.
pub(super) fn check<'a>(
    new_claims: impl Iterator<Item = &'a ClaimInfo>,
    node: &NodeInfo,
    storage: &StorageInventory,
) -> Result<(), VolumeConflict> {
    let mut needed_bytes = 0;
    // A claim with a node is in the ledger already.
    for claim in new_claims.filter(|claim| claim.selected_node.is_none() && storage.asks_for_disk(claim)) {
        let name = || claim.key.name.clone();
        let room_bytes = node.disk_room_bytes.ok_or_else(|| VolumeConflict::NoLocalDisks(name()))?;
        needed_bytes += image_bytes(claim.terms.bytes);
        if promised_bytes(node, storage) + needed_bytes > room_bytes {
            return Err(VolumeConflict::NoCapacity(name()));
        }
    }
    Ok(())
}

fn promised_bytes(node: &NodeInfo, storage: &StorageInventory) -> i128 {
    let has_volume = |claim: &ClaimInfo| {
        storage
            .volumes_in(VolumeGroup::Claimed(claim.key.clone()))
            .any(|volume| volume.is_reserved_for(claim))
    };
    let waiting = storage.disks.waiting_on(&node.name).filter_map(|key| storage.claims.get(key));
    let without_volume = waiting.filter(|claim| storage.asks_for_disk(claim) && !has_volume(claim));
    let of_claims: i128 = without_volume.map(|claim| image_bytes(claim.terms.bytes)).sum();
    let of_volumes = storage.disks.volume_bytes.get(&local_path_node_label(&node.name));
    of_claims + of_volumes.copied().unwrap_or_default()
}
