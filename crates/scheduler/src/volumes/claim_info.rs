//! A PersistentVolumeClaim as the scheduler sees it.

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_api::quantity::Quantity;
use xebec_api::selector::LabelSelector;

use super::ClaimProblem;
use crate::{NamespacedName, PodInfo};

/// The annotation that tells a provisioner where the volume is needed.
pub(super) const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The deprecated annotation that overrides `spec.storageClassName`.
const STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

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
        let from_volume = |volume: &Value| {
            let is_ephemeral = volume["ephemeral"].is_object();
            let name = if is_ephemeral {
                format!("{}-{}", pod.name(), volume["name"].as_str()?)
            } else {
                volume["persistentVolumeClaim"]["claimName"].as_str()?.to_owned()
            };
            Some(Self { key: NamespacedName::new(pod.namespace(), &name), is_ephemeral })
        };
        let mut claims: Vec<Self> = list(pod, &["spec", "volumes"]).filter_map(from_volume).collect();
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
    pub(super) fn from_object(object: &Object, size: &[&str]) -> Self {
        let class = object.annotation(STORAGE_CLASS).unwrap_or(object.text(&["spec", "storageClassName"]));
        let access_modes = list(object, &["spec", "accessModes"]).filter_map(Value::as_str);
        Self {
            class: class.to_owned(),
            bytes: object.get(size).and_then(Quantity::from_json).map_or(0, |size| size.value()),
            access_modes: access_modes.map(str::to_owned).collect(),
            is_block: object.text(&["spec", "volumeMode"]) == "Block",
            attributes_class: object.text(&["spec", "volumeAttributesClassName"]).to_owned(),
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
        let (volume_name, phase) = (claim.text(&["spec", "volumeName"]), claim.text(&["status", "phase"]));
        Self {
            key: NamespacedName::new(claim.namespace(), claim.name()),
            uid: claim.uid().to_owned(),
            terms: StorageTerms::from_object(claim, &["spec", "resources", "requests", "storage"]),
            selector: claim.get(&["spec", "selector"]).map(LabelSelector::from_object).unwrap_or_default(),
            volume_name: volume_name.to_owned(),
            selected_node: claim.annotation(SELECTED_NODE).filter(|it| !it.is_empty()).map(str::to_owned),
            unbound: (volume_name.is_empty() || phase != "Bound").then(|| claim.clone()),
            owner_uid: claim.controller_uid().unwrap_or_default().to_owned(),
            is_lost: phase == "Lost",
            is_terminating: claim.is_terminating(),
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

    /// Whether only one pod at a time may use the claim.
    pub(super) fn is_exclusive(&self) -> bool {
        self.terms.access_modes.iter().any(|mode| mode == "ReadWriteOncePod")
    }
}
