//! Containers of every type: init, main and ephemeral.

pub use crate::generated::container::*;
use crate::{Container, RestartPolicy};

/// Whether an init container is a sidecar: it keeps running beside the main containers.
#[must_use]
pub fn is_sidecar(container: &Container) -> bool {
    RESTART_POLICY.is(container, RestartPolicy::Always)
}
