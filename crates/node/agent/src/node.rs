//! This node: its resources, its pressure, its pod network, and the Node object that reports them.

pub(crate) mod addresses;
pub(crate) mod capacity;
pub(crate) mod cpu_topology;
pub(crate) mod disk_room;
pub(crate) mod dns;
pub(crate) mod drain_order;
pub(crate) mod host_resources;
pub(crate) mod host_usage;
pub(crate) mod huge_pages;
pub(crate) mod kernel;
pub(crate) mod meminfo;
pub(crate) mod network;
pub(crate) mod network_check;
pub(crate) mod pressure;
pub(crate) mod reporter;
pub(crate) mod required_lists;
mod reservation;
pub(crate) mod restart_notice;
pub(crate) mod start_permit;
pub(crate) mod system_pods;
pub(crate) mod wireguard_identity;
mod wireguard_plan;

/// The handler that runs every pod on this node.
pub(crate) const RUNTIME_HANDLER: &str = "runc";
