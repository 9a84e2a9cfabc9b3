//! Converts failures of a shim to runtime errors.

use crate::RuntimeError;
use crate::shim::protocol::ShimFailure;

impl ShimFailure {
    /// Converts a failure. [`RuntimeError::with_container`] adds the container id.
    pub(super) fn into_error(self, pod_uid: &str) -> RuntimeError {
        match self {
            ShimFailure::NoContainer => {
                RuntimeError::NoContainer { pod_uid: pod_uid.to_owned(), id: String::new() }
            }
            ShimFailure::Exists => RuntimeError::Exists { what: String::new() },
            ShimFailure::Invalid(message) => RuntimeError::Invalid(message),
            ShimFailure::Start { command, message, exit_code } => {
                RuntimeError::Start { command, message, exit_code }
            }
            ShimFailure::Other(message) => RuntimeError::Shim { pod_uid: pod_uid.to_owned(), message },
        }
    }
}

impl RuntimeError {
    /// Adds the container id to an error.
    pub(super) fn with_container(self, container: &str) -> RuntimeError {
        match self {
            RuntimeError::NoContainer { pod_uid, .. } => {
                RuntimeError::NoContainer { pod_uid, id: container.to_owned() }
            }
            RuntimeError::Exists { .. } => RuntimeError::Exists { what: format!("container {container:?}") },
            other => other,
        }
    }
}
