//! The record as the annotation of a PersistentVolume, with the nodes of the copies and what those report.
//!
//! Each value names the version of the volume that it replaces, and the API takes it only on top of that version. So
//! neither an old manifest nor an undo sets the record back. The volume's node affinity and labels follow from it.

use std::fmt;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{ANNOTATIONS, LABELS};
use xebec_model::storage::PROVISIONED_BY;
use xebec_model::well_known::LOCAL_PATH_ROOT;

use super::comparison::CopyComparison;
use super::record::{CopySide, CopyStanding, VolumeRecord};
use crate::replicated::{COPY_LABEL_PREFIX, HAS_COPY, REPLICATED_PROVISIONER, copy_label};
use crate::volume_move::place_on_node;

/// The annotation of a PersistentVolume with its [`ReplicatedVolume`].
pub const REPLICATION: &str = "xebec.io/replication";

/// All that the masters know of a replicated volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicatedVolume {
    /// The `resourceVersion` of the volume before this value. It also makes each commit a change.
    replaces: String,
    /// What the decisions depend on.
    pub record: VolumeRecord,
    members: [CopyMember; 2],
    /// The primary was named because the other node is lost or has failed, so it waits less for that one to step down.
    #[serde(default, rename = "isFailover")]
    pub is_failover: bool,
    /// Whether the copies are equal, as they should be.
    #[serde(default)]
    pub comparison: CopyComparison,
}

/// Where a copy is. The leader writes the node and its root, and that node the rest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CopyMember {
    /// The name of the Node.
    pub node: String,
    /// The node's folder of volumes.
    pub root: String,
    /// Where it listens for its peer.
    pub port: u16,
    /// Its public X25519 key in base64, or empty until the copy exists. Each copy derives the secret of their
    /// connection from the other one's, so the masters never have that.
    pub key: String,
    /// For people. No decision of a copy depends on it.
    pub report: CopyReport,
}

/// How a copy has been doing for some seconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CopyReport {
    /// What it waits for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait: Option<CopyWait>,
    /// It is not current, but has all data of some earlier moment.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_usable: bool,
    /// How much of the volume it has, while it gets the rest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resync_percent: Option<u8>,
    /// Why its last step has failed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub error: String,
}

/// A copy in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyState {
    /// It has each confirmed write.
    Current,
    /// It has this share of the volume, in percent.
    Resyncing(u8),
    /// It may lack writes, and gets none.
    Stale,
}

/// Why a loss cannot be accepted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum LossRefusal {
    /// The node is not one of the two.
    #[error("that node has no copy: name {0} or {1}")]
    NoCopy(String, String),
    /// There is nothing to accept.
    #[error("the copy on that node is current, so nothing is lost")]
    IsCurrent,
    /// It would replace the other copy with nothing.
    #[error("the copy on that node is missing or incomplete: use the other one, or restore a backup")]
    NotUsable,
}

/// Why a copy has nothing to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyWait {
    /// It is current, and has the role that it should have.
    Nothing,
    /// It is the primary, and goes on alone if its peer does not connect or step down.
    PeerToFollow,
    /// Only its peer can tell whether it lacks writes. If that is gone for good, a person must accept the loss.
    PeerToReturn,
    /// One copy gets the other's writes, or waits for the peer to confirm that it has them.
    Resync,
    /// It is missing, damaged, or a stalled primary that was deposed. It rejoins once its peer is alone.
    PeerToGoOnAlone,
    /// It had the only current data and has lost it, or both copies are damaged.
    LostData,
}

impl fmt::Display for CopyState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Current => f.write_str("current"),
            Self::Resyncing(percent) => write!(f, "resyncing ({percent}%)"),
            Self::Stale => f.write_str("stale"),
        }
    }
}

impl CopyMember {
    /// For a node that is to get a copy.
    #[must_use]
    pub fn new(node: &str, root: &str) -> Self {
        Self { node: node.to_owned(), root: root.to_owned(), ..Self::default() }
    }

    /// The same, from its Node.
    #[must_use]
    pub fn from_node(node: &Object) -> Self {
        Self::new(node.name(), node.annotation(LOCAL_PATH_ROOT).unwrap_or_default())
    }
}

impl ReplicatedVolume {
    /// For a volume that has no copy yet.
    #[must_use]
    pub fn new(primary: CopyMember, peer: CopyMember) -> Self {
        Self {
            replaces: String::new(),
            record: VolumeRecord::new_volume(),
            members: [primary, peer],
            is_failover: false,
            comparison: CopyComparison::default(),
        }
    }

    /// `None` for a volume of another class, and for a value that no master or node would write.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Option<Self> {
        let stored: Self = serde_json::from_str(volume.annotation(REPLICATION)?).ok()?;
        let is_valid = stored.primary().node != stored.peer().node
            && stored.record.standing(stored.record.primary().peer()) != CopyStanding::Alone;
        is_valid.then_some(stored)
    }

    /// Stores it in a volume, as the successor of the volume's version.
    pub fn set(mut self, volume: &mut Object) {
        volume.resource_version().clone_into(&mut self.replaces);
        self.write(volume);
    }

    /// Gives an update of a replicated volume the stored record, unless it has that record's successor.
    pub fn prepare_update(new: &mut Object, old: &Object) {
        let Some(stored) = Self::from_volume(old) else { return };
        let successor = Self::from_volume(new).filter(|it| it.replaces == old.resource_version());
        successor.unwrap_or(stored).write(new);
    }

    /// For a volume that comes from a backup, a manifest or an undo. Returns whether it is replicated.
    pub fn distrust(volume: &mut Object) -> bool {
        let Some(mut stored) = Self::from_volume(volume) else { return false };
        stored.record = stored.record.after_restore();
        for member in &mut stored.members {
            member.report = CopyReport::default();
        }
        stored.write(volume);
        true
    }

    fn write(&self, volume: &mut Object) {
        let json = serde_json::to_string(self).expect("it has only numbers and strings");
        ANNOTATIONS.insert(volume, REPLICATION, json);
        ANNOTATIONS.insert(volume, PROVISIONED_BY, REPLICATED_PROVISIONER);
        place_on_node(volume, &self.primary().node, &self.primary().root);
        let wanted = self.members.each_ref().map(|member| copy_label(&member.node));
        let mut outdated = Vec::from_iter(volume.labels().map(|(key, _)| key.to_owned()));
        outdated.retain(|key| key.starts_with(COPY_LABEL_PREFIX) && !wanted.contains(key));
        for key in outdated {
            LABELS.remove_key(volume, &key);
        }
        for key in wanted {
            LABELS.insert(volume, &key, HAS_COPY);
        }
    }

    /// Where a copy is.
    #[must_use]
    pub fn member(&self, side: CopySide) -> &CopyMember {
        &self.members[side.index()]
    }

    /// For the node of that copy.
    pub fn member_mut(&mut self, side: CopySide) -> &mut CopyMember {
        &mut self.members[side.index()]
    }

    /// Where the pods run.
    #[must_use]
    pub fn primary(&self) -> &CopyMember {
        self.member(self.record.primary())
    }

    /// The other copy.
    #[must_use]
    pub fn peer(&self) -> &CopyMember {
        self.member(self.record.primary().peer())
    }

    /// Which copy a node has.
    #[must_use]
    pub fn side_on(&self, node: &str) -> Option<CopySide> {
        CopySide::BOTH.into_iter().find(|side| self.member(*side).node == node)
    }

    /// A copy in one word.
    #[must_use]
    pub fn state(&self, side: CopySide) -> CopyState {
        if self.record.is_current(side) {
            return CopyState::Current;
        }
        self.member(side).report.resync_percent.map_or(CopyState::Stale, CopyState::Resyncing)
    }

    /// Whether a node may turn `old` into this. It neither names the primary, nor moves a copy, nor speaks for its peer.
    #[must_use]
    pub fn is_commit_by(&self, node: &str, old: &Self) -> bool {
        old.side_on(node).is_some_and(|side| {
            self.record.primary() == old.record.primary()
                && self.member(side.peer()) == old.member(side.peer())
                && self.member(side).node == node
                && self.member(side).root == old.member(side).root
        })
    }

    /// Gives the other copy to another node.
    ///
    /// # Panics
    /// Unless the primary is alone. Otherwise the other copy might be the only one with some write.
    #[must_use]
    pub fn with_new_peer(mut self, peer: CopyMember) -> Self {
        assert!(self.record.is_primary_alone(), "only a stale copy is replaced");
        let primary = self.record.primary();
        self.members[primary.peer().index()] = peer;
        self.record = self.record.with_only_copy(primary);
        self
    }

    /// Gives up both copies, for a volume that gets the data of a backup on this node.
    #[must_use]
    pub fn with_lost_data(mut self, primary: CopyMember) -> Self {
        let side = self.side_on(&primary.node).unwrap_or(self.record.primary());
        self.members[side.index()] = primary;
        self.record = self.record.with_only_copy(side);
        self
    }

    /// Whether this node has the primary, and that is disconnected and the only current copy.
    #[must_use]
    pub fn is_alone_on(&self, node: &str) -> bool {
        self.primary().node == node && self.record.is_primary_alone()
    }

    /// Whether the volume serves again by itself, with all its data, for as long as the node of this copy is up.
    #[must_use]
    pub fn can_recover_from(&self, side: CopySide) -> bool {
        let report = &self.member(side).report;
        if self.record.is_current(side) {
            return report.wait != Some(CopyWait::LostData);
        }
        report.is_usable && self.members.iter().all(|member| member.report.error.is_empty())
    }

    /// Goes on with the copy of a node, and gives up the writes that only the other one has.
    ///
    /// # Errors
    /// If that copy needs no such decision, or cannot serve.
    pub fn accept_loss(mut self, node: &str) -> Result<Self, LossRefusal> {
        let no_copy = || LossRefusal::NoCopy(self.primary().node.clone(), self.peer().node.clone());
        let side = self.side_on(node).ok_or_else(no_copy)?;
        if self.record.is_current(side) {
            return Err(LossRefusal::IsCurrent);
        }
        if !self.member(side).report.is_usable {
            return Err(LossRefusal::NotUsable);
        }
        self.record = self.record.with_only_copy(side);
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;
    use xebec_model::object::metadata::RESOURCE_VERSION;

    use super::*;
    use crate::local_disk::disk_node_labels;
    use crate::local_path::folder_node;

    fn redundant() -> ReplicatedVolume {
        let mut stored = ReplicatedVolume::new(CopyMember::new("n1", "/a"), CopyMember::new("n2", "/b"));
        for side in CopySide::BOTH {
            stored.record = stored.record.with_standing(side, CopyStanding::Current);
        }
        stored
    }

    fn volume_with(stored: ReplicatedVolume, version: &str) -> Object {
        let mut volume = Object::from_typed(&json!({"metadata": {"name": "v"}}));
        stored.set(&mut volume);
        RESOURCE_VERSION.set(&mut volume, version);
        volume
    }

    #[test]
    fn only_the_successor_of_a_record_replaces_it() {
        let first = volume_with(redundant(), "5");
        let mut second = first.clone();
        let mut handed_over = redundant();
        handed_over.record = handed_over.record.hand_over(CopySide::Second).expect("it is current");
        handed_over.set(&mut second);
        ReplicatedVolume::prepare_update(&mut second, &first);
        assert_eq!(folder_node(&second), Some("n2"));
        RESOURCE_VERSION.set(&mut second, "6");

        let without_record = Object::from_typed(&json!({"metadata": {"name": "v"}}));
        for mut update in [first, without_record] {
            RESOURCE_VERSION.set(&mut update, "6");
            ReplicatedVolume::prepare_update(&mut update, &second);
            assert_eq!(update, second);
        }
    }

    #[test]
    fn no_copy_of_a_restored_volume_is_current() {
        let mut volume = volume_with(redundant(), "5");
        assert!(ReplicatedVolume::distrust(&mut volume));
        let stored = ReplicatedVolume::from_volume(&volume).expect("it is valid");
        assert_eq!(CopySide::BOTH.map(|side| stored.state(side)), [CopyState::Stale; 2]);
    }

    #[test]
    fn a_loss_is_accepted_only_for_a_stale_copy_that_can_serve() {
        let mut stored = redundant();
        assert_eq!(stored.clone().accept_loss("n2"), Err(LossRefusal::IsCurrent));
        stored.record = stored.record.after_restore();
        assert_eq!(stored.clone().accept_loss("n3"), Err(LossRefusal::NoCopy("n1".into(), "n2".into())));
        assert_eq!(stored.clone().accept_loss("n2"), Err(LossRefusal::NotUsable));
        stored.member_mut(CopySide::Second).report.is_usable = true;

        let accepted = stored.accept_loss("n2").expect("it can serve");
        assert!(accepted.record.is_primary_alone() && accepted.record.is_damaged(CopySide::First));
        let mut volume = volume_with(redundant(), "5");
        accepted.with_new_peer(CopyMember::new("n3", "/c")).set(&mut volume);
        assert_eq!(folder_node(&volume), Some("n2"));
        assert_eq!(disk_node_labels(&volume), ["n2", "n3"]);
    }

    #[test]
    fn a_volume_without_data_begins_anew_on_one_of_its_nodes_or_on_another() {
        for (node, peer) in [("n1", "n2"), ("n2", "n1"), ("n3", "n2")] {
            let stored = redundant().with_lost_data(CopyMember::new(node, "/c"));
            assert!(stored.is_alone_on(node) && stored.record.is_damaged(stored.record.primary().peer()));
            assert_eq!(stored.peer().node, peer);
        }
    }

    #[test]
    fn a_record_whose_secondary_is_alone_is_not_read() {
        let mut stored = redundant();
        stored.record = stored.record.with_standing(CopySide::Second, CopyStanding::Alone);
        assert_eq!(ReplicatedVolume::from_volume(&volume_with(stored, "5")), None);
    }
}
