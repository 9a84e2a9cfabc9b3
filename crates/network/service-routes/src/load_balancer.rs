//! What the leader and the proxies agree on about Services that answer on the nodes' addresses.
//!
//! The leader grants ports to Services of type LoadBalancer and records them in the status. The
//! proxies serve these, and give the ingress those of its ports that remain.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::built_in_ingress::is_ingress_service;
use xebec_model::service::spec;
use xebec_model::service::status::load_balancer;
use xebec_model::well_known::SERVICE_PROXY_NAME;
use xebec_model::{
    ServicePort, ServiceType, TrafficPolicy, condition, load_balancer_ingress, node, node_address, object,
    port_status, service_port,
};

use crate::endpoints::{Protocol, port_number};

/// The condition of a Service whose addresses the leader wrote. Its message names them.
pub const SERVED_BY_NODES: &str = "xebec.io/ServedByNodes";
/// The condition of a Service whose addresses are of the pool, so that nodes announce them.
pub const ADDRESS_FROM_POOL: &str = "xebec.io/AddressFromPool";
/// The annotation of the ingress's Service with the time since which it has had Ingresses to serve.
pub const IN_USE_SINCE: &str = "ingress.xebec.io/in-use-since";
/// The annotation of a Node with the networks in which it can announce an address, separated by blanks.
pub const LINK_NETWORKS: &str = "xebec.io/link-networks";

/// A port number with its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TransportPort {
    /// The number.
    pub number: u16,
    /// The protocol.
    pub protocol: Protocol,
}

impl TransportPort {
    fn new(number: i64, protocol: &str) -> Option<Self> {
        Some(Self { number: port_number(number)?, protocol: Protocol::from_name(protocol)? })
    }

    /// A port of a Service. `None` if its number is invalid or its protocol is not supported.
    #[must_use]
    pub fn declared(port: &ServicePort) -> Option<Self> {
        Self::new(service_port::PORT.get(port), service_port::PROTOCOL.text(port))
    }
}

impl fmt::Display for TransportPort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.number, self.protocol.name())
    }
}

/// The TCP and UDP ports of a Service, each with its node port.
pub fn declared_ports(service: &Object) -> impl Iterator<Item = (TransportPort, Option<TransportPort>)> {
    spec::PORTS.get(service).filter_map(|port| {
        let declared = TransportPort::declared(port)?;
        let node_port = port_number(service_port::NODE_PORT.get(port));
        Some((declared, node_port.map(|number| TransportPort { number, ..declared })))
    })
}

/// Whether the load balancer of a Service must know which nodes have its pods.
#[must_use]
pub fn needs_health_check(service: &Object) -> bool {
    spec::TYPE.is(service, ServiceType::LoadBalancer)
        && spec::EXTERNAL_TRAFFIC_POLICY.is(service, TrafficPolicy::Local)
}

/// The node port on which the nodes tell it.
#[must_use]
pub fn health_check_port(service: &Object) -> Option<u16> {
    if !needs_health_check(service) {
        return None;
    }
    port_number(spec::HEALTH_CHECK_NODE_PORT.get(service))
}

/// Whether a Service asks for a load balancer, and no other controller provides it.
#[must_use]
pub fn wants_node_addresses(service: &Object) -> bool {
    wants_built_in_balancer(service) && !has_foreign_addresses(service)
}

/// Its addresses answer only through the built-in proxy.
fn wants_built_in_balancer(service: &Object) -> bool {
    spec::TYPE.is(service, ServiceType::LoadBalancer)
        && spec::LOAD_BALANCER_CLASS.get(service).is_empty()
        && !object::metadata::LABELS.get(service).contains_key(SERVICE_PROXY_NAME)
}

/// The addresses that a load balancer has from the pool.
#[must_use]
pub fn pool_addresses(service: &Object) -> Vec<IpAddr> {
    if !condition::is_true(service, ADDRESS_FROM_POOL) || !wants_built_in_balancer(service) {
        return Vec::new();
    }
    load_balancer::INGRESS
        .get(service)
        .filter_map(|entry| load_balancer_ingress::IP.get(entry).parse().ok())
        .collect()
}

/// Whether the status has an address that the leader did not write as one of a node.
#[must_use]
pub fn has_foreign_addresses(service: &Object) -> bool {
    let message = condition::MESSAGE.get(condition::get(service, SERVED_BY_NODES));
    let written: BTreeSet<&str> = message.split([' ', ',']).filter(|word| !word.is_empty()).collect();
    load_balancer::INGRESS.get(service).any(|entry| !written.contains(load_balancer_ingress::IP.get(entry)))
}

/// The ports that the leader granted to a Service, and that the Service still declares.
#[must_use]
pub fn granted_ports(service: &Object) -> BTreeSet<TransportPort> {
    if !wants_node_addresses(service) {
        return BTreeSet::new();
    }
    let entry = load_balancer::INGRESS.get(service).next();
    let ports = entry.into_iter().flat_map(|entry| load_balancer_ingress::PORTS.get(entry));
    let recorded: BTreeSet<_> = ports
        .filter_map(|port| TransportPort::new(port_status::PORT.get(port), port_status::PROTOCOL.text(port)))
        .collect();
    declared_ports(service).map(|(port, _)| port).filter(|port| recorded.contains(port)).collect()
}

/// Orders Services by age, and those of the same second by name, so that all nodes agree. The age
/// of the ingress counts from [`IN_USE_SINCE`]; an unused ingress comes last.
#[must_use]
pub fn claim_order(service: &Object) -> impl Ord {
    let since = match is_ingress_service(service) {
        true => service.annotation(IN_USE_SINCE),
        false => Some(object::metadata::CREATION_TIMESTAMP.text(service)),
    };
    (since.is_none(), since, service.namespace(), service.name())
}

/// The address at which other networks reach a node that is behind one-to-one NAT.
#[must_use]
pub fn external_address(node: &Object) -> Option<IpAddr> {
    let entry =
        node::status::ADDRESSES.get(node).find(|entry| node_address::TYPE.get(entry) == "ExternalIP")?;
    node_address::ADDRESS.get(entry).parse().ok()
}
