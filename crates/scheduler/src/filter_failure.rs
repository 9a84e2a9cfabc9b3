//! Why a node cannot run a pod, with the numbers behind the decision. `Display` prints Kubernetes'
//! wording.

use std::collections::BTreeMap;
use std::fmt;

use xebec_model::taint::Taint;

use crate::{OversizedPod, VolumeConflict};

/// Why a filter rejects a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FilterFailure {
    /// The node is cordoned.
    Unschedulable,
    /// The pod names another node.
    OtherNode,
    /// The first taint that the pod does not tolerate.
    Untolerated(Taint),
    /// The pod's node affinity selects nodes by name, and not this one. Pods of a DaemonSet do
    /// that.
    NotInNodeNames,
    /// The node's labels do not match the pod's node selector or affinity.
    NodeAffinity,
    /// The node's domain has no pods that match the pod's affinity.
    PodAffinity,
    /// The node's domain has pods that match the pod's anti-affinity.
    PodAntiAffinity,
    /// The node's domain has pods whose anti-affinity matches the pod.
    ExistingAntiAffinity,
    /// The pod would exceed the `maxSkew` of a topology spread constraint.
    TopologySpread,
    /// The node lacks the topology label of a spread constraint.
    TopologyLabel,
    /// Another pod on the node uses the host port.
    PortTaken {
        /// The host's port.
        port: u64,
        /// `TCP`, `UDP` or `SCTP`.
        protocol: String,
    },
    /// The node runs its maximum number of pods.
    TooManyPods {
        /// The node's maximum number of pods.
        allowed: i128,
    },
    /// The node has too little of a resource left.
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
    Volume(VolumeConflict),
    /// Why a ResourceClaim keeps the pod from every node.
    DeviceClaim(String),
    /// Why the node cannot give the pod its devices.
    Devices(String),
    /// The pod asks more of the scheduler than its limits allow.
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

impl fmt::Display for FilterFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unschedulable => f.write_str("node(s) were unschedulable"),
            Self::OtherNode => f.write_str("node(s) didn't match the requested node name"),
            Self::NotInNodeNames => f.write_str("node(s) didn't satisfy plugin(s) [NodeAffinity]"),
            Self::Untolerated(_) => f.write_str("node(s) had untolerated taint(s)"),
            Self::NodeAffinity => f.write_str("node(s) didn't match Pod's node affinity/selector"),
            Self::PodAffinity => f.write_str("node(s) didn't match pod affinity rules"),
            Self::PodAntiAffinity => f.write_str("node(s) didn't match pod anti-affinity rules"),
            Self::ExistingAntiAffinity => {
                f.write_str("node(s) didn't satisfy existing pods anti-affinity rules")
            }
            Self::TopologySpread => f.write_str("node(s) didn't match pod topology spread constraints"),
            Self::TopologyLabel => {
                f.write_str("node(s) didn't match pod topology spread constraints (missing required label)")
            }
            Self::PortTaken { .. } => {
                f.write_str("node(s) didn't have free ports for the requested pod ports")
            }
            Self::TooManyPods { .. } => f.write_str("Too many pods"),
            Self::Insufficient { resource, .. } => write!(f, "Insufficient {resource}"),
            Self::Oversized(limit) => fmt::Display::fmt(limit, f),
            Self::Volume(conflict) => fmt::Display::fmt(conflict, f),
            Self::DeviceClaim(reason) | Self::Devices(reason) => f.write_str(reason),
        }
    }
}
