//! Where the ingress answers: on every ready node at the ports of its Service, or at their node
//! ports where something else has those. If it has addresses of the pool, only these are named.

use std::collections::BTreeMap;
use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::built_in_ingress::{is_disabled, is_ingress_service};
use xebec_service_routes::load_balancer::{TransportPort, declared_ports, granted_ports, pool_addresses};

use crate::network::edge_nodes::{EdgeNode, describe_service, port_status};
use crate::view::ClusterView;

/// The addresses and ports of the ingress.
#[derive(Default)]
pub(crate) struct EntryPoints {
    entries: Vec<Value>,
    pub(super) is_disabled: bool,
    pub(crate) addresses: Vec<IpAddr>,
    /// The cause and the fix for each port that is taken on some node.
    pub(crate) conflicts: BTreeMap<TransportPort, String>,
}

impl EntryPoints {
    pub(crate) fn new(view: &dyn ClusterView, services: &[Object]) -> Self {
        let ingress = services.iter().find(|service| is_ingress_service(service));
        if ingress.is_some_and(is_disabled) {
            return Self { is_disabled: true, ..Self::default() };
        }
        if let Some(ingress) = ingress.filter(|service| !pool_addresses(service).is_empty()) {
            let addresses = pool_addresses(ingress);
            let ports = Vec::from_iter(declared_ports(ingress).map(|(port, _)| port_status(&port)));
            let entries = addresses.iter().map(|address| json!({"ip": address, "ports": ports})).collect();
            return Self { entries, addresses, ..Self::default() };
        }
        let grants = |service| granted_ports(service).into_iter().map(move |port| (port, service));
        let granted = services.iter().flat_map(grants).collect();
        let mut points = Self::default();
        for node in EdgeNode::list(view, services).iter().filter(|node| node.ready) {
            let entry = match ingress {
                Some(ingress) => {
                    json!({"ip": node.published, "ports": points.find_ports(node, ingress, &granted)})
                }
                None => json!({"ip": node.published}),
            };
            points.entries.push(entry);
            points.addresses.push(node.published);
        }
        points
    }

    /// The value of `status.loadBalancer`.
    pub(crate) fn status(&self) -> Value {
        if self.entries.is_empty() { json!({}) } else { json!({"ingress": self.entries}) }
    }

    fn find_ports(
        &mut self,
        node: &EdgeNode<'_>,
        ingress: &Object,
        granted: &BTreeMap<TransportPort, &Object>,
    ) -> Vec<Value> {
        let answering_port = |(port, node_port): (TransportPort, Option<TransportPort>)| {
            let owner = granted.get(&port).copied().map(describe_service);
            let Some(owner) = owner.or_else(|| node.occupant(port, ingress)) else { return Some(port) };
            let fallback = node_port?.number;
            self.conflicts.entry(port).or_insert_with(|| {
                format!("port {port} belongs to {owner}: free it, or reach the ingress at port {fallback}")
            });
            node_port
        };
        declared_ports(ingress).filter_map(answering_port).map(|port| port_status(&port)).collect()
    }
}
