//! Why a container did not start, with the reasons and event messages of Kubernetes.

use xebec_messages::{image_pull, predecessor};
use xebec_model::{Container, container};
use xebec_runtime::RuntimeError;
use xebec_runtime::image::NameError;

use crate::pod::machine::start_failure::StartFailure;
use crate::pod::model::BoundPod;

/// Why a run did not start, as the pod's status shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StartError {
    pub(crate) cause: StartFailure,
    pub(crate) message: String,
}

impl StartError {
    pub(crate) fn invalid_config(error: impl ToString) -> Self {
        Self { cause: StartFailure::InvalidConfig, message: error.to_string() }
    }

    pub(super) fn cannot_create(message: String) -> Self {
        Self { cause: StartFailure::CannotCreate, message }
    }

    pub(crate) fn volume_not_ready(error: impl ToString) -> Self {
        Self { cause: StartFailure::VolumeNotReady, message: error.to_string() }
    }

    pub(crate) fn devices_not_ready(message: String) -> Self {
        Self { cause: StartFailure::DevicesNotReady, message }
    }

    pub(crate) fn policies_not_ready(error: impl ToString) -> Self {
        Self { cause: StartFailure::PoliciesNotReady, message: error.to_string() }
    }

    pub(crate) fn awaits_predecessor() -> Self {
        Self { cause: StartFailure::AwaitsPredecessor, message: predecessor::WAITING_MESSAGE.to_owned() }
    }

    pub(crate) fn invalid_image_name(image: &str, error: &NameError) -> Self {
        let message = format!("Failed to apply default image tag {image:?}: {error}");
        Self { cause: StartFailure::InvalidImageName, message }
    }

    pub(crate) fn never_pulled(image: &str) -> Self {
        let message = format!("Container image {image:?} is not present with pull policy of Never");
        Self { cause: StartFailure::NeverPulled, message }
    }

    pub(crate) fn withheld_image(image: &str) -> Self {
        let message = format!(
            "Container image {image:?} {}, and the pull policy is Never: use IfNotPresent, or run `xebec image \
             pull` on the node",
            image_pull::WITHHELD
        );
        Self { cause: StartFailure::NeverPulled, message }
    }

    pub(crate) fn pull_failed(image: &str, message: String) -> Self {
        Self { cause: StartFailure::PullFailed { image: image.to_owned() }, message }
    }

    pub(crate) fn pull_backoff(image: &str, cause: &str) -> Self {
        let message = image_pull::back_off(image, cause);
        Self { cause: StartFailure::PullBackOff { image: image.to_owned() }, message }
    }

    /// Converts an error of the runtime.
    pub(crate) fn from_runtime_error(error: &RuntimeError, bound: &BoundPod, container: &str) -> Self {
        let container = bound.container(container).unwrap_or(Container::unset());
        match error {
            // The run appears later, or the same attempt is retried.
            RuntimeError::NoAnswer { .. } | RuntimeError::Exists { .. } => {
                let message = "the container is still being started: the node's disk may be slow".to_owned();
                Self { cause: StartFailure::InProgress, message }
            }
            RuntimeError::ImageNotFound { .. } | RuntimeError::Image { .. } => {
                Self::pull_failed(container::IMAGE.get(container), error.to_string())
            }
            RuntimeError::Start { command, message, exit_code, .. } => {
                let message = format!("cannot start {:?}: {message}", unexpanded_command(container, command));
                Self { cause: StartFailure::CannotExecute { exit_code: *exit_code }, message }
            }
            RuntimeError::Invalid(_) => Self::invalid_config(error),
            _ => Self::cannot_create(error.to_string()),
        }
    }

    /// The reasons and messages of the events to record.
    pub(crate) fn events(&self) -> Vec<(&'static str, String)> {
        let message = self.message.clone();
        let summary = ("Failed", format!("Error: {}", self.cause.reason()));
        match &self.cause {
            StartFailure::VolumeNotReady => vec![("FailedMount", message)],
            StartFailure::DevicesNotReady => vec![("FailedPrepareDynamicResources", message)],
            StartFailure::PoliciesNotReady => vec![("NetworkNotReady", message)],
            StartFailure::PullFailed { image } => {
                vec![("Failed", format!("Failed to pull image {image:?}: {message}")), summary]
            }
            // The worker records one event for the whole back-off.
            StartFailure::PullBackOff { .. } => Vec::new(),
            StartFailure::AwaitsPredecessor => Vec::new(),
            StartFailure::InvalidImageName => vec![("InspectFailed", message), summary],
            StartFailure::NeverPulled => vec![("ErrImageNeverPull", message), summary],
            _ => vec![("Failed", format!("Error: {message}"))],
        }
    }
}

/// The command's first word before variables are expanded: their values may be secret.
fn unexpanded_command<'a>(container: &'a Container, expanded: &'a str) -> &'a str {
    let first_argument = container::ARGS.get(container).next().filter(|first| first.contains("$("));
    container::COMMAND.get(container).next().or(first_argument).unwrap_or(expanded)
}
