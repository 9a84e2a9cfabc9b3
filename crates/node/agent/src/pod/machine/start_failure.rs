//! Why a start has failed. The next attempt, the container's status and the events all follow from the cause.

use xebec_messages::predecessor::WAITING_REASON;

/// Why a run did not start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StartFailure {
    /// The container refers to something that is missing or invalid.
    InvalidConfig,
    /// This node cannot create the container as specified.
    CannotCreate,
    VolumeNotReady,
    /// The devices of a ResourceClaim or a device plugin are not ready.
    DevicesNotReady,
    /// The rules of NetworkPolicies are not in place.
    PoliciesNotReady,
    /// A pull or the runtime is still at work.
    InProgress,
    /// It is prepared, but the pod that its own replaces has yet to stop.
    AwaitsPredecessor,
    InvalidImageName,
    /// The image is missing, and the pull policy is `Never`.
    NeverPulled,
    /// The image is the container's own, or that of a volume.
    PullFailed {
        image: String,
    },
    PullBackOff {
        image: String,
    },
    /// The command could not be executed. The exit code is the one that a shell would return.
    CannotExecute {
        exit_code: i32,
    },
}

impl StartFailure {
    /// The reason in the container's status, as in Kubernetes.
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Self::InvalidConfig => "CreateContainerConfigError",
            Self::CannotCreate => "CreateContainerError",
            Self::VolumeNotReady | Self::DevicesNotReady | Self::PoliciesNotReady | Self::InProgress => {
                "ContainerCreating"
            }
            Self::AwaitsPredecessor => WAITING_REASON,
            Self::InvalidImageName => "InvalidImageName",
            Self::NeverPulled => "ErrImageNeverPull",
            Self::PullFailed { .. } => "ErrImagePull",
            Self::PullBackOff { .. } => "ImagePullBackOff",
            Self::CannotExecute { .. } => "RunContainerError",
        }
    }

    /// A start with an exit code counts as a run. Without one, the same attempt is retried.
    pub(crate) fn exit_code(&self) -> Option<i32> {
        match self {
            Self::CannotExecute { exit_code } => Some(*exit_code),
            _ => None,
        }
    }
}
