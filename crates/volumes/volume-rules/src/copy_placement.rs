//! Chooses the node of a volume's second copy.
//!
//! The volumes of a pod can only fail over together. They are placed at the same time by plans that do not see each
//! other, so all of them rank the nodes in the same order.

use std::cmp::Reverse;

use sha2::{Digest as _, Sha256};
use xebec_apimachinery::object::Object;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::object::metadata::LABELS;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::storage::{capacity_bytes, claim_names};
use xebec_volume_records::local_disk::has_disk_on;
use xebec_volume_records::replicated::ReplicationSupport;
use xebec_volume_records::replication::CopyMember;

use crate::disk_room::{disk_bytes, room_bytes};
use crate::volume_group::{find_node_obstacle, find_pod_obstacle};

const ZONE: &str = "topology.kubernetes.io/zone";

/// Why a volume cannot have two copies.
#[derive(Debug, thiserror::Error)]
pub enum PlacementError {
    /// The node of the primary lacks something.
    #[error("node {0} cannot have replicated volumes: {1}")]
    Unsupported(String, &'static str),
    /// The cluster has one node.
    #[error("a replicated volume needs a second node: join one, or use the class local-disk")]
    OnlyNode,
    /// It names one of the other nodes, and its obstacle.
    #[error("no second node can have a copy, such as {0}: {1}")]
    NoPeer(String, String),
}

/// A volume that needs a second copy, and all that its place depends on.
pub struct CopyPlacement<'a> {
    /// The PersistentVolume.
    pub volume: &'a Object,
    /// Its StorageClass, unless that is deleted.
    pub class: Option<&'a Object>,
    /// The pods of its claim that have not finished.
    pub pods: &'a [Object],
    /// The volumes of those pods.
    pub companions: &'a [Object],
    /// Lists the volumes that have an image on the node with this name.
    pub list_disks: &'a dyn Fn(&str) -> Vec<Object>,
}

/// The least is the best.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NodeRank {
    companions: Reverse<usize>,
    excludes_pod: bool,
    shares_zone: bool,
    /// Spreads the copies of different pods.
    lot: [u8; 32],
}

impl CopyPlacement<'_> {
    /// Prefers the node of the pods' other volumes, then one that suits the pods, then another zone.
    ///
    /// # Errors
    /// If the primary's node, or each other one, cannot have a copy.
    pub fn choose_peer(
        &self,
        primary: &Object,
        nodes: impl Iterator<Item = Object>,
    ) -> Result<CopyMember, PlacementError> {
        if let Some(cure) = ReplicationSupport::from_node(primary).cure() {
            return Err(PlacementError::Unsupported(primary.name().to_owned(), cure));
        }
        let mut best: Option<(NodeRank, CopyMember)> = None;
        let mut refusal = PlacementError::OnlyNode;
        for node in nodes.filter(|node| node.name() != primary.name()) {
            if let Some(obstacle) = self.find_obstacle(&node) {
                refusal = PlacementError::NoPeer(node.name().to_owned(), obstacle);
                continue;
            }
            let rank = self.rank(&node, primary);
            if best.as_ref().is_none_or(|(other, _)| rank < *other) {
                best = Some((rank, CopyMember::from_node(&node)));
            }
        }
        best.map(|(_, member)| member).ok_or(refusal)
    }

    /// A clause that says why a node cannot get a copy.
    #[must_use]
    pub fn find_obstacle(&self, node: &Object) -> Option<String> {
        if let Some(obstacle) =
            ReplicationSupport::from_node(node).cure().or_else(|| find_node_obstacle(node))
        {
            return Some(obstacle.to_owned());
        }
        if self.class.is_some_and(|class| !NodeAffinity::from_storage_class(class).matches_node(node)) {
            return Some("the allowedTopologies of the class exclude it".to_owned());
        }
        let Some(room_bytes) = room_bytes(node) else {
            return Some("install e2fsprogs and util-linux, and load the module loop".to_owned());
        };
        let disks = (self.list_disks)(node.name());
        let promised_bytes = disk_bytes(disks.iter().filter(|other| other.name() != self.volume.name()));
        (promised_bytes + capacity_bytes(self.volume) > room_bytes)
            .then(|| "it has no room for it".to_owned())
    }

    fn rank(&self, node: &Object, primary: &Object) -> NodeRank {
        let namespace = claim_ref::NAMESPACE.get(self.volume);
        let first_claim = self.pods.iter().flat_map(claim_names).min();
        let first_claim = first_claim.as_deref().unwrap_or_else(|| claim_ref::NAME.get(self.volume));
        NodeRank {
            companions: Reverse(
                self.companions.iter().filter(|other| has_disk_on(other, node.name())).count(),
            ),
            excludes_pod: self.pods.iter().any(|pod| find_pod_obstacle(pod, node).is_some()),
            shares_zone: LABELS.get(node).text(ZONE) == LABELS.get(primary).text(ZONE),
            lot: Sha256::digest(format!("{namespace}/{first_claim}/{}", node.name())).into(),
        }
    }
}
