//! The node agent. It keeps one session with any master, and runs the pods that the API binds to this node.
//! A node that no master accepts joins again with the token in its file, unless it has seen that token's CA
//! retired.
//!
//! ```text
//!   API ─► pod supervisor (list + watch) ─► worker per pod ─► state machine (pure) ─► Runtime
//!                                              ▲        └─► status ─► API
//!                             runtime events, probes, timers
//! ```
//!
//! `run.rs` only wires the parts, and each part holds just the handles that it uses.
//!
//! # Layers
//!
//! A module imports only from the rows below its own. `cargo xtask verify` fails on a cycle between modules.
//!
//! ```text
//!   hollow
//!   run
//!   session  drain  kubelet_port  pod_removal
//!   eviction  replication  volume_backups  traffic
//!   volume_folders  metrics  fencing
//!   pod  runtime
//!   node  network_policy
//!   join  device_plugins
//!   config  devices
//!   logs
//!   data_dir
//!   plugins  events  registries
//!   clock  cluster_caches  container_run  error  host_mounts  replicated_devices  static_uid
//! ```
//!
//! # Invariants
//!
//! For pods:
//!
//! - A pod never runs with less isolation than it asks for. It waits instead, and says why.
//! - A new pod runs no process before the rules of its NetworkPolicies are in the kernel, where they outlive
//!   the agent.
//! - A container starts only once its size is granted, its exclusive CPUs are on record, and its pod's
//!   devices are prepared. So a restarted agent never gives them away twice.
//! - A container restarts without a master, and a drain needs none, because both happen during outages.
//!   Nothing starts during a drain.
//! - An upgrade restarts the system pods in place, and a deleted proxy runs until it has a successor. The API
//!   may refuse any new pod.
//! - A deleted pod ends even if its worker panics. Otherwise it would run on, unknown to the API.
//! - A pod that the API does not know is removed only after a complete list, because a partial one proves
//!   nothing.
//!
//! For data:
//!
//! - Removing a pod's volumes never descends into a mount, and a failed unmount deletes nothing. The mount
//!   may hold a claim's data.
//! - A pod's log folder moves to the path that log shippers expect, and a link takes its place in the same
//!   atomic step, so a running shim loses no line.
//! - A `local-path` folder is removed only after its volume was released with the policy `Delete` or has
//!   moved, or by a user's purge, and only below the node's own root. A kept folder loses its record before
//!   its first file, so a half-removed one never comes back.
//! - A local disk is formatted only while its volume says so, and no pod gets it during that time. So a lost
//!   image is never replaced by an empty one.
//! - The leader reaches only the controller service of drivers that are registered on the node, not any other
//!   socket there.
//! - A node that has announced self-fencing feeds its watchdog only while it has a lease or runs no pod of a
//!   StatefulSet. The leader relies on that when it starts those pods elsewhere.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod clock;
mod cluster_caches;
mod config;
mod container_run;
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
mod static_uid;
mod traffic;
mod volume_backups;
mod volume_folders;

pub use cluster_caches::cluster_selections;
pub use config::cpu_manager_policy::CpuManagerPolicy;
pub use config::eviction_thresholds::EvictionConfig;
pub use config::fencing::FencingConfig;
pub use config::kubelet::{CertificateFiles, KubeletConfig};
pub use config::network::{NetworkConfig, PodRouting};
pub use config::system_reserved::SystemReserved;
pub use config::{AgentConfig, DEFAULT_POD_PIDS_LIMIT};
pub use drain::socket::{DrainCommand, request_drain};
pub use error::AgentError;
pub use hollow::HollowNode;
pub use join::membership::{NodeMembership, check_membership};
pub use join::{has_certificate, needs_token, trusts_token};
pub use logs::rotation_config::ContainerLogsConfig;
pub use network_policy::table::install_policy_table;
pub use pod::static_pods::StaticPodValidator;
pub use pod_removal::remove_pods;
pub use registries::load_registries;
pub use replication::host_support::find as find_replication_support;
pub use run::run;

#[cfg(test)]
mod tests;
