//! Pods on this node. [`source`] follows the pods that are bound here and starts a [`worker`] for each. The
//! worker asks the state machine ([`machine`]) for steps, executes them, and reports the [`status`].

pub(crate) mod containers;
mod dns;
mod endpoint_drain;
mod execute;
mod hooks;
mod isolation;
mod last_reported_status;
pub(crate) mod machine;
mod observe;
mod oom;
mod resources;
pub(crate) mod runtime_class;
pub(crate) mod sandboxes;
mod security_context;
pub(crate) mod source;
pub(crate) mod status;
mod status_reporter;
mod sysctls;
mod termination_message;
#[cfg(test)]
mod tests;
pub(crate) mod worker;
