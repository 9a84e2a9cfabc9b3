//! Errors of an image pull, typed by what the user has to fix. They never contain credentials.

use std::fmt;

pub use xebec_messages::image_pull::PullErrorKind;

use crate::RuntimeError;

const MAX_MESSAGE_CHARS: usize = 2000;

/// A failed pull. The caller adds the image's name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind}: {message}")]
pub struct PullError {
    /// The cause.
    pub kind: PullErrorKind,
    /// The details.
    pub message: String,
}

impl PullError {
    /// Creates an error. A long message is cut, since a registry chooses parts of it.
    pub fn new(kind: PullErrorKind, message: impl Into<String>) -> PullError {
        PullError { kind, message: format!("{:.MAX_MESSAGE_CHARS$}", message.into()) }
    }

    pub(super) fn corrupt(part: impl fmt::Display, cause: impl fmt::Display) -> PullError {
        // The cause may quote the content, which can have any length.
        PullError::new(PullErrorKind::Corrupt, format!("{part}: {:.400}", cause.to_string()))
    }
}

impl From<RuntimeError> for PullError {
    fn from(store_error: RuntimeError) -> PullError {
        PullError::new(PullErrorKind::Disk, store_error.to_string())
    }
}
