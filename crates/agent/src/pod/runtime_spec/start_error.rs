//! Why a container did not start, with the reasons and event messages of Kubernetes.

use xebec_model::container;
use xebec_runtime::RuntimeError;
use xebec_runtime::image::NameError;

use crate::pod::model::BoundPod;

/// Why a run did not start, as the pod's status shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StartError {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
    /// If the command could not be executed: the exit code that a shell would return.
    pub(crate) exit_code: Option<i32>,
    /// The reason of the event, while the container waits for a volume or a device.
    waiting_event: Option<&'static str>,
    /// The image that could not be used.
    image: Option<String>,
}

impl StartError {
    /// The container refers to something that is missing or invalid.
    pub(crate) fn invalid_config(message: String) -> Self {
        Self {
            reason: "CreateContainerConfigError",
            message,
            exit_code: None,
            waiting_event: None,
            image: None,
        }
    }

    /// This node cannot create the container as specified.
    pub(super) fn cannot_create(message: String) -> Self {
        Self { reason: "CreateContainerError", ..Self::invalid_config(message) }
    }

    /// A volume is not ready: the container is still being created.
    pub(crate) fn volume_not_ready(message: String) -> Self {
        Self {
            reason: "ContainerCreating",
            message,
            exit_code: None,
            waiting_event: Some("FailedMount"),
            image: None,
        }
    }

    /// The devices of a ResourceClaim are not ready: the container is still being created.
    pub(super) fn devices_not_ready(message: String) -> Self {
        Self { waiting_event: Some("FailedPrepareDynamicResources"), ..Self::volume_not_ready(message) }
    }

    pub(crate) fn invalid_image_name(image: &str, error: &NameError) -> Self {
        Self::for_image(
            "InvalidImageName",
            image,
            format!("Failed to apply default image tag {image:?}: {error}"),
        )
    }

    pub(crate) fn never_pulled(image: &str) -> Self {
        let message = format!("Container image {image:?} is not present with pull policy of Never");
        Self::for_image("ErrImageNeverPull", image, message)
    }

    pub(crate) fn pull_failed(image: &str, cause: String) -> Self {
        Self::for_image("ErrImagePull", image, cause)
    }

    pub(crate) fn pull_backoff(image: &str, cause: &str) -> Self {
        let message = format!("Back-off pulling image {image:?}: ErrImagePull: {cause}");
        Self::for_image("ImagePullBackOff", image, message)
    }

    fn for_image(reason: &'static str, image: &str, message: String) -> Self {
        Self { reason, message, exit_code: None, waiting_event: None, image: Some(image.to_owned()) }
    }

    /// The runtime is still starting the container, for example from a slow disk. It appears later, or the
    /// same attempt is retried.
    fn still_starting() -> Self {
        let message = "the container is still being started: the node's disk may be slow".to_owned();
        Self { reason: "ContainerCreating", message, exit_code: None, waiting_event: None, image: None }
    }

    /// Converts an error of the runtime.
    pub(crate) fn from_runtime_error(error: &RuntimeError, bound: &BoundPod, container: &str) -> Self {
        if matches!(error, RuntimeError::NoAnswer { .. } | RuntimeError::Exists { .. }) {
            return Self::still_starting();
        }
        let (reason, exit_code) = match error {
            RuntimeError::ImageNotFound { .. } | RuntimeError::Image { .. } => ("ErrImagePull", None),
            RuntimeError::Start { exit_code, .. } => ("RunContainerError", Some(*exit_code)),
            RuntimeError::Invalid(_) => ("CreateContainerConfigError", None),
            _ => ("CreateContainerError", None),
        };
        let image = bound
            .container(container)
            .and_then(|container| container::IMAGE.find(container))
            .map(str::to_owned);
        let message = match (error, &image) {
            (RuntimeError::Start { command, message, .. }, _) => {
                format!("cannot start {:?}: {message}", unexpanded_command(bound, container, command))
            }
            _ => error.to_string(),
        };
        Self { reason, message, exit_code, waiting_event: None, image }
    }

    /// The reasons and messages of the events to record.
    pub(crate) fn events(&self) -> Vec<(&'static str, String)> {
        if let Some(reason) = self.waiting_event {
            return vec![(reason, self.message.clone())];
        }
        let summary = ("Failed", format!("Error: {}", self.reason));
        match (self.reason, &self.image) {
            ("ErrImagePull", Some(image)) => {
                vec![("Failed", format!("Failed to pull image {image:?}: {}", self.message)), summary]
            }
            // The worker records one event for the whole back-off.
            ("ImagePullBackOff", _) => Vec::new(),
            ("InvalidImageName", _) => vec![("InspectFailed", self.message.clone()), summary],
            ("ErrImageNeverPull", _) => vec![("ErrImageNeverPull", self.message.clone()), summary],
            _ => vec![("Failed", format!("Error: {}", self.message))],
        }
    }
}

/// The command's first word before variables are expanded: their values may be secret.
fn unexpanded_command(bound: &BoundPod, container: &str, expanded: &str) -> String {
    let Some(container) = bound.container(container) else { return expanded.to_owned() };
    if let Some(first) = container::COMMAND.get(container).next() {
        return first.to_owned();
    }
    let first = container::ARGS.get(container).next();
    first.filter(|first| first.contains("$(")).unwrap_or(expanded).to_owned()
}
