//! What the leader and a node tell each other about a pod that must not run beside its predecessor.
//!
//! The leader creates the pod with [`STARTS_AFTER`]. The node pulls its images, and reports [`WAITING_REASON`] for each
//! container. The leader removes the annotation once the predecessor has stopped, and the node starts the containers.

use xebec_apimachinery::object::Object;
use xebec_model::container_status::{CONTAINER_ID, state};
use xebec_model::pod::{regular_container_statuses, regular_containers};

/// The annotation that holds a pod's containers back. It has the predecessor's name, or is empty while none runs.
pub const STARTS_AFTER: &str = "xebec.io/starts-after";
/// The reason of a container that has its images and its configuration, and is held back.
pub const WAITING_REASON: &str = "WaitingForPredecessor";
/// The message of such a container.
pub const WAITING_MESSAGE: &str = "the container starts when the pod that this one replaces has stopped";

/// How far a pod with [`STARTS_AFTER`] has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldStage {
    /// It lacks a node, an image, a ConfigMap or a Secret.
    Preparing,
    /// Only the annotation keeps it from starting.
    Prepared,
    /// The agent of an earlier release has started it regardless.
    Started,
}

impl HoldStage {
    /// `None` for a pod without the annotation.
    #[must_use]
    pub fn find(pod: &Object) -> Option<Self> {
        pod.annotation(STARTS_AFTER)?;
        if regular_container_statuses(pod).any(|status| CONTAINER_ID.is_set(status)) {
            return Some(Self::Started);
        }
        let prepared =
            regular_container_statuses(pod).filter(|it| state::waiting::REASON.get(it) == WAITING_REASON);
        Some(if prepared.count() == regular_containers(pod).count() {
            Self::Prepared
        } else {
            Self::Preparing
        })
    }
}

/// Whether a pod has started no container, and may start none.
#[must_use]
pub fn is_held_back(pod: &Object) -> bool {
    matches!(HoldStage::find(pod), Some(HoldStage::Preparing | HoldStage::Prepared))
}
