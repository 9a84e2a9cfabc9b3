//! Turns the cumulative counters of containers and of the node into what each has used since the last measurement.

use std::collections::HashMap;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;
use xebec_client::Cache;
use xebec_runtime::{ContainerUsage, Sandbox};
use xebec_traffic::{ContainerKey, ResourceUsage, Workload};

use crate::metrics::container_sample;
use crate::node::host_usage::node_usage;

/// Reading all cgroups takes some milliseconds, so frequent queries share a measurement.
const MIN_INTERVAL: Duration = Duration::from_secs(5);

/// The counters of a container's run, or of the node.
#[derive(Clone, Copy, Default)]
struct UsageCounters {
    cpu: Duration,
    throttled: Duration,
    memory_kills: u64,
}

#[derive(Default)]
pub(super) struct UsageMeter {
    measured_at: Option<Instant>,
    node: UsageCounters,
    /// By the uid of the sandbox and the id of the run.
    runs: HashMap<(String, String), UsageCounters>,
}

impl UsageMeter {
    pub(super) fn is_due(&self) -> bool {
        self.measured_at.is_none_or(|at| at.elapsed() >= MIN_INTERVAL)
    }

    /// The first call only notes the counters.
    pub(super) fn measure(
        &mut self,
        node_name: &str,
        sandboxes: &[Sandbox],
        containers: &[ContainerUsage],
        pods: &Cache,
        now: Timestamp,
    ) -> Vec<(ContainerKey, ResourceUsage)> {
        let interval = self.measured_at.replace(Instant::now()).map(|at| at.elapsed());
        let previous_runs = std::mem::take(&mut self.runs);
        let mut measured = Vec::new();
        for sample in container_sample::join(sandboxes, containers) {
            let run = (sample.pod.pod_uid.clone(), sample.run.id.clone());
            let counters = UsageCounters {
                cpu: Duration::from_nanos(sample.usage.cpu_ns),
                throttled: sample.details.throttled_time(),
                memory_kills: sample.details.memory_kills,
            };
            let previous = previous_runs.get(&run).copied();
            self.runs.insert(run, counters);
            let Some(interval) = interval else { continue };
            let Some(pod) = pods.get(&sample.pod.namespace, &sample.pod.name) else { continue };
            // A run that is new has used all that its counters show, in the time since its start.
            let age = || now.duration_since(sample.run.started_at).unsigned_abs();
            let elapsed = if previous.is_some() { interval } else { age() };
            let key = ContainerKey {
                workload: Workload::from_pod(&pod),
                pod: sample.pod.name.clone(),
                container: sample.name.to_owned(),
            };
            let usage = counters.since(previous.unwrap_or_default(), elapsed, sample.usage.working_set_bytes);
            measured.push((key, usage));
        }

        let node = node_usage();
        let counters = UsageCounters { cpu: Duration::from_nanos(node.cpu_ns), ..UsageCounters::default() };
        let previous = std::mem::replace(&mut self.node, counters);
        if let Some(interval) = interval {
            let usage = counters.since(previous, interval, node.working_set_bytes);
            measured.push((ContainerKey::from_node(node_name), usage));
        }
        measured
    }
}

impl UsageCounters {
    fn since(self, previous: Self, elapsed: Duration, memory_bytes: u64) -> ResourceUsage {
        ResourceUsage {
            seconds: elapsed.as_secs_f32(),
            cpu_seconds: self.cpu.saturating_sub(previous.cpu).as_secs_f32(),
            throttled_seconds: self.throttled.saturating_sub(previous.throttled).as_secs_f32(),
            memory_bytes: memory_bytes as f32,
            memory_kills: self
                .memory_kills
                .saturating_sub(previous.memory_kills)
                .try_into()
                .unwrap_or(u32::MAX),
        }
    }
}
