//! The result of a scheduling pass.

use xebec_apimachinery::object::Object;

use crate::{ClusterEvent, NamespacedName, PodInfo};

/// The result for one pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchedulingDecision {
    /// The pod.
    pub pod: PodReference,
    /// The node to bind to, or why no node fits.
    pub outcome: SchedulingOutcome,
    /// The events after which the pod is tried again, unless it is bound.
    pub(crate) awaited: Vec<ClusterEvent>,
}

/// Whether a pod can be scheduled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchedulingOutcome {
    /// Bind the pod to this node.
    Bind {
        /// The node's name.
        node: String,
    },
    /// The pod has its room on this node, and waits for its claims.
    Reserve {
        /// The node's name, for `status.nominatedNodeName`.
        node: String,
        /// The writes that tie the claims to the node. Empty once they are made.
        updates: Vec<ObjectUpdate>,
    },
    /// No node fits while the pod's devices are where they are. They are freed, and the pod is tried again.
    Deallocate {
        /// The ResourceClaims without their allocation.
        updates: Vec<ObjectUpdate>,
    },
    /// No node fits at present.
    Unschedulable {
        /// The text for the `PodScheduled` condition and the `FailedScheduling` event, in
        /// Kubernetes' wording.
        message: String,
        /// Where the pod will fit after a preemption.
        nomination: Option<Nomination>,
    },
}

impl SchedulingOutcome {
    /// The node on which the pod holds room.
    #[must_use]
    pub fn node(&self) -> Option<&str> {
        match self {
            Self::Bind { node } | Self::Reserve { node, .. } => Some(node),
            Self::Deallocate { .. } => None,
            Self::Unschedulable { nomination, .. } => nomination.as_ref().map(|it| it.node.as_str()),
        }
    }

    /// The objects to write before the pod can be bound.
    #[must_use]
    pub fn updates(&self) -> &[ObjectUpdate] {
        match self {
            Self::Reserve { updates, .. } | Self::Deallocate { updates } => updates,
            Self::Bind { .. } | Self::Unschedulable { .. } => &[],
        }
    }

    /// The pods to delete.
    #[must_use]
    pub fn victims(&self) -> &[PodReference] {
        match self {
            Self::Unschedulable { nomination: Some(nomination), .. } => &nomination.victims,
            _ => &[],
        }
    }

    /// Whether the pod just goes on waiting for its claims, which is no failed attempt.
    pub(crate) fn only_waits(&self) -> bool {
        matches!(self, Self::Reserve { updates, .. } if updates.is_empty())
    }
}

/// The next version of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectUpdate {
    /// The storage name of its resource.
    pub resource: &'static str,
    /// The object, with the `resourceVersion` on which the decision rests.
    pub object: Object,
    /// Whether its status changes too, which takes a second write.
    pub includes_status: bool,
}

/// A node that has room for a pod once pods of lower priority have left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nomination {
    /// The node's name, for `status.nominatedNodeName`.
    pub node: String,
    /// The pods to delete. Empty if enough pods are terminating already.
    pub victims: Vec<PodReference>,
}

/// Identifies a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodReference {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// The pod's uid.
    pub uid: String,
}

impl PodReference {
    pub(crate) fn from_pod(pod: &PodInfo) -> Self {
        Self { namespace: pod.namespace.clone(), name: pod.name.clone(), uid: pod.uid.clone() }
    }

    pub(crate) fn key(&self) -> NamespacedName {
        NamespacedName::new(&self.namespace, &self.name)
    }
}
