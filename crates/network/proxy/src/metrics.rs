//! The proxy's metrics, under the names of kube-proxy. They describe updates, and cost traffic nothing.
//!
//! The port is in the host's network and asks for no credentials, so it answers only the cluster. Load
//! balancers may ask a second port whether the proxy has routes.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use http::{Response, StatusCode};
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::ip::DualStackCidr;
use xebec_client::Cache;
use xebec_json::json;
use xebec_metrics::{Counter, Gauge, Labels, LatencyHistogram, MetricsPage, PROXY_PORT, server};
use xebec_service_routes::NodeNetwork;

/// As in kube-proxy.
const HEALTH_PORT: u16 = 10256;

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

    /// Serves both ports until the handle is dropped.
    pub(crate) fn serve(
        self: Arc<Self>,
        pods: DualStackCidr,
        nodes: Arc<Cache<NodeNetwork>>,
    ) -> AbortOnDropHandle<()> {
        let counts = self.clone();
        let metrics: server::Responder =
            Arc::new(move |path, peer| counts.status(path, is_in_cluster(peer, pods, &nodes.list())));
        let metrics = server::listen((pods.wildcard(), PROXY_PORT).into(), metrics);
        let health =
            server::listen((pods.wildcard(), HEALTH_PORT).into(), Arc::new(move |path, _| self.health(path)));
        AbortOnDropHandle::new(tokio::spawn(async {
            tokio::join!(metrics, health);
        }))
    }

    fn status(&self, path: &str, is_in_cluster: bool) -> Response<String> {
        match path {
            _ if !is_in_cluster => {
                server::text_response(StatusCode::FORBIDDEN, "scrape from a pod or a node")
            }
            "/proxyMode" => server::text_response(StatusCode::OK, "userspace"),
            _ => server::metrics_response(path, || self.scrape()),
        }
    }

    fn health(&self, path: &str) -> Response<String> {
        let seconds = self.last_sync_seconds.get();
        let status = match path {
            "/healthz" | "/livez" if seconds > 0 => StatusCode::OK,
            "/healthz" | "/livez" => StatusCode::SERVICE_UNAVAILABLE,
            _ => return server::text_response(StatusCode::NOT_FOUND, "this port serves /healthz"),
        };
        let updated = jiff::Timestamp::from_second(seconds).unwrap_or_default().to_string();
        server::response(
            status,
            "application/json",
            json!({"lastUpdated": updated, "healthy": seconds > 0}).to_string(),
        )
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
    fn health_begins_with_the_first_update_and_strangers_get_no_metrics() {
        let metrics = SyncMetrics::default();
        assert_eq!(metrics.health("/healthz").status(), 503);
        metrics.record(Duration::ZERO);
        assert_eq!(metrics.health("/healthz").status(), 200);
        assert_eq!([true, false].map(|is_inside| metrics.status("/metrics", is_inside).status()), [200, 403]);
    }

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
