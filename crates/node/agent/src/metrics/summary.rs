//! `/stats/summary`: the kubelet's JSON with the CPU, the memory and the claims of the node and its pods.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use xebec_apimachinery::time::rfc3339;
use xebec_json::{Value, json};
use xebec_runtime::RuntimeError;

use super::NodeMetrics;
use super::container_sample::{self, ContainerSample};
use super::volume_stats::FileSystemStats;
use crate::node::host_usage::node_usage;
use crate::node::meminfo;

/// A rate needs two samples.
const SAMPLE_WINDOW: Duration = Duration::from_secs(1);

pub(super) async fn measure(node: &NodeMetrics) -> Result<Value, RuntimeError> {
    let earlier = node.runtime.usage().await?;
    let earlier_host = node_usage();
    let start = Instant::now();
    let (volumes, ()) = tokio::join!(node.sample_volumes(), sleep(SAMPLE_WINDOW));
    let usage = node.runtime.usage().await?;
    let host = node_usage();
    let window = start.elapsed();
    let pods = node.runtime.list().await?;
    let time = rfc3339(node.clock.now());
    let earlier: HashMap<_, _> = earlier.iter().map(|it| ((&it.pod_uid, &it.id), it.usage.cpu_ns)).collect();

    let cpu = |before: u64, now: u64| {
        let rate = (now.saturating_sub(before) as f64 / window.as_secs_f64()) as u64;
        json!({"time": time, "usageNanoCores": rate, "usageCoreNanoSeconds": now})
    };
    let totals = |samples: &[ContainerSample<'_>]| {
        let sum = |value: &dyn Fn(&ContainerSample<'_>) -> u64| samples.iter().map(value).sum::<u64>();
        let before = sum(&|it| earlier.get(&(&it.pod.pod_uid, &it.run.id)).copied().unwrap_or_default());
        let memory = json!({"time": time, "workingSetBytes": sum(&|it| it.usage.working_set_bytes),
            "usageBytes": sum(&|it| it.details.memory_bytes), "rssBytes": sum(&|it| it.details.rss_bytes)});
        (
            cpu(before, sum(&|it| it.usage.cpu_ns)),
            memory,
            samples.iter().map(|it| it.run.started_at).min().map(rfc3339),
        )
    };
    let container = |sample: &ContainerSample<'_>| {
        let (cpu, memory, start) = totals(std::slice::from_ref(sample));
        json!({"name": sample.name, "startTime": start, "cpu": cpu, "memory": memory})
    };
    let samples = container_sample::join(&pods, &usage);
    let pods = samples.chunk_by(|a, b| a.pod.pod_uid == b.pod.pod_uid).map(|samples| {
        let pod = samples[0].pod;
        let (cpu, memory, start) = totals(samples);
        json!({"podRef": {"name": pod.name, "namespace": pod.namespace, "uid": pod.pod_uid}, "startTime": start,
            "cpu": cpu, "memory": memory, "containers": Value::from_iter(samples.iter().map(container)),
            "volume": Vec::from_iter(volumes.iter().filter(|volume| volume.pod_uid == pod.pod_uid))})
    });
    let text = meminfo::read();
    let available = meminfo::available_bytes(&text).unwrap_or_default();
    let [total, free, anonymous] = ["MemTotal", "MemFree", "AnonPages"]
        .map(|name| meminfo::field_bytes(&text, name).unwrap_or_default());
    // Go clients follow these pointers without a check.
    let memory = json!({"time": time, "workingSetBytes": host.working_set_bytes, "availableBytes": available,
        "usageBytes": total.saturating_sub(free), "rssBytes": anonymous});
    let node = json!({"nodeName": node.node_name, "cpu": cpu(earlier_host.cpu_ns, host.cpu_ns), "memory": memory,
        "fs": FileSystemStats::read(&node.data_dir)});
    Ok(json!({"node": node, "pods": Value::from_iter(pods)}))
}
