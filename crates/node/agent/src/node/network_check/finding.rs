//! The result of the node's test of its network, and its likely cause. Pure.

use xebec_model::ConditionStatus;
use xebec_model::well_known::NETWORK_TEST_FAILED;
use xebec_netlink::pod_tunnel;
use xebec_runtime::NetworkObstacles;

use crate::node::pressure::NodeCondition;

const MAX_NAMED_CHAINS: usize = 6;

/// The first step of the test that has failed.
#[derive(Debug)]
pub(super) enum FailedStep {
    Service { has_proxy: bool },
    OtherNodes(Vec<String>),
    Dns,
}

/// What the Node's condition says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NetworkFinding {
    pub(super) has_failed: bool,
    pub(super) reason: &'static str,
    pub(super) message: String,
}

impl NetworkFinding {
    pub(super) fn passed() -> Self {
        Self {
            has_failed: false,
            reason: "NetworkWorks",
            message: "the node's test of its network has passed".to_owned(),
        }
    }

    pub(super) fn failed(step: &FailedStep, obstacles: &NetworkObstacles, pod_network: &str) -> Self {
        let (reason, symptom) = match step {
            FailedStep::Service { .. } => {
                ("ServiceUnreachable", "the Service kubernetes does not answer".to_owned())
            }
            FailedStep::OtherNodes(names) => {
                ("NodesUnreachable", format!("the pod network does not reach {}", names.join(", ")))
            }
            FailedStep::Dns => ("DnsUnreachable", "the cluster's DNS does not answer".to_owned()),
        };
        Self {
            has_failed: true,
            reason,
            message: format!("{symptom}: {}", advise(step, obstacles, pod_network)),
        }
    }

    pub(crate) fn condition(&self) -> NodeCondition<'_> {
        let status = if self.has_failed { ConditionStatus::True } else { ConditionStatus::False };
        NodeCondition { kind: NETWORK_TEST_FAILED, status, reason: self.reason, message: &self.message }
    }
}

fn advise(step: &FailedStep, obstacles: &NetworkObstacles, pod_network: &str) -> String {
    if let Some(interface) = &obstacles.diverting_interface {
        let range = pod_network.split(',').next().unwrap_or_default();
        let ip = if range.contains(':') { "ip -6" } else { "ip" };
        return format!(
            "the host routes packets for pods to {interface}: run `{ip} rule add to {range} lookup main`"
        );
    }
    let firewall = match &obstacles.chains[..obstacles.chains.len().min(MAX_NAMED_CHAINS)] {
        [] => "the host's firewall".to_owned(),
        chains => format!("what these chains of the host's firewall drop: {}", chains.join(", ")),
    };
    match step {
        FailedStep::Service { has_proxy: false } => "no pod of kube-proxy is ready on this node".to_owned(),
        FailedStep::Service { has_proxy: true } => format!("check the log of kube-proxy, and {firewall}"),
        FailedStep::OtherNodes(_) => format!(
            "open {}/udp between the nodes, or {}/udp with WireGuard, and check {firewall}",
            pod_tunnel::PORT,
            pod_tunnel::WIREGUARD_PORT
        ),
        FailedStep::Dns => format!("check the pods of kube-dns, their NetworkPolicies, and {firewall}"),
    }
}
