//! Resolves the arguments of a command to the kinds, objects and pods that it acts on.

pub(crate) mod object_selector;
pub(crate) mod pod_lookup;

pub(crate) use xebec_ctl_core::resource_arg;
