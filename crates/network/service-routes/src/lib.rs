//! Compiles Services and EndpointSlices into the routes of the proxy and the records of DNS.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - The same objects give the same table, so all nodes agree without talking to each other. That also holds for a
//!   table that was updated change by change, which property tests compare with one that is compiled whole.
//! - One namespace adds a bounded number of routes, because every node holds them all.
//! - Controllers and `why` call the same functions as the proxy and DNS, so they report what is really served.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod address_claims;
pub mod dns;
pub mod endpoints;
mod host_port_routes;
pub mod host_resolver;
pub mod ipv6_edge;
pub mod load_balancer;
mod peer_ports;
mod pod_addresses;
mod port_name;
mod proxy_node;
pub mod route_budget;
mod route_table;
mod seen_objects;
mod service_catalog;
mod service_pods;
mod source_ranges;
pub mod trimming;
pub mod waking;

pub use endpoints::{Endpoint, Protocol};
pub use host_port_routes::{HOST_PORTS, HostPortRoute};
pub use peer_ports::{HOST_SOCKETS, PeerPorts};
pub use pod_addresses::{NamespacesByAddress, PodAddresses};
pub use port_name::ServicePortName;
pub use proxy_node::{NodeNetwork, ProxyNode};
pub use route_table::{HealthReport, RouteCompiler, ServicePort, build_route_table};
pub use seen_objects::{ListChanges, SeenObjects};
pub use service_catalog::{CatalogChanges, CatalogEntry, ServiceCatalog};
pub use service_pods::ZONE_LABEL;
