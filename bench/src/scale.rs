//! How fast one master creates and schedules pods on many simulated nodes.
//!
//! The nodes share the machine's cores with the master. They are therefore paused while the scheduler is
//! measured, as kube-scheduler's own benchmarks have no kubelets.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::RangedU64ValueParser;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use nix::sys::signal::Signal;
use xebec_apimachinery::object::Object;
use xebec_client::{Client, ListParams, Patch};
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_model::pod::{node_name, phase};
use xebec_model::{PodPhase, condition};

use crate::BenchOptions;
use crate::hollow::{HollowNodes, NodeKind, node_name as hollow_name};
use crate::masters::MasterGroup;
use crate::node::pod_spec;
use crate::objects::create_many;
use crate::process::ChildProcess;
use crate::report::{Report, goal_status};
use crate::wait::retry_overload;

const GOAL_PODS_PER_SECOND: f64 = 2000.0;
const TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A master keeps the changes of the last half minute for its watchers, and returns free memory every ten seconds. So
/// its memory right after a burst grows with the burst's speed.
const REST: Duration = Duration::from_secs(60);
/// The pods select nodes with this label.
const POOL_LABEL: &str = "example.com/pool";
const CONCURRENT_PATCHES: usize = 128;
/// A pod network with room for all nodes, and timeouts that outlast the pause of the agents.
const CLUSTER_CONFIG: &str =
    "[cluster]\npod_cidr = \"10.128.0.0/9\"\nnode_timeout_seconds = 600\neviction_timeout_seconds = 1200\n";

/// The options of `scale`.
#[derive(Args)]
pub(crate) struct ScaleOptions {
    /// The number of simulated nodes for `scale` and `kwok`.
    #[arg(long, default_value_t = 1000, value_parser = RangedU64ValueParser::<usize>::new().range(1..=30_000))]
    pub(crate) nodes: usize,
    /// The number of pods for `scale` and `kwok`.
    #[arg(long, default_value_t = 30_000, value_parser = RangedU64ValueParser::<usize>::new().range(1..))]
    pub(crate) pods: usize,
}

/// Runs the benchmark and adds its tables to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let ScaleOptions { nodes, pods, .. } = options.scale;
    ensure!(pods <= nodes * 100, "{nodes} nodes cannot hold {pods} pods: raise --nodes or lower --pods");
    let headers = ["pods", "seconds", "master CPU s", "master MiB", "a minute later", "pods/s", "goal", ""];
    report.start_table(&format!("Scheduling {pods} pods on {nodes} paused simulated nodes"), &headers);
    report.add_row(measure_waiting_pods(options).await?);
    report.add_row(measure_new_pods(options).await?);
    Ok(())
}

/// All pods exist, and wait for a label of the nodes. The time counts from the first label.
async fn measure_waiting_pods(options: &BenchOptions) -> Result<[String; 8]> {
    let ScaleOptions { nodes, pods, .. } = options.scale;
    let (masters, agents, client) = boot(options).await?;
    agents.process.signal(Signal::SIGSTOP)?;
    create_many(&client, pods, pod).await?;
    wait_for_all(&client, pods, &TRIED).await?;
    let stopwatch = MasterStopwatch::start(&masters);
    label_nodes(&client, nodes).await?;
    wait_for_all(&client, pods, &SCHEDULED).await?;
    stopwatch.row("waiting", pods).await
}

/// The time counts from the first create.
async fn measure_new_pods(options: &BenchOptions) -> Result<[String; 8]> {
    let ScaleOptions { nodes, pods, .. } = options.scale;
    let (masters, agents, client) = boot(options).await?;
    agents.process.signal(Signal::SIGSTOP)?;
    label_nodes(&client, nodes).await?;
    let stopwatch = MasterStopwatch::start(&masters);
    create_many(&client, pods, pod).await?;
    wait_for_all(&client, pods, &SCHEDULED).await?;
    stopwatch.row("with their creation", pods).await
}

async fn boot(options: &BenchOptions) -> Result<(MasterGroup, HollowNodes, Client)> {
    let masters = MasterGroup::boot_with(&options.xebec, 1, CLUSTER_CONFIG).await?;
    let agents = HollowNodes::join(options, &masters, options.scale.nodes, NodeKind::Simulated).await?;
    let client = masters.client(0)?;
    wait_for_namespace(&client, "kube-system", &RUNNING).await?;
    Ok((masters, agents, client))
}

/// Measures time, and what the master uses meanwhile.
struct MasterStopwatch<'a> {
    master: &'a ChildProcess,
    started_at: Instant,
    cpu_before: Duration,
}

impl<'a> MasterStopwatch<'a> {
    fn start(masters: &'a MasterGroup) -> Self {
        let master = &masters.processes[0];
        Self { master, started_at: Instant::now(), cpu_before: master.cpu_time() }
    }

    async fn row(&self, case: &str, pods: usize) -> Result<[String; 8]> {
        let time = self.started_at.elapsed();
        let cpu_time = self.master.cpu_time() - self.cpu_before;
        let [seconds, cpu_seconds] = [time, cpu_time].map(|time| format!("{:.1}", time.as_secs_f64()));
        let [memory, rate] =
            [self.master.rss_mib()?, pods as f64 / time.as_secs_f64()].map(|it| format!("{it:.0}"));
        tokio::time::sleep(REST).await;
        let memory_later = format!("{:.0}", self.master.rss_mib()?);
        let status = goal_status(time.as_secs_f64(), pods as f64 / GOAL_PODS_PER_SECOND);
        Ok([
            case.to_owned(),
            seconds,
            cpu_seconds,
            memory,
            memory_later,
            rate,
            format!("> {GOAL_PODS_PER_SECOND:.0}"),
            status,
        ])
    }
}

async fn label_nodes(client: &Client, count: usize) -> Result<()> {
    let resource = resource_table::find("", "nodes").expect("the resource is built in");
    let patch = &Patch::Merge(json!({"metadata": {"labels": {POOL_LABEL: "a"}}}));
    let label = |name: String| async move {
        retry_overload(|| client.patch(resource, "", &name, patch)).await.map(drop)
    };
    let patches = stream::iter(0..count).map(hollow_name).map(label);
    Ok(patches.buffer_unordered(CONCURRENT_PATCHES).try_collect().await?)
}

fn pod_name(number: usize) -> String {
    format!("pod-{number:07}")
}

fn pod(number: usize) -> Value {
    let mut spec = pod_spec();
    spec["containers"][0]["resources"] = json!({"requests": {"cpu": "5m", "memory": "4Mi"}});
    spec["nodeSelector"] = json!({POOL_LABEL: "a"});
    let labels = json!({"app": format!("app-{}", number / 30)});
    json!({"apiVersion": "v1", "kind": "Pod", "spec": spec,
        "metadata": {"name": pod_name(number), "namespace": "default", "labels": labels}})
}

/// A point in the life of a pod.
struct PodMilestone {
    /// Selects at least the pods that have not reached it.
    field_selector: &'static str,
    is_reached: fn(&Object) -> bool,
}

const TRIED: PodMilestone = PodMilestone {
    field_selector: "spec.nodeName=",
    is_reached: |pod| condition::find(pod, "PodScheduled").is_some(),
};
const SCHEDULED: PodMilestone =
    PodMilestone { field_selector: "spec.nodeName=", is_reached: |pod| node_name(pod).is_some() };
const RUNNING: PodMilestone = PodMilestone {
    field_selector: "status.phase=Pending",
    is_reached: |pod| phase(pod) != PodPhase::Pending,
};

async fn wait_for_all(client: &Client, count: usize, milestone: &PodMilestone) -> Result<()> {
    // The last pod comes first, since a list of all that wait would take a core from the master.
    wait_for_pod(client, "default", &pod_name(count - 1), milestone).await?;
    wait_for_namespace(client, "default", milestone).await
}

async fn wait_for_namespace(client: &Client, namespace: &str, milestone: &PodMilestone) -> Result<()> {
    let resource = resource_table::find("", "pods").expect("the resource is built in");
    let params = ListParams { field_selector: milestone.field_selector.to_owned(), ..ListParams::default() };
    loop {
        let pods = retry_overload(|| client.list(resource, namespace, &params)).await?.items;
        let Some(last) = pods.iter().rfind(|pod| !(milestone.is_reached)(pod)) else { return Ok(()) };
        wait_for_pod(client, namespace, last.name(), milestone).await?;
    }
}

async fn wait_for_pod(client: &Client, namespace: &str, name: &str, milestone: &PodMilestone) -> Result<()> {
    let resource = resource_table::find("", "pods").expect("the resource is built in");
    let read = || client.find(resource, namespace, name);
    let deadline = Instant::now() + TIMEOUT;
    while retry_overload(read).await?.is_some_and(|pod| !(milestone.is_reached)(&pod)) {
        ensure!(Instant::now() < deadline, "pod {name} still has {}", milestone.field_selector);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
