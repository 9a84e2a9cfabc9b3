//! The Kubernetes API verbs, as methods of [`crate::Client`]. Each verb chooses its retry policy.

pub(crate) mod read;
pub(crate) mod watch;
pub(crate) mod write;
