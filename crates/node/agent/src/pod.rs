//! The pods of this node. The [`supervisor`] watches the pods that are bound here and starts a [`worker`] for
//! each. The worker asks the state [`machine`] for steps, executes them, and reports the [`status`].

mod admission;
pub(crate) mod api_status;
pub(crate) mod counters;
pub(crate) mod cpu_pinning;
pub(crate) mod dns_upstreams;
mod ephemeral;
pub(crate) mod images;
pub(crate) mod machine;
pub(crate) mod model;
pub(crate) mod priority;
pub(crate) mod probe;
pub(crate) mod references;
pub(crate) mod resize;
pub(crate) mod runtime_spec;
pub(crate) mod static_pods;
mod status;
pub(crate) mod supervisor;
mod termination_message;
pub(crate) mod volumes;
pub(crate) mod worker;
