//! Errors of the runtime, with the reasons that Kubernetes shows in a pod's status.

use std::io;
use std::path::Path;

use xebec_messages::image_pull::NOT_ON_NODE;
use xebec_messages::probe::COMMAND_TIMED_OUT;

/// An error of the runtime. Its message is suitable for an event.
#[derive(Debug, thiserror::Error)]
pub enum RuntimeError {
    /// The image is not in this node's store.
    #[error("image {image:?} {NOT_ON_NODE}; import it with `xebec image import`")]
    ImageNotFound {
        /// The requested name.
        image: String,
    },
    /// The image exists but cannot be used.
    #[error("image {image:?}: {message}")]
    Image {
        /// The image's name or the archive's path.
        image: String,
        /// The cause.
        message: String,
    },
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The container's command could not be started.
    #[error("cannot start {command:?}: {message}")]
    Start {
        /// The program.
        command: String,
        /// The cause.
        message: String,
        /// The exit code that a shell would return: 127 if the program does not exist, 126 if it is
        /// not executable, otherwise 128.
        exit_code: i32,
    },
    /// The pod has no sandbox.
    #[error("no sandbox for pod {pod_uid}")]
    NoSandbox {
        /// The pod's uid.
        pod_uid: String,
    },
    /// The sandbox has no such container, or the container is not running.
    #[error("no running container {id:?} in pod {pod_uid}")]
    NoContainer {
        /// The pod's uid.
        pod_uid: String,
        /// The container's id.
        id: String,
    },
    /// A sandbox or container with this id exists already.
    #[error("{what} already exists")]
    Exists {
        /// The existing object.
        what: String,
    },
    /// The command did not finish in time and was killed.
    #[error("{COMMAND_TIMED_OUT} after {after_ms} ms")]
    ExecTimeout {
        /// The timeout in milliseconds.
        after_ms: u64,
    },
    /// Nothing in the pod accepts connections on this port.
    #[error("connecting to port {port} in the pod: {source}")]
    Connect {
        /// The port.
        port: u16,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The pod network could not be configured, or has no free address.
    #[error("pod network: {0}")]
    Network(String),
    /// A network of the cluster overlaps one of the host.
    #[error("{0}")]
    NetworkOverlap(String),
    /// The shim returned an error or an unexpected response.
    #[error("shim of pod {pod_uid}: {message}")]
    Shim {
        /// The pod's uid.
        pod_uid: String,
        /// What happened.
        message: String,
    },
    /// The shim did not respond in time. The request may still succeed.
    #[error("shim of pod {pod_uid}: timed out waiting for a response")]
    NoAnswer {
        /// The pod's uid.
        pod_uid: String,
    },
    /// An operating system call failed.
    #[error("{context}: {source}")]
    Io {
        /// The failed operation.
        context: String,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl RuntimeError {
    /// Adds the failed operation to an I/O error.
    pub fn io(context: impl Into<String>, source: impl Into<io::Error>) -> RuntimeError {
        RuntimeError::Io { context: context.into(), source: source.into() }
    }

    /// An I/O error of an operation on a path, such as "reading".
    pub(crate) fn io_at(operation: &str, path: &Path, source: impl Into<io::Error>) -> RuntimeError {
        RuntimeError::io(format!("{operation} {}", path.display()), source)
    }

    /// The reason to show for a waiting or terminated container.
    pub fn reason(&self) -> &'static str {
        match self {
            RuntimeError::ImageNotFound { .. } => "ErrImageNeverPull",
            RuntimeError::Image { .. } => "ErrImagePull",
            RuntimeError::Invalid(_) | RuntimeError::Exists { .. } => "CreateContainerConfigError",
            RuntimeError::Start { .. } => "StartError",
            RuntimeError::Network(_) | RuntimeError::NetworkOverlap(_) | RuntimeError::NoSandbox { .. } => {
                "CreatePodSandboxError"
            }
            RuntimeError::NoContainer { .. }
            | RuntimeError::ExecTimeout { .. }
            | RuntimeError::Connect { .. }
            | RuntimeError::Shim { .. }
            | RuntimeError::NoAnswer { .. }
            | RuntimeError::Io { .. } => "CreateContainerError",
        }
    }
}

/// The outcome of an operation on a path, or `None` if the path does not exist.
pub(crate) fn if_found<T>(
    operation: &str,
    path: &Path,
    outcome: io::Result<T>,
) -> Result<Option<T>, RuntimeError> {
    xebec_files::if_found(outcome).map_err(|error| RuntimeError::io_at(operation, path, error))
}
