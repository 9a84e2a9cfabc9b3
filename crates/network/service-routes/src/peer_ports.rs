//! The ports of other nodes that a proxy serves to its own pods.
//!
//! A pod's packets to another node's address are masqueraded, so policies would take the pod for its node. Its own proxy
//! therefore serves that node's host ports, load balancers and `externalIPs`. But a socket of that host comes before any
//! Service, or a tenant could take over the calls to its port 22. So a node is a *peer* only while it publishes its sockets.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::{node, node_address};

use crate::endpoints::Protocol;
use crate::host_port_routes::HostPortRoute;
use crate::load_balancer::TransportPort;

/// The annotation of a Node with the ports of the host's own sockets, such as `22/TCP 123/UDP`.
pub const HOST_SOCKETS: &str = "xebec.io/host-sockets";
/// Where Linux begins to pick ports for clients.
const FIRST_EPHEMERAL_PORT: u16 = 32768;

/// What is open at one address of a peer, apart from Services.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerPorts {
    /// The ports that belong to the host's own programs.
    pub host_sockets: BTreeSet<TransportPort>,
    pub(crate) host_ports: Vec<HostPortRoute>,
}

impl PeerPorts {
    /// By the node's internal addresses. Empty if it publishes no sockets.
    pub(crate) fn for_node(node: &Object) -> BTreeMap<IpAddr, Self> {
        let Some(text) = node.annotation(HOST_SOCKETS) else { return BTreeMap::new() };
        let at = |address: IpAddr| Self {
            host_sockets: text.split(' ').filter_map(parse_port).collect(),
            host_ports: HostPortRoute::for_node(node).into_iter().filter(|it| it.covers(address)).collect(),
        };
        let internal =
            node::status::ADDRESSES.get(node).filter(|it| node_address::TYPE.get(it) == "InternalIP");
        let addresses =
            internal.take(2).filter_map(|it| node_address::ADDRESS.get(it).parse::<IpAddr>().ok());
        addresses.map(|address| (address, at(address))).collect()
    }

    /// Whether a proxy can serve this port for a peer. A datagram to an ephemeral port may be a reply to that host.
    #[must_use]
    pub fn can_include(port: TransportPort) -> bool {
        port.protocol == Protocol::Tcp || port.number < FIRST_EPHEMERAL_PORT
    }
}

fn parse_port(text: &str) -> Option<TransportPort> {
    let (number, protocol) = text.split_once('/')?;
    Some(TransportPort { number: number.parse().ok()?, protocol: Protocol::from_name(protocol)? })
}
