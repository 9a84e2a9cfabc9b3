//! The API client of `ctl`, the agents and the system pods.
//!
//! A [`Client`] treats several masters as one. It sends all requests to one master; when that stops
//! answering, it tries the next, with back-off, until an overall deadline.
//!
//! A [`Cache`] keeps a collection in memory by list and watch. A [`CacheGroup`] tells when to
//! rebuild a table that is derived from several caches. The caches of a system pod save copies in its
//! shared memory, so that it can restart while no master answers.
//!
//! # Invariants
//!
//! - It repeats a write that may have happened only if doing it twice is safe: the write must name the
//!   version or the object that it is for.
//! - Concurrent requests share one connection to a master and one attempt to open it, so a returning master
//!   is not flooded.
//! - It moves to another master within 3 s after the loss of one, which is before its own node would count as
//!   lost. A master that is only slow gets more time after each lost connection.
//! - It never goes back to a cluster that a restore has replaced. Each request carries the newest *epoch* that
//!   it has seen, and a master of an earlier one refuses it.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod cache;
mod client;
mod credentials;
mod failover;
#[cfg(any(test, feature = "fake"))]
pub mod fake;
pub mod kubeconfig;
mod server;
mod target;
mod verbs;

#[cfg(test)]
mod tests;

pub use cache::{Cache, CacheGroup, CacheSelection, Change, ListState};
pub use client::{Client, ClientSettings};
pub use credentials::bearer::BearerInterceptor;
pub use credentials::in_cluster::{InClusterConfig, InClusterError};
pub use credentials::{Credentials, Identity, TlsError, Trust};
pub use failover::known_epoch::EpochChannel;
pub use failover::master_pool::Channel;
pub use failover::request_failure::call_error;
pub use kubeconfig::Kubeconfig;
pub use server::{Server, ServerError};
pub use verbs::read::{ListParams, ObjectList};
pub use verbs::watch::{Event, WatchParams, WatchStream};
pub use verbs::write::{DeleteParams, Patch, Propagation};
pub use xebec_apimachinery::error::{ApiError, Reason};
pub use xebec_model::ResourceName;
