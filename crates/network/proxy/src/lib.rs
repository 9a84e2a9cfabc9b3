//! The userspace Service proxy, which runs on every node as a pod in the host's network.
//!
//! One constant nftables table redirects packets for ClusterIPs, external addresses and node ports
//! to the proxy's transparent sockets. Connections and datagrams keep their original destination,
//! by which the proxy finds their endpoints. It relays TCP with `splice(2)` on one thread for each
//! processor, and UDP on one thread.
//!
//! # Invariants
//!
//! - A change to a Service writes only the changed elements of the kernel's sets and the routes in memory, never the
//!   rules. So it breaks no open connection, and other Services are not disturbed.
//! - The state of a connection lives outside the future that serves it, so a successor, the next proxy on the node, can
//!   take it over at any moment.
//! - The listeners always accept, and a client beyond its tenant's share is reset. In their queue, it would block all
//!   other tenants.
//! - Each IP family has its own engine and table, so a cluster with one family runs only one.
//! - The proxy knows no policies. The agent's table judges its connections by the client's address, and the proxy asks
//!   that table before it hides a client behind the node's. So the two cannot disagree.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod affinity;
mod config;
mod connection;
mod connection_counts;
mod engine;
mod forward;
mod handover;
mod handshake;
mod health_check;
mod host_networks;
mod master_list;
mod metrics;
mod nft;
mod pipe_pool;
mod raw_packets;
mod relay;
mod route_source;
mod routes;
mod service_watch;
mod sleep;
mod tenants;
mod time_wait_reuse;
mod transparent_socket;
mod udp;
mod workers;

pub use config::{ConfigError, ProxyConfig, service_cidr};
pub use engine::{EngineError, clean_up};
pub use service_watch::{ProxyError, run};
pub use xebec_netlink::NetlinkError;
