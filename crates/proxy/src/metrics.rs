//! The proxy's metrics, under the names of kube-proxy. They describe updates, and cost traffic nothing.
//!
//! The port is in the host's network and asks for no credentials, so it answers only the cluster.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use tokio_util::task::AbortOnDropHandle;
use xebec_api::ip::DualStackCidr;
use xebec_client::Cache;
use xebec_dataplane::NodeNetwork;
use xebec_metrics::{Counter, Gauge, Labels, LatencyHistogram, MetricsPage, PROXY_PORT, server};

/// The counts of route updates.
#[derive(Default)]
pub(crate) struct SyncMetrics {
    duration: LatencyHistogram,
    last_sync_seconds: Gauge,
    pub(crate) failures: Counter,
}

impl SyncMetrics {
    /// Counts an update that has just succeeded.
    pub(crate) fn record(&self, elapsed: Duration) {
        self.duration.observe(elapsed);
        self.last_sync_seconds.set(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed());
    }

    /// Serves the metrics until the handle is dropped.
    pub(crate) fn serve(
        self: Arc<Self>,
        pods: DualStackCidr,
        nodes: Arc<Cache<NodeNetwork>>,
    ) -> AbortOnDropHandle<()> {
        let admits = move |peer| is_in_cluster(peer, pods, &nodes.list());
        server::spawn((pods.wildcard(), PROXY_PORT).into(), admits, move || self.scrape())
    }

    fn scrape(&self) -> MetricsPage {
        let mut page = MetricsPage::default();
        page.histograms(
            "kubeproxy_sync_proxy_rules_duration_seconds",
            "Time to update the routes",
            [(Labels::new(), &self.duration)],
        );
        page.number(
            "kubeproxy_sync_proxy_rules_last_timestamp_seconds",
            "Unix time of the last update",
            self.last_sync_seconds.get() as f64,
        );
        page.number(
            "kubeproxy_sync_proxy_rules_nftables_sync_failures_total",
            "Updates that the kernel refused",
            self.failures.get() as f64,
        );
        page
    }
}

/// A pod of another node arrives with that node's address.
fn is_in_cluster(peer: IpAddr, pods: DualStackCidr, nodes: &[Arc<NodeNetwork>]) -> bool {
    let peer = peer.to_canonical();
    peer.is_loopback() || pods.contains(peer) || nodes.iter().any(|node| node.addresses.contains(&peer))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_pods_and_nodes_are_in_the_cluster() {
        let nodes = [Arc::new(NodeNetwork {
            addresses: [IpAddr::from([192, 0, 2, 1])].into(),
            ..NodeNetwork::default()
        })];
        let pods = "10.42.0.0/16".parse().expect("a network");
        let peers = [[127, 0, 0, 1], [10, 42, 1, 2], [192, 0, 2, 1], [192, 0, 2, 2]];
        assert_eq!(peers.map(|peer| is_in_cluster(peer.into(), pods, &nodes)), [true, true, true, false]);
    }
}
