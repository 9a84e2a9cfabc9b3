//! Translates a pod into the runtime's specs: one for its sandbox, and one for each run of a container.

pub(crate) mod container;
mod dns;
pub(crate) mod node_policy;
mod oom;
pub(super) mod resources;
pub(crate) mod sandbox;
mod security_context;
pub(crate) mod selinux;
pub(crate) mod start_error;
