//! Decides what happens to the folders of local-path volumes. Pure.
//!
//! ```text
//!        moved, or released with the policy Delete        expired, or the disk is short
//!   in place ─────────────────────────────────► kept ──────────────────────────────► removed
//!            ◄─────────────────────────────────
//!               an undo, or a restored backup
//! ```
//!
//! Any other folder without a volume stays in place: the masters may have lost the volume by a restore.

use std::collections::HashSet;

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume::{spec, status};
use xebec_model::storage::{awaits_deletion, capacity_bytes};
use xebec_volume_records::lineage::Lineage;
use xebec_volume_records::local_disk::{FolderContent, awaits_format};
use xebec_volume_records::local_path::{EARLIER_CLAIM, KEEP_AFTER_DELETION};
use xebec_volume_records::replication::ReplicatedVolume;
use xebec_volume_records::volume_move::{MovePhase, closed_for, count_moves, move_phase};
use xebec_volume_records::volume_restore::{RestoreOrder, RestorePhase};

use super::store::{FolderOwner, VolumeFolder};

/// A PersistentVolume whose folder is on this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LocalVolume {
    pub(super) name: String,
    uid: String,
    pub(super) owner: FolderOwner,
    pub(super) capacity_bytes: i128,
    pub(super) awaits_format: bool,
    /// The uid of the deleted claim whose data it gets.
    earlier_claim: Option<String>,
    pub(super) is_to_be_deleted: bool,
    /// By the leader's clock.
    phase_since: Timestamp,
    is_terminating: bool,
    is_never_kept: bool,
    /// It is replicated, and another node has its primary copy.
    pub(super) is_secondary: bool,
    /// The name of the folder that a restore sets aside. Until the restore has ended, that shows how far it has got.
    pub(super) replaced_name: Option<String>,
    /// A restored cluster looks for the newest copy, and goes by the records of the folders as they are.
    is_searched_for: bool,
}

impl LocalVolume {
    pub(super) fn new(volume: &Object) -> Self {
        let claim_uid = spec::claim_ref::UID.get(volume);
        let order = RestoreOrder::find_active(volume);
        Self {
            name: volume.name().to_owned(),
            uid: volume.uid().to_owned(),
            owner: FolderOwner {
                namespace: spec::claim_ref::NAMESPACE.get(volume).to_owned(),
                claim: spec::claim_ref::NAME.get(volume).to_owned(),
                claim_uid: claim_uid.to_owned(),
                content: FolderContent::from_volume(volume).unwrap_or_default(),
                lineage: Some(Lineage::from_volume(volume)),
                moves: count_moves(volume),
                moved_to: closed_for(volume).map(str::to_owned),
                is_arriving: false,
                is_replaced: false,
                deleted_at: None,
            },
            capacity_bytes: capacity_bytes(volume),
            awaits_format: awaits_format(volume),
            earlier_claim: volume.annotation(EARLIER_CLAIM).map(str::to_owned),
            is_to_be_deleted: awaits_deletion(volume),
            phase_since: status::LAST_PHASE_TRANSITION_TIME.find(volume).unwrap_or_default(),
            is_terminating: volume.is_terminating(),
            is_never_kept: volume.annotation(KEEP_AFTER_DELETION) == Some("false"),
            is_secondary: false,
            is_searched_for: order.as_ref().is_some_and(|order| order.phase == RestorePhase::Checking),
            replaced_name: order.map(|order| format!("{}.replaced-{}", volume.name(), order.id)),
        }
    }

    /// For a node with a copy of a replicated volume. While the primary is alone or parts for a move, the other folder counts as one that
    /// a move has left: it is set aside once the node loses the volume, and no undo takes it.
    pub(super) fn from_copy(volume: &Object, stored: &ReplicatedVolume, node: &str) -> Self {
        let mut local = Self::new(volume);
        let is_primary_alone = stored.record.is_primary_alone();
        // Until then, the primary may still need its peer.
        local.is_to_be_deleted &= is_primary_alone;
        local.owner.moved_to = None;
        if stored.primary().node != node {
            let is_given_up = is_primary_alone || move_phase(volume) == Some(MovePhase::Parting);
            local.is_secondary = true;
            local.owner.moved_to = is_given_up.then(|| stored.primary().node.clone());
            local.awaits_format = true;
            local.earlier_claim = None;
        }
        local
    }

    /// Its folder as it should be.
    pub(super) fn folder(&self) -> VolumeFolder {
        VolumeFolder { volume: self.name.clone(), is_kept: false, owner: Some(self.owner.clone()) }
    }

    /// Whether a restored cluster has chosen this very folder, also if a move has left it behind.
    fn has_adopted(&self, folder: &FolderOwner) -> bool {
        folder.lineage.is_some() && folder.lineage == self.owner.lineage && folder.moves == self.owner.moves
    }

    fn succeeds(&self, earlier: &FolderOwner) -> bool {
        self.earlier_claim.as_ref() == Some(&earlier.claim_uid)
            && self.owner.namespace == earlier.namespace
            && self.owner.claim == earlier.claim
            && self.owner.content == earlier.content
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FolderStep {
    Record(VolumeFolder),
    Keep {
        from: VolumeFolder,
        to: VolumeFolder,
    },
    BringBack {
        from: VolumeFolder,
        to: VolumeFolder,
    },
    Remove(VolumeFolder),
    /// Reports that the folder of a released volume is gone.
    DeleteVolume {
        name: String,
        uid: String,
    },
}

/// What a node has at one moment.
pub(super) struct FolderInventory {
    pub(super) volumes: Vec<LocalVolume>,
    /// Those in place first, each group sorted by name.
    pub(super) folders: Vec<VolumeFolder>,
    /// Those of `folders` that pods have. A pod that was deleted by force may outlive its claim.
    in_use: HashSet<VolumeFolder>,
}

impl FolderInventory {
    pub(super) fn new(
        volumes: Vec<LocalVolume>,
        mut folders: Vec<VolumeFolder>,
        in_use: HashSet<VolumeFolder>,
    ) -> Self {
        folders.sort_by(|one, other| (one.is_kept, &one.volume).cmp(&(other.is_kept, &other.volume)));
        Self { volumes, folders, in_use }
    }

    /// At most one step for each volume and folder. The next plan has those that follow.
    pub(super) fn plan(&self, retention: SignedDuration, now: Timestamp) -> Vec<FolderStep> {
        let settled = self.volumes.iter().filter(|volume| !volume.is_searched_for || volume.is_to_be_deleted);
        let of_volumes = settled.filter_map(|volume| match self.find_folder(volume) {
            Some(folder) => self.plan_with_folder(volume, folder, retention, now),
            None => self.plan_without_folder(volume),
        });
        let is_over = |folder: &&VolumeFolder| {
            let is_half_removed = folder.owner.is_none();
            is_half_removed || folder.deleted_at().is_some_and(|time| now.duration_since(time) >= retention)
        };
        let mut steps = Vec::from_iter(of_volumes);
        let has_left = |folder: &&VolumeFolder| {
            !folder.is_kept && folder.owner.as_ref().is_some_and(|owner| owner.moved_to.is_some())
        };
        steps.extend(
            self.unneeded()
                .filter(has_left)
                .map(|folder| FolderStep::Keep { from: folder.clone(), to: folder.as_kept(now) }),
        );
        // Removals come last, because they take long.
        for old in self.dispensable().into_iter().filter(is_over) {
            let replaces =
                |step: &FolderStep| matches!(step, FolderStep::Keep { to, .. } if to.volume == old.volume);
            if !steps.iter().any(replaces) {
                steps.push(FolderStep::Remove(old.clone()));
            }
        }
        steps
    }

    /// The folders that no pod uses, and that no volume has or waits for.
    pub(super) fn unneeded(&self) -> impl Iterator<Item = &VolumeFolder> {
        let of_volumes =
            self.volumes.iter().filter_map(|it| self.find_folder(it).or_else(|| self.find_source(it)));
        let needed: HashSet<&VolumeFolder> = of_volumes.chain(&self.in_use).collect();
        let replaced = HashSet::<&String>::from_iter(self.volumes.iter().flat_map(|it| &it.replaced_name));
        self.folders
            .iter()
            .filter(move |folder| !needed.contains(folder) && !replaced.contains(&folder.volume))
    }

    /// Those of them that the node may remove by itself, the oldest first.
    pub(super) fn dispensable(&self) -> Vec<&VolumeFolder> {
        let mut folders = Vec::from_iter(self.unneeded().filter(|folder| folder.is_kept));
        folders.sort_by_key(|folder| folder.deleted_at());
        folders
    }

    fn plan_with_folder(
        &self,
        volume: &LocalVolume,
        folder: &VolumeFolder,
        retention: SignedDuration,
        now: Timestamp,
    ) -> Option<FolderStep> {
        if !volume.is_to_be_deleted || self.in_use.contains(folder) {
            // A volume that is offered again still has the data of its last claim.
            let has_new_owner = !volume.owner.claim_uid.is_empty() && *folder != volume.folder();
            return has_new_owner.then(|| FolderStep::Record(volume.folder()));
        }
        let is_undone = self.volumes.iter().any(|other| other.succeeds(&volume.owner));
        if (volume.is_never_kept || retention.is_zero()) && !is_undone {
            return Some(FolderStep::Remove(folder.clone()));
        }
        // A host without a battery boots in the past, and its clock jumps later.
        let deleted_at = Some(now.max(volume.phase_since));
        // A move that has not ended by now never does.
        let moved_to = if volume.is_secondary { volume.owner.moved_to.clone() } else { None };
        let owner = FolderOwner { deleted_at, moved_to, ..volume.owner.clone() };
        let to = VolumeFolder { volume: volume.name.clone(), is_kept: true, owner: Some(owner) };
        Some(FolderStep::Keep { from: folder.clone(), to })
    }

    /// A released volume still takes the data that it was meant to get, so that it can be undone in turn.
    fn plan_without_folder(&self, volume: &LocalVolume) -> Option<FolderStep> {
        if let Some(source) = self.find_source(volume) {
            let is_free = !self.in_use.contains(source);
            return is_free.then(|| FolderStep::BringBack { from: source.clone(), to: volume.folder() });
        }
        let awaits_earlier =
            || self.volumes.iter().any(|it| it.is_to_be_deleted && volume.succeeds(&it.owner));
        // A terminating volume only waits for its finalizer, and a node may not delete a volume that is gone.
        let is_done =
            volume.is_to_be_deleted && !volume.is_secondary && !volume.is_terminating && !awaits_earlier();
        is_done.then(|| FolderStep::DeleteVolume { name: volume.name.clone(), uid: volume.uid.clone() })
    }

    pub(super) fn is_in_use(&self, folder: &VolumeFolder) -> bool {
        self.in_use.contains(folder)
    }

    /// Whether the data of a volume is in place, or comes back.
    pub(super) fn has_data(&self, volume: &LocalVolume) -> bool {
        self.find_folder(volume).or_else(|| self.find_source(volume)).is_some()
    }

    fn find_folder(&self, volume: &LocalVolume) -> Option<&VolumeFolder> {
        self.find_in_place(&volume.name)
    }

    pub(super) fn find_in_place(&self, volume: &str) -> Option<&VolumeFolder> {
        let found =
            self.folders.binary_search_by(|it| (it.is_kept, it.volume.as_str()).cmp(&(false, volume)));
        found.ok().map(|index| &self.folders[index])
    }

    /// The folder with the data of a volume that has none in place.
    fn find_source(&self, volume: &LocalVolume) -> Option<&VolumeFolder> {
        self.folders.iter().find(|folder| {
            let Some(owner) = &folder.owner else { return false };
            if folder.volume == volume.name {
                // A copy that a move has left behind lacks all that was written since.
                return !volume.is_to_be_deleted && !is_older(owner, &volume.owner);
            }
            let is_given_up = || {
                if folder.is_kept {
                    // One that is still in place is newer.
                    self.find_in_place(&folder.volume).is_none()
                } else {
                    // A primary that has lost its volume while its node was away may have been deposed.
                    owner.content != FolderContent::ReplicatedImage
                        && self.volumes.iter().all(|it| it.name != folder.volume)
                }
            };
            let is_left_behind = owner.moved_to.is_some() && !volume.has_adopted(owner);
            let is_outdated = is_left_behind || owner.is_arriving || owner.is_replaced;
            volume.succeeds(owner) && !is_outdated && is_given_up()
        })
    }
}

/// For two records of one volume. One without a lineage is told by its moves alone.
fn is_older(owner: &FolderOwner, other: &FolderOwner) -> bool {
    match (&owner.lineage, &other.lineage) {
        (Some(own), Some(others)) => {
            (own.earlier_volumes, owner.moves) < (others.earlier_volumes, other.moves)
        }
        _ => owner.moves < other.moves,
    }
}

#[cfg(test)]
mod tests;
