//! Host ports: ports that a pod binds on the addresses of its node.

use serde_json::Value;

use crate::object::Object;
use crate::pod::{is_host_network, is_sidecar};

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
    let host_network = is_host_network(pod);
    let list = |key| pod.get(&["spec", key]).and_then(Value::as_array).into_iter().flatten();
    let sidecars = list("initContainers").filter(|container| is_sidecar(container));
    let containers = list("containers").chain(sidecars);
    let ports = containers.filter_map(|container| container.get("ports")?.as_array()).flatten();
    ports
        .filter_map(|port| {
            let text = |key, default: &str| match port.get(key).and_then(Value::as_str) {
                None | Some("") => default.to_owned(),
                Some(text) => text.to_owned(),
            };
            let number = |key| u16::try_from(port.get(key)?.as_u64()?).ok().filter(|number| *number > 0);
            let container_port = number("containerPort")?;
            let port = number("hostPort").or(host_network.then_some(container_port))?;
            Some(HostPort {
                address: text("hostIP", "0.0.0.0"),
                protocol: text("protocol", "TCP"),
                port,
                container_port,
            })
        })
        .collect()
}
