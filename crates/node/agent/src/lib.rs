//! The node agent. It keeps one session with any master, and runs the pods that the API binds to this node.
//!
//! ```text
//!   API ─► pod supervisor (list + watch) ─► worker per pod ─► state machine (pure) ─► Runtime
//!                                              ▲        └─► status ─► API
//!                             runtime events, probes, timers
//! ```
//!
//! `run.rs` creates the parts and gives each one the client, clock and paths that it needs. Dependencies
//! point one way: `session`, `drain`, `eviction`, `fencing`, `replication` and `volume_folders` use `pod`, and `pod` uses
//! `node`, `plugins`, `replicated_devices` and `events`.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod clock;
mod cluster_caches;
mod config;
mod data_dir;
mod device_plugins;
mod devices;
mod drain;
mod error;
mod events;
mod eviction;
mod fencing;
mod hollow;
mod host_mounts;
mod join;
mod kubelet_port;
mod logs;
mod metrics;
mod network_policy;
mod node;
mod plugins;
mod pod;
mod pod_removal;
mod registries;
mod replicated_devices;
mod replication;
mod run;
mod runtime;
mod session;
mod traffic;
mod volume_backups;
mod volume_folders;

pub use cluster_caches::cluster_selections;
pub use config::{AgentConfig, DEFAULT_POD_PIDS_LIMIT};
pub use drain::socket::{DrainCommand, request_drain};
pub use error::AgentError;
pub use fencing::fencing_config::FencingConfig;
pub use hollow::HollowNode;
pub use join::membership::{NodeMembership, check_membership};
pub use join::{has_certificate, needs_token, trusts_token};
pub use kubelet_port::port_config::{CertificateFiles, KubeletConfig};
pub use logs::rotation_config::ContainerLogsConfig;
pub use network_policy::table::install_policy_table;
pub use node::cpu_topology::CpuManagerPolicy;
pub use node::eviction_thresholds::EvictionConfig;
pub use node::network_config::{NetworkConfig, PodRouting};
pub use node::system_reserved::SystemReserved;
pub use pod_removal::remove_pods;
pub use registries::load_registries;
pub use run::run;

#[cfg(test)]
mod tests;
pub use replication::host_support::find as find_replication_support;
