//! Why a node cannot run a pod, with the numbers behind the decision. `Display` prints Kubernetes'
//! wording.

use std::collections::BTreeMap;

use xebec_model::taint::Taint;

use crate::{OversizedPod, VolumeConflict};

/// Why a filter rejects a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FilterFailure {
    /// The node is cordoned.
    #[error("node(s) were unschedulable")]
    Unschedulable,
    /// The pod names another node.
    #[error("node(s) didn't match the requested node name")]
    OtherNode,
    /// The first taint that the pod does not tolerate.
    #[error("node(s) had untolerated taint(s)")]
    Untolerated(Taint),
    /// The pod's node affinity selects nodes by name, and not this one. Pods of a DaemonSet do
    /// that.
    #[error("node(s) didn't satisfy plugin(s) [NodeAffinity]")]
    NotInNodeNames,
    /// The node's labels do not match the pod's node selector or affinity.
    #[error("node(s) didn't match Pod's node affinity/selector")]
    NodeAffinity,
    /// The node's domain has no pods that match the pod's affinity.
    #[error("node(s) didn't match pod affinity rules")]
    PodAffinity,
    /// The node's domain has pods that match the pod's anti-affinity.
    #[error("node(s) didn't match pod anti-affinity rules")]
    PodAntiAffinity,
    /// The node's domain has pods whose anti-affinity matches the pod.
    #[error("node(s) didn't satisfy existing pods anti-affinity rules")]
    ExistingAntiAffinity,
    /// The pod would exceed the `maxSkew` of a topology spread constraint.
    #[error("node(s) didn't match pod topology spread constraints")]
    TopologySpread,
    /// The node lacks the topology label of a spread constraint.
    #[error("node(s) didn't match pod topology spread constraints (missing required label)")]
    TopologyLabel,
    /// Another pod on the node uses the host port.
    #[error("node(s) didn't have free ports for the requested pod ports")]
    PortTaken {
        /// The host's port.
        port: u64,
        /// `TCP`, `UDP` or `SCTP`.
        protocol: String,
    },
    /// The node runs its maximum number of pods.
    #[error("Too many pods")]
    TooManyPods {
        /// The node's maximum number of pods.
        allowed: i128,
    },
    /// The node has too little of a resource left.
    #[error("Insufficient {resource}")]
    Insufficient {
        /// Such as `cpu` (in millicores), `memory` (in bytes) or `example.com/gpu`.
        resource: String,
        /// The pod's request.
        requested: i128,
        /// What is left on the node. Negative if the node's capacity was reduced.
        free: i128,
        /// The node's allocatable amount.
        allocatable: i128,
    },
    /// The node cannot give the pod its volumes.
    #[error("{0}")]
    Volume(VolumeConflict),
    /// Why a ResourceClaim keeps the pod from every node.
    #[error("{0}")]
    DeviceClaim(String),
    /// Why the node cannot give the pod its devices.
    #[error("{0}")]
    Devices(String),
    /// The pod asks more of the scheduler than its limits allow.
    #[error("{0}")]
    Oversized(OversizedPod),
}

impl FilterFailure {
    /// Whether the failure is the pod's own, whatever the node.
    pub(crate) fn rejects_every_node(&self) -> bool {
        matches!(self, Self::Volume(VolumeConflict::Unusable(..)) | Self::DeviceClaim(_) | Self::Oversized(_))
    }

    /// Whether the failure could end if pods left the node.
    pub(crate) fn is_caused_by_pods(&self) -> bool {
        match self {
            Self::Insufficient { requested, allocatable, .. } => requested <= allocatable,
            Self::Volume(conflict) => {
                matches!(conflict, VolumeConflict::InUse(_) | VolumeConflict::TooManyVolumes(_))
            }
            Self::PodAntiAffinity
            | Self::ExistingAntiAffinity
            | Self::TopologySpread
            | Self::PortTaken { .. }
            | Self::TooManyPods { .. } => true,
            Self::Unschedulable
            | Self::OtherNode
            | Self::Untolerated(_)
            | Self::NotInNodeNames
            | Self::NodeAffinity
            | Self::PodAffinity
            | Self::TopologyLabel
            | Self::DeviceClaim(_)
            | Self::Oversized(_)
            | Self::Devices(_) => false,
        }
    }
}

/// Kubernetes' wording: `0/2 nodes are available: 1 Insufficient cpu, 1 Too many pods.`
pub(crate) fn summarize(nodes: usize, reasons: impl IntoIterator<Item = impl ToString>) -> String {
    if nodes == 0 {
        return "no nodes available to schedule pods".to_owned();
    }
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    reasons.into_iter().for_each(|reason| *counts.entry(reason.to_string()).or_default() += 1);
    let mut reasons: Vec<String> = counts.iter().map(|(reason, count)| format!("{count} {reason}")).collect();
    reasons.sort();
    format!("0/{nodes} nodes are available: {}.", reasons.join(", "))
}
