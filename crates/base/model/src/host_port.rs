//! Host ports: ports that a pod binds on the addresses of its node.

use xebec_apimachinery::object::Object;

use crate::{Protocol, container, container_port, pod};

/// A port that a container binds on the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    /// `hostIP`, or `0.0.0.0` for every address.
    pub address: String,
    /// `TCP`, `UDP` or `SCTP`.
    pub protocol: String,
    /// The port of the node.
    pub port: u16,
    /// The port of the pod that it leads to.
    pub container_port: u16,
}

impl HostPort {
    /// Whether both ports cannot be bound on one node. `0.0.0.0` conflicts with every address.
    #[must_use]
    pub fn conflicts_with(&self, other: &Self) -> bool {
        let is_wildcard = |port: &Self| port.address == "0.0.0.0";
        let overlaps = self.address == other.address || is_wildcard(self) || is_wildcard(other);
        overlaps && self.protocol == other.protocol && self.port == other.port
    }
}

/// Every host port of a pod's containers and sidecars. With `hostNetwork`, every container port is
/// a host port.
#[must_use]
pub fn host_ports(pod: &Object) -> Vec<HostPort> {
    let host_network = pod::is_host_network(pod);
    let ports = pod::long_running_containers(pod).flat_map(|container| container::PORTS.get(container));
    ports
        .filter_map(|entry| {
            let [container_port, host_port] = [container_port::CONTAINER_PORT, container_port::HOST_PORT]
                .map(|field| u16::try_from(field.get(entry)).ok().filter(|number| *number > 0));
            let container_port = container_port?;
            let port = host_port.or(host_network.then_some(container_port))?;
            Some(HostPort {
                address: container_port::HOST_IP.non_empty(entry).unwrap_or("0.0.0.0").to_owned(),
                protocol: container_port::PROTOCOL.find(entry).unwrap_or(Protocol::Tcp).to_string(),
                port,
                container_port,
            })
        })
        .collect()
}
