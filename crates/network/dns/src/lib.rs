//! The cluster's DNS server, which runs as the Deployment `kube-dns`.
//!
//! It resolves the cluster's names from a table in memory, which follows the API. It forwards all other names to the
//! host's resolvers. A query for a cluster name takes no lock, no allocation and no task switch.
//!
//! # Invariants
//!
//! - The server keeps answering while every master is down, because running pods depend on it.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod config;
mod failed_lookups;
mod forward;
mod health;
mod metrics;
mod query;
mod resolver;
mod response;
mod server;
mod tcp;
mod tenants;
mod udp;
mod zone_watch;

#[cfg(test)]
mod tests;

pub use config::{ApiAccess, ConfigError, DnsConfig};
#[cfg(feature = "fuzz")]
pub use forward::fuzz::check_dns;
pub use server::{DnsError, run};
