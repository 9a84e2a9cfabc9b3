//! The host ports of a node's pods, as an annotation of the Node.
//!
//! The leader writes the annotation and the node's proxy serves it. So the proxy, whose token every
//! node has, needs no permission to read the specs of pods.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::host_port::{HostPort, host_ports};
use xebec_model::pod::{self, is_host_network, is_terminal};

use crate::endpoints::Protocol;

/// The annotation: routes such as `TCP 0.0.0.0:80 10.42.0.2:8080`, separated by commas.
pub const HOST_PORTS: &str = "xebec.io/host-ports";

/// A port of a node that leads to one of its pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostPortRoute {
    /// The protocol.
    pub protocol: Protocol,
    /// `hostIP` and `hostPort`. The unspecified address stands for every address of the node.
    pub host: SocketAddr,
    /// The pod's address and `containerPort`.
    pub pod: SocketAddr,
}

impl HostPortRoute {
    /// The routes to a pod that has a network of its own. They cover TCP and UDP.
    #[must_use]
    pub fn for_pod(pod: &Object) -> Vec<Self> {
        let route = |port: &HostPort, address: IpAddr| {
            let family = IpFamily::of(address);
            let host = port.address.parse::<IpAddr>().ok()?;
            let host = if host == IpFamily::V4.unspecified() { family.unspecified() } else { host };
            family.has(host).then_some(Self {
                protocol: Protocol::from_name(&port.protocol)?,
                host: SocketAddr::new(host, port.port),
                pod: SocketAddr::new(address, port.container_port),
            })
        };
        if is_host_network(pod) || is_terminal(pod) {
            return Vec::new();
        }
        host_ports(pod)
            .iter()
            .flat_map(|port| pod::addresses(pod).filter_map(move |address| route(port, address)))
            .collect()
    }

    /// The routes in a Node's annotation.
    #[must_use]
    pub fn for_node(node: &Object) -> Vec<Self> {
        node.annotation(HOST_PORTS).unwrap_or_default().split(',').filter_map(Self::parse).collect()
    }

    /// Whether the port is open on this address of the node.
    #[must_use]
    pub fn covers(&self, address: IpAddr) -> bool {
        [address, IpFamily::of(address).unspecified()].contains(&self.host.ip())
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let protocol = Protocol::from_name(words.next()?)?;
        Some(Self { protocol, host: words.next()?.parse().ok()?, pod: words.next()?.parse().ok()? })
    }
}

impl fmt::Display for HostPortRoute {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {} {}", self.protocol.name(), self.host, self.pod)
    }
}
