//! A host port can be bound once per node.

use crate::{FilterFailure, NodeInfo, PodInfo};

pub(super) fn check(pod: &PodInfo, node: &NodeInfo) -> Vec<FilterFailure> {
    let used = pod.ports.iter().find(|port| node.ports.iter().any(|other| port.conflicts_with(other)));
    used.map(|used| FilterFailure::PortTaken { port: used.port.into(), protocol: used.protocol.clone() })
        .into_iter()
        .collect()
}
