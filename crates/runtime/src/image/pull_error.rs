//! Errors of an image pull, typed by what the user has to fix. They never contain credentials.

use std::fmt;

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

/// The cause of a failed pull. `xctl why` recognizes these texts in events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PullErrorKind {
    /// The name is malformed.
    #[error("invalid name")]
    InvalidName,
    /// The registry has no such repository, tag or blob.
    #[error("not found")]
    NotFound,
    /// Credentials are missing or wrong. Many registries also hide unknown repositories this way.
    #[error("access denied")]
    Credentials,
    /// TLS failed, or its files cannot be read.
    #[error("certificate error")]
    Certificate,
    /// The registry is unreachable or failing.
    #[error("network error")]
    Network,
    /// The registry keeps answering 429.
    #[error("rate limited")]
    RateLimit,
    /// The image is for other platforms.
    #[error("unsupported platform")]
    Platform,
    /// Content is malformed or does not match its digest.
    #[error("corrupt image")]
    Corrupt,
    /// The store cannot be written.
    #[error("disk error")]
    Disk,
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
