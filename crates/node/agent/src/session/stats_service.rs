//! `xebec.node.v1.Stats`: the resource usage of this node and its containers. Rates need two samples, so
//! `Usage` takes a second. `Traffic` answers from what the node keeps.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tonic::{Request, Response, Status};
use xebec_client::Cache;
use xebec_node_rpc::v1::stats_server::Stats;
use xebec_node_rpc::v1::{ScrapeRequest, ScrapeResponse, UsageRequest, UsageResponse, usage_response};
use xebec_rpc::v1;
use xebec_runtime::{CgroupUsage, ContainerUsage, Runtime};
use xebec_traffic::TrafficQuery;

use super::unavailable;
use crate::container_run::parse_run_id;
use crate::metrics::{MetricsPath, NodeMetrics, UNKNOWN_PATH};
use crate::node::host_usage::node_usage;
use crate::static_uid::api_uid;
use crate::traffic::TrafficRecorder;

/// The time between the two samples.
const SAMPLE_WINDOW: Duration = Duration::from_secs(1);

/// Serves resource usage.
#[derive(Clone)]
pub(crate) struct StatsService {
    pub(crate) runtime: Arc<dyn Runtime>,
    /// The pods that the API has on this node. A hollow node may not watch them.
    pub(crate) pods: Option<Arc<Cache>>,
    pub(crate) metrics: NodeMetrics,
    /// `None` for a node without real pods.
    pub(crate) traffic: Option<Arc<TrafficRecorder>>,
}

impl StatsService {
    async fn sample(&self, node_only: bool) -> Result<UsageSample, Status> {
        let containers =
            if node_only { Vec::new() } else { self.runtime.usage().await.map_err(unavailable)? };
        Ok(UsageSample { at: Instant::now(), node: node_usage(), containers })
    }
}

/// The usage counters at one moment.
struct UsageSample {
    at: Instant,
    node: CgroupUsage,
    containers: Vec<ContainerUsage>,
}

#[tonic::async_trait]
impl Stats for StatsService {
    async fn scrape(&self, request: Request<ScrapeRequest>) -> Result<Response<ScrapeResponse>, Status> {
        let path =
            MetricsPath::parse(&request.get_ref().path).ok_or_else(|| Status::not_found(UNKNOWN_PATH))?;
        let text = self.metrics.scrape(path).await.map_err(unavailable)?;
        Ok(Response::new(ScrapeResponse { text }))
    }

    async fn traffic(
        &self,
        request: Request<v1::TrafficRequest>,
    ) -> Result<Response<v1::TrafficResponse>, Status> {
        let recorder =
            self.traffic.clone().ok_or_else(|| Status::unimplemented("this node counts no traffic"))?;
        let v1::TrafficRequest { namespace, seconds, sockets, .. } = request.into_inner();
        // A task of its own, because counts that were taken from a server would be lost if the master hung up.
        let reporting =
            tokio::spawn(async move { recorder.report(&TrafficQuery { namespace, seconds }, sockets).await });
        let report = reporting.await.map_err(|error| Status::internal(error.to_string()))?;
        let json = serde_json::to_string(&report).map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(v1::TrafficResponse { json }))
    }

    async fn usage(&self, request: Request<UsageRequest>) -> Result<Response<UsageResponse>, Status> {
        let node_only = request.into_inner().node_only;
        let before = self.sample(node_only).await?;
        sleep(SAMPLE_WINDOW).await;
        let after = self.sample(node_only).await?;
        let sandboxes = self.runtime.list().await.map_err(unavailable)?;
        let pods: BTreeMap<&str, (&str, &str)> = sandboxes
            .iter()
            .filter(|sandbox| api_uid(sandbox, self.pods.as_deref()).is_some())
            .map(|sandbox| (sandbox.pod_uid.as_str(), (sandbox.namespace.as_str(), sandbox.name.as_str())))
            .collect();
        let window = after.at.duration_since(before.at);
        let mut response =
            UsageResponse { node: Some(rate(before.node, after.node, window)), ..Default::default() };
        for current in &after.containers {
            let (Some((namespace, pod)), Some((container, _))) =
                (pods.get(current.pod_uid.as_str()), parse_run_id(&current.id))
            else {
                continue;
            };
            let is_same_run =
                |previous: &&ContainerUsage| previous.pod_uid == current.pod_uid && previous.id == current.id;
            let Some(previous) = before.containers.iter().find(is_same_run) else { continue };
            response.containers.push(usage_response::Container {
                namespace: (*namespace).to_owned(),
                pod: (*pod).to_owned(),
                container: container.to_owned(),
                usage: Some(rate(previous.usage, current.usage, window)),
            });
        }
        Ok(Response::new(response))
    }
}

/// The usage per second between two samples.
fn rate(before: CgroupUsage, after: CgroupUsage, window: Duration) -> v1::Usage {
    let spent = u128::from(after.cpu_ns.saturating_sub(before.cpu_ns));
    let per_second = spent * 1_000_000_000 / window.as_nanos().max(1);
    v1::Usage {
        cpu_nanocores: u64::try_from(per_second).unwrap_or(u64::MAX),
        memory_working_set_bytes: after.working_set_bytes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_the_difference_of_two_samples() {
        let sample = |cpu_ns, working_set_bytes| CgroupUsage { cpu_ns, working_set_bytes };
        let half = rate(sample(1_000, 5), sample(1_000_001_000, 7), Duration::from_secs(2));
        assert_eq!(half, v1::Usage { cpu_nanocores: 500_000_000, memory_working_set_bytes: 7 });
        // The counter of a restarted container starts at zero.
        assert_eq!(rate(sample(9, 0), sample(1, 0), SAMPLE_WINDOW).cpu_nanocores, 0);
    }
}
