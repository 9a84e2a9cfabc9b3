//! The result of a scheduling pass.

/// The result for one pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchedulingDecision {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub name: String,
    /// The pod's uid.
    pub uid: String,
    /// The node to bind to, or why no node fits.
    pub outcome: SchedulingOutcome,
}

/// Whether a pod can be scheduled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchedulingOutcome {
    /// Bind the pod to this node.
    Bind {
        /// The node's name.
        node: String,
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
