//! The checks that a pod must pass before this node creates its sandbox.

pub(crate) mod app_armor;
pub(crate) mod field_types;
pub(crate) mod host_ports;
pub(crate) mod isolation;
pub(crate) mod node_pressure;
pub(crate) mod runtime_class;
pub(crate) mod spec_size;
pub(crate) mod sysctls;
