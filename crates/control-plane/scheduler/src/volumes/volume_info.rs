//! A PersistentVolume as the scheduler sees it.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::VolumePhase;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::object::metadata;
use xebec_model::persistent_volume::{spec, status};
use xebec_model::storage::{BOUND_BY_CONTROLLER, capacity_bytes};
use xebec_volume_records::local_disk::disk_node_labels;
use xebec_volume_records::volume_move::closed_for;

use super::claim_info::{ClaimInfo, StorageTerms};
use crate::NamespacedName;
use crate::node_info::NodeInfo;

/// The labels with a zone or a region, each with the label that has replaced it.
const TOPOLOGY_LABELS: [(&str, &str); 4] = [
    ("topology.kubernetes.io/zone", "topology.kubernetes.io/zone"),
    ("topology.kubernetes.io/region", "topology.kubernetes.io/region"),
    ("failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"),
    ("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"),
];

#[derive(Debug)]
pub(super) struct VolumeInfo {
    pub(super) name: String,
    pub(super) terms: StorageTerms,
    pub(super) csi_driver: Option<String>,
    /// The labels of the nodes that have an image of it.
    pub(super) disk_nodes: Vec<String>,
    /// Whether no pod may start with it until its move has ended.
    pub(super) is_closed: bool,
    /// `spec.claimRef`.
    pub(super) claim: Option<NamespacedName>,
    claim_uid: String,
    /// The whole object, to update it. `None` unless any claim may take the volume.
    pub(super) free: Option<Object>,
    affinity: NodeAffinity,
    /// The values of [`TOPOLOGY_LABELS`]. Each is a list with `__` between its items.
    topology: [String; 4],
    is_terminating: bool,
}

impl VolumeInfo {
    pub(super) fn from_object(volume: &Object) -> Self {
        let claim_name = spec::claim_ref::NAME.non_empty(volume);
        let required = spec::node_affinity::REQUIRED.find(volume);
        let labels = metadata::LABELS.get(volume);
        Self {
            name: volume.name().to_owned(),
            terms: StorageTerms::from_object(volume, capacity_bytes(volume)),
            csi_driver: spec::csi::DRIVER.non_empty(volume).map(str::to_owned),
            disk_nodes: disk_node_labels(volume).into_iter().map(str::to_owned).collect(),
            is_closed: closed_for(volume).is_some(),
            claim: claim_name.map(|name| NamespacedName::new(spec::claim_ref::NAMESPACE.get(volume), name)),
            claim_uid: spec::claim_ref::UID.get(volume).to_owned(),
            free: (claim_name.is_none() && status::PHASE.is(volume, VolumePhase::Available))
                .then(|| volume.clone()),
            affinity: required.map(NodeAffinity::from_node_selector).unwrap_or_default(),
            topology: TOPOLOGY_LABELS.map(|(label, _)| labels.text(label).to_owned()),
            is_terminating: volume.is_terminating(),
        }
    }

    /// Whether the volume, whose `claimRef` has the claim's name, will be bound to it.
    pub(super) fn is_reserved_for(&self, claim: &ClaimInfo) -> bool {
        (self.claim_uid.is_empty() || self.claim_uid == claim.uid) && self.can_hold(claim)
    }

    /// Whether the volume is free and has all that the claim asks for.
    pub(super) fn is_free_for(&self, claim: &ClaimInfo) -> bool {
        self.free.as_ref().is_some_and(|volume| claim.selector.matches(volume)) && self.can_hold(claim)
    }

    fn can_hold(&self, claim: &ClaimInfo) -> bool {
        let offered = &self.terms;
        let wanted = &claim.terms;
        !self.is_terminating
            && offered.bytes >= wanted.bytes
            && wanted.access_modes.iter().all(|mode| offered.access_modes.contains(mode))
            && offered.is_block == wanted.is_block
            && offered.attributes_class == wanted.attributes_class
    }

    pub(super) fn is_reachable_from(&self, node: &NodeInfo) -> bool {
        self.affinity.matches(&node.name, &node.labels)
    }

    /// A node without topology labels is in every zone, as in Kubernetes.
    pub(super) fn is_in_zone_of(&self, node: &NodeInfo) -> bool {
        let mut required = TOPOLOGY_LABELS.iter().zip(&self.topology).filter(|(_, list)| !list.is_empty());
        required.all(|((label, successor), list)| {
            let value = node.labels.get(*label).or_else(|| node.labels.get(*successor));
            value.is_some_and(|value| list.split("__").any(|item| item == value))
        }) || TOPOLOGY_LABELS.iter().all(|(label, _)| !node.labels.contains_key(*label))
    }

    /// The object of a free volume, reserved for a claim.
    pub(super) fn reserved_for(&self, claim: &ClaimInfo) -> Option<Object> {
        let mut volume = self.free.clone()?;
        let reference = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "namespace": claim.key.namespace, "name": claim.key.name, "uid": claim.uid});
        spec::CLAIM_REF.set(&mut volume, reference);
        metadata::ANNOTATIONS.insert(&mut volume, BOUND_BY_CONTROLLER, "yes");
        Some(volume)
    }
}
