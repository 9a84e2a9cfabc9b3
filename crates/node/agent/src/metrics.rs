//! The node's Prometheus metrics, under the paths and names of the kubelet. Whatever can be is measured only
//! during the scrape.

mod cadvisor;
pub(crate) mod container_sample;
mod running_pods;
mod summary;
pub(crate) mod volume_stats;

use std::path::PathBuf;
use std::sync::Arc;

use xebec_metrics::{MetricsPage, labels};
use xebec_runtime::{ContainerPhase, Runtime, RuntimeError, Sandbox};

use self::container_sample::{ContainerSample, RESOURCE_METRICS};
use self::volume_stats::{VolumeMeter, VolumeSample};
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::join::certificate::CertificateValidity;
use crate::node::host_usage::node_usage;
use crate::pod::counters::PodCounters;

pub(crate) const UNKNOWN_PATH: &str =
    "the metrics are at /metrics, /metrics/cadvisor, /metrics/probes, /metrics/resource and /stats/summary";

/// One page about the node.
#[derive(Clone, Copy)]
pub(crate) enum MetricsPath {
    Kubelet,
    Cadvisor,
    Resource,
    Probes,
    Summary,
    RunningPods,
}

impl MetricsPath {
    pub(crate) fn parse(path: &str) -> Option<Self> {
        match path {
            "/metrics" => Some(Self::Kubelet),
            "/metrics/cadvisor" => Some(Self::Cadvisor),
            "/metrics/resource" => Some(Self::Resource),
            "/metrics/probes" => Some(Self::Probes),
            "/stats/summary" => Some(Self::Summary),
            "/runningpods" => Some(Self::RunningPods),
            _ => None,
        }
    }
}

/// Measures this node.
#[derive(Clone)]
pub(crate) struct NodeMetrics {
    node_name: String,
    data_dir: PathBuf,
    runtime: Arc<dyn Runtime>,
    clock: Clock,
    /// `None` for a node without real pods.
    volumes: Option<Arc<VolumeMeter>>,
    pub(crate) counters: Arc<PodCounters>,
}

impl NodeMetrics {
    pub(crate) fn new(
        config: &AgentConfig,
        runtime: &Arc<dyn Runtime>,
        clock: &Clock,
        volumes: Option<VolumeMeter>,
    ) -> Self {
        Self {
            node_name: config.name.clone(),
            data_dir: config.data_dir.clone(),
            runtime: runtime.clone(),
            clock: clock.clone(),
            volumes: volumes.map(Arc::new),
            counters: Arc::default(),
        }
    }

    pub(crate) async fn scrape(&self, path: MetricsPath) -> Result<String, RuntimeError> {
        let pods = self.runtime.list().await?;
        let render = match path {
            MetricsPath::Kubelet => return Ok(self.kubelet_page(&pods).await.to_string()),
            MetricsPath::Probes => return Ok(self.counters.probes_page(&pods).to_string()),
            MetricsPath::Summary => return Ok(summary::measure(self).await?.to_string()),
            MetricsPath::RunningPods => return Ok(running_pods::list(&pods).to_string()),
            MetricsPath::Cadvisor => cadvisor::page,
            MetricsPath::Resource => resource_page,
        };
        Ok(render(&container_sample::join(&pods, &self.runtime.usage().await?)).to_string())
    }

    async fn sample_volumes(&self) -> Vec<VolumeSample> {
        match &self.volumes {
            Some(meter) => meter.sample().await,
            None => Vec::new(),
        }
    }

    async fn kubelet_page(&self, pods: &[Sandbox]) -> MetricsPage {
        let volumes = self.sample_volumes().await;
        let mut page = running_page(&self.node_name, pods);
        volume_stats::add_to_page(&mut page, &volumes);
        page.histograms(
            "kubelet_pod_start_duration_seconds",
            "The time from a pod's arrival until it runs",
            [(Vec::new(), &self.counters.starts)],
        );
        page.numbers(
            "kubelet_terminated_containers_total",
            "Ended runs",
            self.counters.terminations().clone(),
        );
        page.numbers(
            "kubernetes_build_info",
            "The release",
            [(xebec_apimachinery::release::build_labels(), 1.0)],
        );
        for (side, file) in [("client", "node.crt"), ("server", "kubelet.crt")] {
            let pem = std::fs::read(self.data_dir.join("pki").join(file)).unwrap_or_default();
            if let Ok(validity) = CertificateValidity::from_pem(&pem) {
                let left = validity.not_after.duration_since(self.clock.now()).as_secs() as f64;
                page.number(
                    &format!("kubelet_certificate_manager_{side}_ttl_seconds"),
                    "The time until it expires",
                    left,
                );
            }
        }
        page
    }
}

fn running_page(node_name: &str, pods: &[Sandbox]) -> MetricsPage {
    let containers = pods.iter().flat_map(|pod| &pod.containers);
    let running = containers.clone().filter(|run| run.phase == ContainerPhase::Running).count();
    let states = [("running", running), ("exited", containers.count() - running)];
    let states = states.map(|(state, count)| (labels(&[("container_state", state)]), count as f64));
    let mut page = MetricsPage::default();
    page.numbers("kubelet_node_name", "The name of the node", [(labels(&[("node", node_name)]), 1.0)]);
    page.number("kubelet_running_pods", "Running pods", pods.iter().filter(|pod| pod.alive).count() as f64);
    page.numbers("kubelet_running_containers", "Containers by state", states);
    page.with_process()
}

/// What metrics-server reads.
fn resource_page(containers: &[ContainerSample<'_>]) -> MetricsPage {
    let mut page = MetricsPage::default();
    let node = node_usage();
    page.number("node_cpu_usage_seconds_total", "CPU time", node.cpu_ns as f64 / 1e9);
    page.number("node_memory_working_set_bytes", "Memory in use", node.working_set_bytes as f64);
    for (name, help, value) in RESOURCE_METRICS {
        page.numbers(name, help, containers.iter().map(|sample| (sample.labels(), value(sample))));
    }
    page
}
