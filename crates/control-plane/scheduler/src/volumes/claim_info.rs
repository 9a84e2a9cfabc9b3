//! A PersistentVolumeClaim as the scheduler sees it.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_messages::kept_claim;
use xebec_model::persistent_volume_claim::{spec, status};
use xebec_model::storage::{SELECTED_NODE, claim_name, class_name, requested_bytes};
use xebec_model::{AccessMode, ClaimPhase, Volume, VolumeMode, object, pod, volume};
use xebec_volume_records::volume_restore::source_backup;

use super::ClaimProblem;
use crate::{NamespacedName, PodInfo};

/// A pod's reference to a claim.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClaimUse {
    pub(crate) key: NamespacedName,
    /// Whether the claim is created for the pod, from an ephemeral volume.
    pub(super) is_ephemeral: bool,
}

impl ClaimUse {
    /// The claims of a pod, each once.
    pub(crate) fn from_pod(pod: &Object) -> Vec<Self> {
        let from_volume = |volume: &Volume| {
            let key = NamespacedName::new(pod.namespace(), &claim_name(pod, volume)?);
            Some(Self { key, is_ephemeral: volume::EPHEMERAL.is_set(volume) })
        };
        let mut claims: Vec<Self> = pod::spec::VOLUMES.get(pod).filter_map(from_volume).collect();
        claims.sort();
        claims.dedup_by(|one, other| one.key == other.key);
        claims
    }
}

/// What a claim asks for, or what a volume offers.
#[derive(Debug)]
pub(super) struct StorageTerms {
    pub(super) class: String,
    pub(super) bytes: i128,
    pub(super) access_modes: Vec<String>,
    pub(super) is_block: bool,
    pub(super) attributes_class: String,
}

impl StorageTerms {
    /// Reads a claim or a volume, which have these fields in common.
    pub(super) fn from_object(object: &Object, bytes: i128) -> Self {
        let access_modes = spec::ACCESS_MODES.get(object).texts();
        Self {
            class: class_name(object).unwrap_or_default().to_owned(),
            bytes,
            access_modes: access_modes.map(str::to_owned).collect(),
            is_block: spec::VOLUME_MODE.is(object, VolumeMode::Block),
            attributes_class: spec::VOLUME_ATTRIBUTES_CLASS_NAME.get(object).to_owned(),
        }
    }
}

#[derive(Debug)]
pub(super) struct ClaimInfo {
    pub(super) key: NamespacedName,
    pub(super) uid: String,
    pub(super) terms: StorageTerms,
    pub(super) selector: LabelSelector,
    pub(super) volume_name: String,
    pub(super) selected_node: Option<String>,
    /// The whole object, to update it. `None` once the claim is bound.
    pub(super) unbound: Option<Object>,
    owner_uid: String,
    is_lost: bool,
    is_terminating: bool,
}

impl ClaimInfo {
    pub(super) fn from_object(claim: &Object) -> Self {
        let volume_name = spec::VOLUME_NAME.get(claim);
        let phase = status::PHASE.find(claim);
        Self {
            key: NamespacedName::new(claim.namespace(), claim.name()),
            uid: claim.uid().to_owned(),
            terms: StorageTerms::from_object(claim, requested_bytes(claim)),
            selector: spec::SELECTOR.get(claim).parse(),
            volume_name: volume_name.to_owned(),
            selected_node: claim.annotation(SELECTED_NODE).filter(|it| !it.is_empty()).map(str::to_owned),
            unbound: (volume_name.is_empty() || phase != Some(ClaimPhase::Bound)).then(|| claim.clone()),
            owner_uid: claim.controller_uid().unwrap_or_default().to_owned(),
            is_lost: phase == Some(ClaimPhase::Lost),
            is_terminating: kept_claim::is_closed(claim),
        }
    }

    /// Why the pod cannot use this claim, whatever its volume.
    pub(super) fn problem(&self, pod: &PodInfo, usage: &ClaimUse) -> Option<ClaimProblem> {
        if self.is_lost {
            Some(ClaimProblem::Lost(self.volume_name.clone()))
        } else if self.is_terminating {
            Some(ClaimProblem::Terminating)
        } else if usage.is_ephemeral && self.owner_uid != pod.uid {
            Some(ClaimProblem::NotOwned { namespace: pod.namespace.clone(), pod: pod.name.clone() })
        } else {
            None
        }
    }

    /// The object of an unbound claim, with the node for its volume. `None` if it has one already.
    pub(super) fn with_selected_node(&self, node: &str) -> Option<Object> {
        if self.selected_node.is_some() {
            return None;
        }
        let mut claim = self.unbound.clone()?;
        object::metadata::ANNOTATIONS.insert(&mut claim, SELECTED_NODE, node);
        Some(claim)
    }

    /// Whether a volume on one node, empty or from a backup, is all that the claim asks for.
    pub(super) fn fits_on_one_node(&self) -> bool {
        let has_demands = |claim| {
            spec::SELECTOR.is_set(claim)
                || (spec::DATA_SOURCE.is_set(claim) || spec::DATA_SOURCE_REF.is_set(claim))
                    && source_backup(claim).is_none()
        };
        self.terms.attributes_class.is_empty() && !self.unbound.as_ref().is_some_and(has_demands)
    }

    /// Whether the claim has `ReadWriteMany` or `ReadOnlyMany`.
    pub(super) fn is_for_many_nodes(&self) -> bool {
        self.terms.access_modes.iter().any(|mode| mode.ends_with("Many"))
    }

    /// Whether only one pod at a time may use the claim.
    pub(super) fn is_exclusive(&self) -> bool {
        self.terms.access_modes.iter().any(|mode| mode == AccessMode::ReadWriteOncePod.as_str())
    }
}
