//! The nodes as clients outside the cluster see them: an address each, on which some ports are
//! already taken. The status of Services and Ingresses names only what answers.

use std::net::IpAddr;

use ipnet::IpNet;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::{node, node_address, service};
use xebec_service_routes::HostPortRoute;
use xebec_service_routes::load_balancer::{
    LINK_NETWORKS, TransportPort, claim_order, declared_ports, external_address,
};

use crate::nodes::node_health;
use crate::object_update::ObjectUpdate;
use crate::resources::NODES;
use crate::view::ClusterView;

/// A node with one of its addresses.
pub(crate) struct EdgeNode<'a> {
    pub(crate) name: String,
    pub(crate) address: IpAddr,
    /// What a status says instead: the node's external address of that family, if it has one.
    pub(crate) published: IpAddr,
    pub(crate) ready: bool,
    /// `None` if the node does not say.
    link_networks: Option<Vec<IpNet>>,
    host_ports: Vec<TransportPort>,
    /// The Services that have the address in `externalIPs`.
    external_services: Vec<&'a Object>,
}

impl<'a> EdgeNode<'a> {
    /// All nodes, ordered by address.
    pub(crate) fn list(view: &dyn ClusterView, services: &'a [Object]) -> Vec<Self> {
        let external: Vec<&Object> =
            services.iter().filter(|service| !service::spec::EXTERNAL_IPS.get(service).is_empty()).collect();
        let mut nodes: Vec<Self> =
            view.scan(NODES, None).flat_map(|node| Self::from_node(&node, &external)).collect();
        nodes.sort_by_key(|node| node.address);
        nodes.dedup_by_key(|node| node.address);
        nodes
    }

    fn from_node(node: &Object, services: &[&'a Object]) -> Vec<Self> {
        let internal =
            node::status::ADDRESSES.get(node).filter(|entry| node_address::TYPE.get(entry) == "InternalIP");
        internal
            .take(2)
            .filter_map(|entry| Self::from_address(node, node_address::ADDRESS.get(entry), services))
            .collect()
    }

    fn from_address(node: &Object, text: &str, services: &[&'a Object]) -> Option<Self> {
        let address = text.parse().ok()?;
        let routes = HostPortRoute::for_node(node).into_iter().filter(|route| route.covers(address));
        let external =
            services.iter().filter(|service| service::spec::EXTERNAL_IPS.get(service).contains(text));
        Some(Self {
            name: node.name().to_owned(),
            address,
            published: external_address(node).filter(|it| IpFamily::of(address).has(*it)).unwrap_or(address),
            ready: node_health::is_ready(node),
            link_networks: node
                .annotation(LINK_NETWORKS)
                .map(|text| text.split(' ').flat_map(str::parse).collect()),
            host_ports: routes
                .map(|route| TransportPort { number: route.host.port(), protocol: route.protocol })
                .collect(),
            external_services: external.copied().collect(),
        })
    }

    pub(crate) fn may_announce(&self, address: IpAddr) -> bool {
        self.link_networks.as_ref().is_none_or(|networks| networks.iter().any(|it| it.contains(&address)))
    }

    /// Names what takes precedence over `service` at this port of this node alone.
    pub(crate) fn occupant(&self, port: TransportPort, service: &Object) -> Option<String> {
        if self.host_ports.contains(&port) {
            return Some(format!("the hostPort of a pod on {}", self.name));
        }
        let mut older =
            self.external_services.iter().filter(|other| claim_order(other) < claim_order(service));
        let other = older.find(|other| declared_ports(other).any(|(declared, _)| declared == port))?;
        Some(describe_service(other))
    }
}

/// Whether a node's change may alter its [`EdgeNode`].
pub(crate) fn is_edge_change(view: &dyn ClusterView, node: &Object) -> bool {
    ObjectUpdate::read(view, NODES, node).changes(|node| {
        Vec::from_iter(
            EdgeNode::from_node(node, &[])
                .into_iter()
                .map(|edge| (edge.address, edge.published, edge.ready, edge.link_networks, edge.host_ports)),
        )
    })
}

/// Names a Service in a message.
pub(crate) fn describe_service(service: &Object) -> String {
    format!("Service {}/{}", service.namespace(), service.name())
}

/// An item of `status.loadBalancer.ingress[].ports`.
pub(crate) fn port_status(port: &TransportPort) -> Value {
    json!({"port": port.number, "protocol": port.protocol.name()})
}
