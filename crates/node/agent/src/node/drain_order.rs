//! What a drain asks of this node's pods: which of them stop now, and by when. [`crate::drain`] publishes it.

use std::time::Duration;

use jiff::Timestamp;
use xebec_model::ConditionStatus;

use super::pressure::NodeCondition;

/// The reason in the status of a drained node and its containers. The leader moves pods when it sees it.
pub(crate) const SHUTDOWN_REASON: &str = "NodeShutdown";

/// A group of pods that stop together. Each group serves those before it while they stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DrainStage {
    Ordinary,
    ClusterCritical,
    NodeCritical,
}

impl DrainStage {
    pub(crate) const ALL: [Self; 3] = [Self::Ordinary, Self::ClusterCritical, Self::NodeCritical];
}

/// The time for which the host delays its shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ShutdownWindow {
    pub(crate) start: Timestamp,
    pub(crate) length: Duration,
}

impl ShutdownWindow {
    /// When the grace of a stage's pods ends: after 60, 75 and 84 of 90 seconds.
    pub(crate) fn grace_end(self, stage: DrainStage) -> Timestamp {
        self.after_ninetieths(Self::grace_ninetieths(stage))
    }

    /// When the next stage begins at the latest. The margin is for containers whose hook was aborted.
    pub(crate) fn stage_end(self, stage: DrainStage) -> Timestamp {
        self.after_ninetieths(Self::grace_ninetieths(stage) + 3)
    }

    fn grace_ninetieths(stage: DrainStage) -> u32 {
        match stage {
            DrainStage::Ordinary => 60,
            DrainStage::ClusterCritical => 75,
            DrainStage::NodeCritical => 84,
        }
    }

    fn after_ninetieths(self, count: u32) -> Timestamp {
        self.start.checked_add(self.length / 90 * count).unwrap_or(Timestamp::MAX)
    }
}

/// While there is an order, no container starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DrainOrder {
    /// The pods of this stage and of earlier ones stop.
    pub(crate) stage: DrainStage,
    /// `None` if the host keeps running: each pod gets its whole grace period.
    pub(crate) window: Option<ShutdownWindow>,
}

impl DrainOrder {
    pub(crate) fn message(self) -> &'static str {
        match self.window {
            Some(_) => "node is shutting down",
            None => "node is drained: run `xebec drain --resume` on its host, or reboot it",
        }
    }

    /// The node's `Ready` condition, which keeps new pods away.
    pub(crate) fn ready_condition(self) -> NodeCondition<'static> {
        NodeCondition {
            kind: "Ready",
            status: ConditionStatus::False,
            reason: SHUTDOWN_REASON,
            message: self.message(),
        }
    }
}
