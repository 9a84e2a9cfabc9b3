//! The usage of a running container, with the names that label it.

use std::collections::{BTreeMap, HashMap};

use xebec_metrics::{Labels, labels};
use xebec_runtime::{CgroupDetails, CgroupUsage, ContainerState, ContainerUsage, Sandbox};

use crate::container_run::parse_run_id;
use crate::static_uid::is_static_uid;

/// A name, a help text, and how to read the value.
pub(super) type ContainerMetric = (&'static str, &'static str, fn(&ContainerSample<'_>) -> f64);

/// The metrics that both `/metrics/resource` and `/metrics/cadvisor` have.
pub(super) const RESOURCE_METRICS: [ContainerMetric; 3] = [
    ("container_cpu_usage_seconds_total", "CPU time", |it| it.usage.cpu_ns as f64 / 1e9),
    ("container_memory_working_set_bytes", "Memory in use", |it| it.usage.working_set_bytes as f64),
    ("container_start_time_seconds", "Unix time of the start", |it| it.run.started_at.as_second() as f64),
];

pub(crate) struct ContainerSample<'a> {
    pub(crate) name: &'a str,
    pub(crate) pod: &'a Sandbox,
    pub(crate) run: &'a ContainerState,
    pub(crate) usage: CgroupUsage,
    pub(crate) details: CgroupDetails,
}

impl ContainerSample<'_> {
    pub(super) fn labels(&self) -> Labels {
        labels(&[("container", self.name), ("namespace", &self.pod.namespace), ("pod", &self.pod.name)])
    }
}

/// The containers that have a usage, sorted by their pods.
pub(crate) fn join<'a>(pods: &'a [Sandbox], usage: &[ContainerUsage]) -> Vec<ContainerSample<'a>> {
    let usage: HashMap<_, _> = usage.iter().map(|it| ((&it.pod_uid, &it.id), it)).collect();
    let mut runs: Vec<_> =
        pods.iter().flat_map(|pod| pod.containers.iter().map(move |run| (pod, run))).collect();
    // A deleted pod may still run beside its successor of the same name. The later run gets the series.
    // A static pod never takes that of a pod from the API.
    runs.sort_by_key(|(pod, run)| (!is_static_uid(&pod.pod_uid), run.started_at));
    let samples = runs.into_iter().filter_map(|(pod, run)| {
        let found = usage.get(&(&pod.pod_uid, &run.id))?;
        let (name, _) = parse_run_id(&run.id)?;
        let sample = ContainerSample { name, pod, run, usage: found.usage, details: found.details.clone() };
        Some(((&pod.namespace, &pod.name, name), sample))
    });
    samples.collect::<BTreeMap<_, _>>().into_values().collect()
}
