//! Host ports: ports that a pod binds on the addresses of its node.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::pod::{is_host_network, is_sidecar};

use crate::FilterFailure;

/// A port that a container binds on the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HostPort {
    address: String,
    protocol: String,
    port: u64,
}

impl HostPort {
    /// The reason for a node on which this port is in use.
    pub(crate) fn conflict_failure(&self) -> FilterFailure {
        FilterFailure::PortTaken { port: self.port, protocol: self.protocol.clone() }
    }

    /// Whether both ports cannot be bound on one node. `0.0.0.0` conflicts with every address.
    pub(crate) fn conflicts_with(&self, other: &Self) -> bool {
        let is_wildcard = |port: &Self| port.address == "0.0.0.0";
        let overlaps = self.address == other.address || is_wildcard(self) || is_wildcard(other);
        overlaps && self.protocol == other.protocol && self.port == other.port
    }
}

/// Every host port of a pod's containers and sidecars. With `hostNetwork`, every container port is
/// a host port.
pub(crate) fn host_ports(pod: &Object) -> Vec<HostPort> {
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
            let requested = port.get("hostPort").and_then(Value::as_u64).filter(|port| *port > 0);
            let implied = || port.get("containerPort").and_then(Value::as_u64).filter(|_| host_network);
            let port = requested.or_else(implied)?;
            Some(HostPort { address: text("hostIP", "0.0.0.0"), protocol: text("protocol", "TCP"), port })
        })
        .collect()
}
