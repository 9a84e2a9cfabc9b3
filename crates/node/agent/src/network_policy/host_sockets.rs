//! Publishes the ports of the host's own sockets in its Node, while the cluster has a policy.
//!
//! The proxies of other nodes then serve this node's remaining ports to their pods, so that policies see those pods.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use xebec_client::{ApiError, Cache, Client, Patch};
use xebec_host::wakeups::next_tick;
use xebec_json::json;
use xebec_model::node;
use xebec_netlink::nftables::matches::{TCP, UDP};
use xebec_netlink::{NetlinkError, list_host_sockets};
use xebec_service_routes::load_balancer::TransportPort;
use xebec_service_routes::{HOST_SOCKETS, NodeNetwork, PeerPorts, Protocol};

use super::run_blocking;

/// The kernel does not announce a new socket.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Every proxy keeps the list of every node.
const MAX_PORTS: usize = 1024;

#[derive(Debug, thiserror::Error)]
enum SocketListError {
    #[error("{0}: load the kernel modules tcp_diag and udp_diag")]
    Kernel(#[from] NetlinkError),
    #[error("the host listens on more than {MAX_PORTS} ports")]
    TooManyPorts,
}

pub(crate) struct HostSocketPublisher {
    pub(crate) node_name: String,
    pub(crate) client: Client,
    pub(crate) nodes: Arc<Cache>,
    /// Such a node publishes nothing, because its address may mean another host to other nodes.
    pub(crate) is_behind_nat: bool,
    /// `None` until a master has answered. The Node then stays as it is.
    pub(crate) has_policies: watch::Receiver<Option<bool>>,
}

impl HostSocketPublisher {
    /// Never returns.
    pub(crate) async fn run(mut self) {
        self.nodes.synced().await;
        loop {
            if let Err(error) = self.publish().await {
                tracing::warn!(%error, "cannot publish the host's sockets; retrying");
            }
            tokio::select! {
                Ok(()) = self.has_policies.changed() => {}
                () = next_tick(POLL_INTERVAL) => {}
            }
        }
    }

    async fn publish(&self) -> Result<(), ApiError> {
        let Some(has_policies) = *self.has_policies.borrow() else { return Ok(()) };
        let Some(own) = self.nodes.get("", &self.node_name) else { return Ok(()) };
        let mut text = None;
        if has_policies && !self.is_behind_nat {
            let network = NodeNetwork::from_node(&own);
            match run_blocking(move || describe_sockets(&network)).await {
                Ok(ports) => text = Some(ports),
                Err(error) => {
                    tracing::warn!(%error, "policies take pods that call this node for their nodes")
                }
            }
        }
        if own.annotation(HOST_SOCKETS) == text.as_deref() {
            return Ok(());
        }
        let patch = Patch::annotations(&json!({HOST_SOCKETS: text}));
        self.client.patch(node::KIND, "", &self.node_name, &patch).await.map(drop)
    }
}

fn describe_sockets(node: &NodeNetwork) -> Result<String, SocketListError> {
    let mut ports = BTreeSet::new();
    for (protocol, number) in [(Protocol::Tcp, TCP), (Protocol::Udp, UDP)] {
        let mut sockets = list_host_sockets(number)?;
        sockets.retain(|socket| socket.ip().is_unspecified() || node.addresses.contains(&socket.ip()));
        ports.extend(sockets.iter().map(|socket| TransportPort { number: socket.port(), protocol }));
    }
    ports.retain(|port| PeerPorts::can_include(*port));
    if ports.len() > MAX_PORTS {
        return Err(SocketListError::TooManyPorts);
    }
    Ok(Vec::from_iter(ports.iter().map(ToString::to_string)).join(" "))
}
