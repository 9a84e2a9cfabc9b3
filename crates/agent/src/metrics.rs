//! The node's Prometheus metrics, under the paths and names of the kubelet. Everything is measured during
//! the scrape.

mod cadvisor;
mod container_sample;

use std::sync::Arc;

use xebec_metrics::{MetricsPage, labels};
use xebec_runtime::{ContainerPhase, Runtime, RuntimeError, Sandbox};

use self::container_sample::{ContainerSample, RESOURCE_METRICS};
use crate::node::host_usage::node_usage;

pub(crate) const UNKNOWN_PATH: &str = "the metrics are at /metrics, /metrics/cadvisor and /metrics/resource";

/// One page of metrics.
#[derive(Clone, Copy)]
pub(crate) enum MetricsPath {
    Kubelet,
    Cadvisor,
    Resource,
}

impl MetricsPath {
    pub(crate) fn parse(path: &str) -> Option<Self> {
        match path {
            "/metrics" => Some(Self::Kubelet),
            "/metrics/cadvisor" => Some(Self::Cadvisor),
            "/metrics/resource" => Some(Self::Resource),
            _ => None,
        }
    }
}

/// Measures this node.
#[derive(Clone)]
pub(crate) struct NodeMetrics {
    pub(crate) node_name: String,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl NodeMetrics {
    pub(crate) async fn scrape(&self, path: MetricsPath) -> Result<MetricsPage, RuntimeError> {
        let pods = self.runtime.list().await?;
        let render = match path {
            MetricsPath::Kubelet => return Ok(kubelet_page(&self.node_name, &pods)),
            MetricsPath::Cadvisor => cadvisor::page,
            MetricsPath::Resource => resource_page,
        };
        Ok(render(&container_sample::join(&pods, &self.runtime.usage().await?)))
    }
}

fn kubelet_page(node_name: &str, pods: &[Sandbox]) -> MetricsPage {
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
    let (mut page, node) = (MetricsPage::default(), node_usage());
    page.number("node_cpu_usage_seconds_total", "CPU time", node.cpu_ns as f64 / 1e9);
    page.number("node_memory_working_set_bytes", "Memory in use", node.working_set_bytes as f64);
    for (name, help, value) in RESOURCE_METRICS {
        page.numbers(name, help, containers.iter().map(|sample| (sample.labels(), value(sample))));
    }
    page
}
