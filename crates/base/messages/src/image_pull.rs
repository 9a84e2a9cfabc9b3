//! The messages of a container that waits for its image.

use super::after;

/// What the message for [`ImageProblem::NotOnNode`] says of the image.
pub const NOT_ON_NODE: &str = "is not on this node";
/// What the message for [`ImageProblem::Withheld`] says of the image.
pub const WITHHELD: &str = "was not pulled for this namespace";
const PULL_ERROR: &str = "ErrImagePull: ";

/// The cause of a failed pull. The message starts with its text and a colon.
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

impl PullErrorKind {
    const ALL: [Self; 9] = [
        Self::InvalidName,
        Self::NotFound,
        Self::Credentials,
        Self::Certificate,
        Self::Network,
        Self::RateLimit,
        Self::Platform,
        Self::Corrupt,
        Self::Disk,
    ];
}

/// Why a container has no image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImageProblem {
    /// A pull has failed.
    PullFailed(PullErrorKind),
    /// The node lacks the image, and does not pull it.
    NotOnNode,
    /// The node has it only for other namespaces, and may not pull it.
    Withheld,
    /// Anything else, such as an image that cannot be read.
    Other,
}

impl ImageProblem {
    /// Reads the result of [`cause`].
    #[must_use]
    pub fn parse(cause: &str) -> Self {
        match PullErrorKind::ALL.into_iter().find(|kind| cause.starts_with(&format!("{kind}: "))) {
            Some(kind) => Self::PullFailed(kind),
            None if cause.contains(NOT_ON_NODE) => Self::NotOnNode,
            None if cause.contains(WITHHELD) => Self::Withheld,
            None => Self::Other,
        }
    }
}

/// The message of `ImagePullBackOff`.
#[must_use]
pub fn back_off(image: &str, cause: &str) -> String {
    format!("Back-off pulling image {image:?}: {PULL_ERROR}{cause}")
}

/// A message without what [`back_off`] adds.
#[must_use]
pub fn cause(message: &str) -> &str {
    after(message, PULL_ERROR).unwrap_or(message)
}

/// The message of an event `Pulling`.
#[must_use]
pub fn pulling(image: &str) -> String {
    format!("Pulling image {image:?}")
}

/// Begins the message of an event `Pulled` after a download.
#[must_use]
pub fn pulled(image: &str) -> String {
    format!("Successfully pulled image {image:?}")
}

/// Reads the image from [`pulling`] or [`pulled`].
#[must_use]
pub fn image_of_event(message: &str) -> Option<&str> {
    message.split('"').nth(1)
}
