//! A master: the replicated store, the API server on top of it, and, on the Raft leader, the
//! controllers and the scheduler.
//!
//! ```text
//! 6443  TLS, client certificate or token   Resources · Cluster · Nodes · Pods, and Kubernetes REST
//! 6444  mTLS, masters only                 Raft · Peer · Sessions
//! ```
//!
//! This crate connects `xebec-raft` to `xebec-apiserver`. It founds or joins a cluster, issues certificates and holds
//! the agents' sessions. While it leads, it runs the *leader's loops*: the controllers, the scheduler, the calls to CSI
//! drivers, the copies of pushed images, the operations on volumes and the orders at an ACME CA.
//!
//! A *read barrier* makes a master catch up with every acknowledged write. A restore from a backup gives the cluster a
//! later *epoch*.
//!
//! # Invariants
//!
//! ## Safety
//!
//! - Only one leader's loops take effect, although a deposed leader may not know yet that it is. Their proposals carry
//!   the leader's term, and the state rejects those of another term.
//! - A cluster is founded or joined only in an unused folder, or in one that an interrupted first start has marked. So
//!   a lost file never leads to a new, empty cluster.
//! - A node's name belongs to its key until the Node is deleted, so no other host can take over its pods and Secrets. A
//!   lock on the name outlives the Node.
//! - A certificate from a CertificateSigningRequest needs an approval and has no reserved group. A server's has no DNS
//!   name, and no address of a current master, a Service or a pod. So none passes as a current master.
//! - A step of a key rotation ends only when every member has recorded that it uses that step's keys. So no master
//!   meets a credential that it does not know yet.
//! - A volume gets one call to its CSI driver at a time, each after a read barrier, so a deposed leader deletes
//!   nothing.
//! - The folder of manifests deletes nothing, and of several masters' files the newest counts. So a lost or stale
//!   folder does no harm.
//! - A node's silence counts only while the leader could have heard it. Otherwise a stalled leader would evict every
//!   pod.
//! - A master that cannot catch up with a majority for 3 s is *cut off*. It answers 503 and keeps no session, watch or
//!   connection, so a node that reaches a working majority loses no pod.
//! - A master stops when one of its members answers for a later epoch. No client's claim stops it, or a single node
//!   could stop the cluster.
//! - An upgrade finishes only while every master and every node runs this release. Until then nothing is stored that
//!   the previous release cannot open, so any host can go back.
//!
//! ## Under load
//!
//! - Heartbeats reach the leader in memory, and only changes are written. So an idle cluster writes nothing.
//! - Agents slow their heartbeats only while no master of another release answers, because a leader of release 0.4.0
//!   then allows only for the fastest pace, and would take them for lost.
//! - Raft and the connections of agents have threads of their own, so requests cause no election and cost no node its
//!   heartbeat.
//! - The leader's loops have threads of their own, so they never delay Raft. Namespaces take turns on them, and a panic
//!   costs only its object.
//! - A slow webhook delays only the plans and pods that it matches.
//! - After a pass that reads many objects and writes few, the next pass for that workload waits in proportion to the
//!   reads, up to 10 s. So one large workload does not occupy the leader.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod admin;
mod agents;
mod bootstrap;
mod cluster_settings;
pub mod config;
pub mod envtest;
mod error;
mod events;
mod further_addresses;
mod ingress_rules;
mod leader;
mod manifests;
mod master;
mod own_threads;
mod pki;
mod ports;
mod services;
mod tokens;
mod volume_host;

pub use admin::key_rotation::{retire_old_ca, rotate_keys};
pub use admin::{AdminCredentials, request_admin_credentials, write_kubeconfig};
pub use bootstrap::is_member;
pub use bootstrap::stopped_master::{DataSource, read_stopped_master, recover};
pub use config::MasterConfig;
pub use error::MasterError;
pub use master::run;
pub use xebec_apiserver::node_key::NODE_KEY;
