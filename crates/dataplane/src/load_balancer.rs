//! What the leader and the proxies agree on about Services that answer on the nodes' addresses.
//!
//! The leader grants ports to Services of type LoadBalancer and records them in the status. The
//! proxies serve these, and give the ingress those of its ports that remain.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;
use xebec_api::object::Object;
use xebec_model::untyped::pod::condition;

use crate::endpoints::{Protocol, parse_protocol};
use crate::ingress::is_ingress_service;
use crate::json_fields::{list, number, text};

/// The condition of a Service whose addresses the leader wrote. Its message names them.
pub const SERVED_BY_NODES: &str = "xebec.io/ServedByNodes";
/// The annotation of the ingress's Service with the time since which it has had Ingresses to serve.
pub const IN_USE_SINCE: &str = "ingress.xebec.io/in-use-since";

/// A port number with its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransportPort {
    /// The number.
    pub number: u16,
    /// The protocol.
    pub protocol: Protocol,
}

impl TransportPort {
    pub(crate) fn from_field(port: &Value, field: &str) -> Option<Self> {
        Some(Self { number: number(port, field)?, protocol: parse_protocol(port)? })
    }
}

impl fmt::Display for TransportPort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.number, self.protocol.name())
    }
}

/// The TCP and UDP ports of a Service, each with its node port.
pub fn declared_ports(service: &Object) -> impl Iterator<Item = (TransportPort, Option<TransportPort>)> {
    list(service, &["spec", "ports"]).filter_map(|port| {
        Some((TransportPort::from_field(port, "port")?, TransportPort::from_field(port, "nodePort")))
    })
}

/// Whether a Service asks for a load balancer, and no other controller provides it.
#[must_use]
pub fn wants_node_addresses(service: &Object) -> bool {
    service.text(&["spec", "type"]) == "LoadBalancer"
        && service.text(&["spec", "loadBalancerClass"]).is_empty()
        && !has_foreign_addresses(service)
}

/// Whether the status has an address that the leader did not write.
#[must_use]
pub fn has_foreign_addresses(service: &Object) -> bool {
    let message = condition(service, SERVED_BY_NODES).map_or("", |entry| text(entry, "message"));
    let written: BTreeSet<&str> = message.split([' ', ',']).filter(|word| !word.is_empty()).collect();
    status_entries(service).any(|entry| !written.contains(text(entry, "ip")))
}

/// The ports that the leader granted to a Service, and that the Service still declares.
#[must_use]
pub fn granted_ports(service: &Object) -> BTreeSet<TransportPort> {
    let entry = status_entries(service).next().filter(|_| wants_node_addresses(service));
    let ports = entry.and_then(|entry| entry.get("ports")?.as_array()).into_iter().flatten();
    let recorded: BTreeSet<_> = ports.filter_map(|port| TransportPort::from_field(port, "port")).collect();
    declared_ports(service).map(|(port, _)| port).filter(|port| recorded.contains(port)).collect()
}

/// Orders Services by age, and those of the same second by name, so that all nodes agree. The age
/// of the ingress counts from [`IN_USE_SINCE`]; an unused ingress comes last.
#[must_use]
pub fn claim_order(service: &Object) -> impl Ord {
    let since = match is_ingress_service(service) {
        true => service.annotation(IN_USE_SINCE),
        false => Some(service.text(&["metadata", "creationTimestamp"])),
    };
    (since.is_none(), since, service.namespace(), service.name())
}

fn status_entries(service: &Object) -> impl Iterator<Item = &Value> {
    list(service, &["status", "loadBalancer", "ingress"])
}
