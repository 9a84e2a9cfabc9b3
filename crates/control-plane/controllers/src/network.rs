//! The controllers of Services, endpoints, addresses and Ingresses, and of the system pods that serve them.

pub(crate) mod edge_nodes;
pub(crate) mod endpoint_slice;
pub(crate) mod endpoints;
pub(crate) mod gateway;
pub(crate) mod host_ports;
pub(crate) mod ingress;
pub(crate) mod ip_address;
pub(crate) mod load_balancer;
pub(crate) mod namespace_isolation;
pub(crate) mod node_ipam;
pub(crate) mod route_budget;
pub(crate) mod service_cidr;
pub(crate) mod system_components;
