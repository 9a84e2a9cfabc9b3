//! Rejects a pod whose host port is taken. Only pods that bypass the scheduler get this far.

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::host_port::host_ports;
use xebec_model::{PodPhase, pod};

use super::isolation::PodRejection;

/// Finds a port that a running pod of this node keeps. A pod that ran before a reboot is not checked again.
pub(crate) fn find_conflict(pod: &Object, node_pods: &Cache) -> Option<PodRejection> {
    let mut wanted = host_ports(pod);
    if wanted.is_empty() || pod::phase(pod) == PodPhase::Running {
        return None;
    }
    let mut holders = node_pods.list();
    // By name, because the mirror of a static pod has another UID.
    let is_same = |other: &Object| (other.namespace(), other.name()) == (pod.namespace(), pod.name());
    holders
        .retain(|other| !is_same(other) && pod::phase(other) == PodPhase::Running && !other.is_terminating());
    let mut taken = holders.iter().flat_map(|holder| host_ports(holder));
    wanted.sort_by_key(|wanted| wanted.port);
    let port = taken.find(|port| {
        let from_port = &wanted[wanted.partition_point(|wanted| wanted.port < port.port)..];
        from_port
            .iter()
            .take_while(|wanted| wanted.port == port.port)
            .any(|wanted| wanted.conflicts_with(port))
    })?;
    let message = format!("another pod of this node uses the host port {}/{}", port.port, port.protocol);
    Some(PodRejection { reason: "NodePorts", message })
}
