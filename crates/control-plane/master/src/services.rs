//! The gRPC services of a master, one file each.

pub(crate) mod cluster;
mod host;
mod join_tokens;
mod key_rotation;
mod metrics;
mod node_locks;
mod nodes;
mod revocations;
mod sessions;
mod sleep;
pub(crate) mod upgrade;

pub(crate) use cluster::ClusterService;
pub(crate) use host::HostService;
pub(crate) use metrics::MetricsService;
pub(crate) use nodes::NodesService;
pub(crate) use sessions::SessionsService;
pub(crate) use sleep::SleepService;
