//! A master: the replicated store, the API server on top of it, and, on the Raft leader, the
//! controllers and the scheduler.
//!
//! ```text
//! 6443  TLS, client certificate or token   Resources · Cluster · Nodes · Pods, and Kubernetes REST
//! 6444  mTLS, masters only                 Raft · Peer · Sessions
//! ```

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod admin;
mod agents;
mod backups;
mod bootstrap;
mod cluster_settings;
pub mod config;
pub mod envtest;
mod error;
mod events;
mod further_addresses;
mod ingress_rules;
mod json_record;
mod leader;
mod manifests;
mod master;
mod own_threads;
mod pki;
mod ports;
mod services;
mod tokens;

pub use admin::key_rotation::{retire_old_ca, rotate_keys};
pub use admin::{AdminCredentials, request_admin_credentials, write_kubeconfig};
pub use bootstrap::is_member;
pub use bootstrap::stopped_master::{DataSource, read_stopped_master, recover};
pub use config::MasterConfig;
pub use error::MasterError;
pub use master::run;
pub use xebec_apiserver::node_key::NODE_KEY;
