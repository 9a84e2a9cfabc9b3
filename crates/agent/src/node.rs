//! This node: its resources, its pressure, its pod network, and the Node object that reports them.

mod capacity;
pub(crate) mod eviction_signal;
pub(crate) mod eviction_thresholds;
pub(crate) mod host_resources;
pub(crate) mod pressure;
pub(crate) mod reporter;
