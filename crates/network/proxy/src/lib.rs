//! The userspace Service proxy, which runs on every node as a pod in the host's network.
//!
//! One constant nftables table redirects packets for ClusterIPs, external addresses and node ports
//! to the proxy's transparent sockets. Connections and datagrams keep their original destination,
//! by which the proxy finds their endpoints. It relays TCP with `splice(2)` on one thread for each
//! processor, and UDP on one thread.
//!
//! A change to a Service changes set elements and the routes in memory, never the rules. It breaks
//! no open connection.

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
