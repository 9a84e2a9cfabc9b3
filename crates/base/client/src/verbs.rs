//! The Kubernetes API verbs, as methods of [`crate::Client`]. Each verb chooses its retry policy.

pub(crate) mod read;
mod send;
pub(crate) mod watch;
pub(crate) mod write;
