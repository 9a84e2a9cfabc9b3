//! Configures the pod network from the Node objects: the ranges of this node and the routes to the others.
//! Sets it again whenever the host's network changes, which restores what other programs removed.

use std::sync::Arc;
use std::time::Duration;

use futures::future::OptionFuture;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::{node, object};
use xebec_netlink::NetworkWatch;
use xebec_runtime::{NodeNetwork, Runtime, WireGuardKey};
use xebec_service_routes::ipv6_edge::PUBLISHES_IPV6;

use super::addresses::internal_ips;
use super::wireguard_plan::plan_wireguard;
use crate::config::network::{PodRouting, ROUTING_ANNOTATION};
use crate::replicated_devices::DeviceTable;

/// The pause after a failure, which doubles up to the maximum.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);

/// Keeps the runtime's pod network up to date.
pub(crate) struct NetworkSync {
    pub(crate) node_name: String,
    /// All Nodes of the cluster.
    pub(crate) nodes: Arc<Cache>,
    pub(crate) runtime: Arc<dyn Runtime>,
    /// The range of all pod addresses; empty until a master sends it.
    pub(crate) cluster_cidr: watch::Receiver<String>,
    pub(crate) wireguard_key: watch::Receiver<WireGuardKey>,
    pub(crate) encrypts_all: watch::Receiver<Option<bool>>,
    pub(crate) manage_firewall: bool,
    pub(crate) metrics_ports: Vec<u16>,
    pub(crate) replicated_devices: watch::Receiver<DeviceTable>,
    /// The network that was set last, also if a part of it has failed.
    pub(crate) current: watch::Sender<Option<NodeNetwork>>,
}

impl NetworkSync {
    /// Watches the Nodes until the agent stops.
    pub(crate) async fn run(mut self, stop: CancellationToken) {
        let cache = self.nodes.clone();
        let mut changes = self.nodes.changes();
        if stop.run_until_cancelled(cache.synced()).await != Some(true) {
            return;
        }
        let mut host = NetworkWatch::start();
        // The network that was set last, whatever the outcome. `None` asks for another attempt.
        let mut attempted = None;
        let mut retry_at = None;
        let mut backoff = Backoff::new(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
        loop {
            // One reading of the list covers all changes until now.
            changes = changes.resubscribe();
            let range = self.cluster_cidr.borrow_and_update().clone();
            let key = self.wireguard_key.borrow_and_update().clone();
            let must_encrypt = *self.encrypts_all.borrow_and_update() == Some(true);
            let desired = NodeNetwork {
                manage_firewall: self.manage_firewall,
                metrics_ports: self.metrics_ports.clone(),
                volume_links: self
                    .replicated_devices
                    .borrow_and_update()
                    .values()
                    .filter_map(|it| it.link)
                    .collect(),
                ..pod_network(&self.node_name, &range, &key, must_encrypt, &cache.list())
            };
            if attempted.as_ref() != Some(&desired) {
                retry_at = None;
                match self.runtime.set_network(desired.clone()).await {
                    Ok(()) => backoff.reset(),
                    Err(error) => {
                        tracing::error!(%error, "failed to configure the pod network; retrying");
                        retry_at = Some(Instant::now() + backoff.next_wait());
                    }
                }
                self.current.send_replace(Some(desired.clone()));
                attempted = Some(desired);
            }
            tokio::select! {
                // The whole list is read again, even if changes were missed.
                _ = changes.recv() => {}
                Ok(()) = self.cluster_cidr.changed() => {}
                Ok(()) = self.wireguard_key.changed() => {}
                Ok(()) = self.encrypts_all.changed() => {}
                Ok(()) = self.replicated_devices.changed() => {}
                () = host.check_due() => attempted = None,
                Some(()) = OptionFuture::from(retry_at.map(sleep_until)) => attempted = None,
                () = stop.cancelled() => return,
            }
        }
    }
}

/// Derives the pod network of this node from the Node objects. `cluster_cidr` is "" until a master sends it.
fn pod_network(
    node_name: &str,
    cluster_cidr: &str,
    key: &WireGuardKey,
    must_encrypt: bool,
    nodes: &[Arc<Object>],
) -> NodeNetwork {
    let cluster_cidr = Some(cluster_cidr.to_owned()).filter(|range| !range.is_empty());
    let mut network = NodeNetwork { cluster_cidr, ..NodeNetwork::default() };
    // Oldest first: if two Nodes have the same range, the older one keeps it.
    let mut nodes: Vec<&Object> = nodes.iter().map(Arc::as_ref).collect();
    nodes.sort_by_key(|node| (object::metadata::CREATION_TIMESTAMP.text(node), node.name()));
    network.wireguard = plan_wireguard(node_name, key, must_encrypt, &nodes);
    for node in nodes {
        let cidrs = node::spec::POD_CIDRS.get(node).map(str::to_owned);
        // This node's setting comes from its Node too, so that both ends switch on the same event.
        if node.annotation(ROUTING_ANNOTATION) == Some(PodRouting::Tunnel.as_str()) {
            network.tunnel_nodes.extend(internal_ips(node).next());
        }
        if node.name() == node_name {
            network.address = internal_ips(node).next();
            network.pod_cidrs = cidrs.collect();
            network.publishes_ipv6 = node.annotation(PUBLISHES_IPV6).is_some();
        } else if let Some(address) = internal_ips(node).next() {
            network.peers.extend(cidrs.map(|cidr| (cidr, address)));
        }
    }
    network
}

#[cfg(test)]
mod tests {
    use xebec_client::CacheSelection;
    use xebec_client::fake::{FakeMaster, client_for};
    use xebec_json::json;
    use xebec_runtime::fake::FakeRuntime;

    use super::*;

    #[tokio::test]
    async fn failure_is_retried_without_a_change() {
        let api = FakeMaster::start().await;
        let runtime = Arc::new(FakeRuntime::new());
        runtime.fail_network_once("no buffer space");
        let (_sender, cluster_cidr) = watch::channel("10.42.0.0/16".to_owned());
        let sync = NetworkSync {
            node_name: "n1".to_owned(),
            nodes: Cache::start(client_for(&[&api]), CacheSelection::all(("", "nodes"))).0,
            runtime: runtime.clone(),
            cluster_cidr,
            wireguard_key: watch::channel(WireGuardKey([0; 32])).1,
            encrypts_all: watch::channel(None).1,
            manage_firewall: true,
            metrics_ports: Vec::new(),
            replicated_devices: watch::channel(DeviceTable::new()).1,
            current: watch::Sender::default(),
        };
        let mut running = Box::pin(sync.run(CancellationToken::new()));
        // Earlier than the periodic check.
        let deadline = Instant::now() + Duration::from_secs(25);
        while runtime.network().cluster_cidr.is_none() && Instant::now() < deadline {
            tokio::time::timeout(Duration::from_millis(50), &mut running)
                .await
                .expect_err("it keeps running");
        }
        assert_eq!(runtime.network().cluster_cidr.as_deref(), Some("10.42.0.0/16"));
    }

    #[test]
    fn older_node_keeps_a_duplicate_range() {
        let node = |name: &str, created: &str, address: &str| {
            let mut node = Object::default();
            node.set(&["metadata"], json!({"name": name, "creationTimestamp": created}));
            node.set(
                &["spec", "podCIDRs"],
                json!([if name == "n1" { "10.42.1.0/24" } else { "10.42.2.0/24" }]),
            );
            node.set(&["status", "addresses"], json!([{"type": "InternalIP", "address": address}]));
            Arc::new(node)
        };
        let nodes = [
            node("n1", "2026-01-01T00:00:00Z", "192.0.2.1"),
            node("n2", "2026-01-03T00:00:00Z", "192.0.2.2"),
            node("n3", "2026-01-02T00:00:00Z", "192.0.2.3"),
        ];
        let peers = ["192.0.2.3", "192.0.2.2"]
            .map(|address| ("10.42.2.0/24".to_owned(), address.parse().expect("an address")));
        let expected = NodeNetwork {
            pod_cidrs: vec!["10.42.1.0/24".to_owned()],
            peers: peers.to_vec(),
            cluster_cidr: Some("10.42.0.0/16".to_owned()),
            address: "192.0.2.1".parse().ok(),
            ..NodeNetwork::default()
        };
        assert_eq!(pod_network("n1", "10.42.0.0/16", &WireGuardKey([0; 32]), false, &nodes), expected);
        assert_eq!(
            pod_network("n1", "", &WireGuardKey([0; 32]), false, &nodes),
            NodeNetwork { cluster_cidr: None, ..expected }
        );
    }
}
