//! Decides which load balancer gets a port of the nodes: first come, first served.
//!
//! Neither a new Ingress nor another load balancer takes a port away from a Service that has it.
//! The ingress holds its ports only while it has Ingresses to serve.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use xebec_apimachinery::object::Object;
use xebec_messages::port_conflict::PortConflict;
use xebec_model::built_in_ingress::is_ingress_service;
use xebec_service_routes::Protocol;
use xebec_service_routes::load_balancer::{IN_USE_SINCE, TransportPort, declared_ports, granted_ports};

use crate::network::edge_nodes::{EdgeNode, describe_service};
use crate::network::endpoint_slice::ip_families;

/// What a Service gets.
pub(super) struct PortGrant<'a> {
    pub(super) ports: Vec<TransportPort>,
    /// The nodes on which all of `ports` are free.
    pub(super) nodes: Vec<&'a EdgeNode<'a>>,
    /// The cause and the fix for the first port that the Service does not get.
    pub(super) conflict: Option<String>,
}

/// What has a port on all nodes.
#[derive(Clone, Copy)]
enum PortOwner<'a> {
    Masters,
    Ingress,
    Service(&'a Object),
}

/// The ports that are taken on all nodes.
pub(super) struct PortOwners<'a>(BTreeMap<TransportPort, PortOwner<'a>>);

impl<'a> PortOwners<'a> {
    /// Collects the present owners. Each step overrides those before it.
    pub(super) fn new(services: &'a [Object], masters: &[String]) -> Self {
        let mut owners = BTreeMap::new();
        let ingress = services.iter().find(|service| is_ingress_service(service));
        if let Some(ingress) = ingress.filter(|service| service.annotation(IN_USE_SINCE).is_some()) {
            owners.extend(declared_ports(ingress).map(|(port, _)| (port, PortOwner::Ingress)));
        }
        for service in services {
            owners.extend(granted_ports(service).into_iter().map(|port| (port, PortOwner::Service(service))));
        }
        for service in services {
            let node_ports = declared_ports(service).filter_map(|(_, node_port)| node_port);
            owners.extend(node_ports.map(|port| (port, PortOwner::Service(service))));
        }
        for master in masters.iter().filter_map(|master| master.parse::<SocketAddr>().ok()) {
            owners
                .insert(TransportPort { number: master.port(), protocol: Protocol::Tcp }, PortOwner::Masters);
        }
        Self(owners)
    }

    /// Grants a Service those of its ports that are free. Call this for the oldest Service first.
    pub(super) fn grant(&mut self, service: &'a Object, nodes: &'a [EdgeNode<'a>]) -> PortGrant<'a> {
        let families = ip_families(service);
        let nodes =
            nodes.iter().filter(|node| families.iter().any(|family| family.has(node.address))).collect();
        let mut grant = PortGrant { ports: Vec::new(), nodes, conflict: None };
        for (port, _) in declared_ports(service) {
            if let Some(owner) = self.other_owner(port, service, &grant.nodes) {
                grant.conflict.get_or_insert_with(|| self.conflict_message(port, &owner));
                continue;
            }
            grant.nodes.retain(|node| node.occupant(port, service).is_none());
            grant.ports.push(port);
            self.0.insert(port, PortOwner::Service(service));
        }
        grant
    }

    /// Names what keeps a Service from this port on all of `nodes`.
    fn other_owner(&self, port: TransportPort, service: &Object, nodes: &[&EdgeNode<'_>]) -> Option<String> {
        match self.0.get(&port) {
            Some(PortOwner::Masters) => Some("the masters".to_owned()),
            Some(PortOwner::Ingress) => Some("the ingress".to_owned()),
            Some(PortOwner::Service(owner)) if owner.uid() != service.uid() => Some(describe_service(owner)),
            _ if nodes.iter().any(|node| node.occupant(port, service).is_none()) => None,
            _ => nodes.first()?.occupant(port, service),
        }
    }

    fn conflict_message(&self, port: TransportPort, owner: &str) -> String {
        let is_with_ingress = matches!(self.0.get(&port), Some(PortOwner::Ingress));
        PortConflict { cause: &format!("port {port} belongs to {owner}"), is_with_ingress }.to_string()
    }
}
