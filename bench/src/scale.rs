//! How fast one master creates and schedules pods on many hollow nodes.
//!
//! The agents share the machine's cores with the master. Two cases therefore pause them, as
//! kube-scheduler's own benchmarks have no kubelets.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use clap::builder::RangedU64ValueParser;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::pod::{condition, node_name, phase};
use xebec_client::{Client, ListParams, Patch};
use xebec_kinds::resource_table;

use crate::BenchOptions;
use crate::hollow::{HollowNodes, node_name as hollow_name};
use crate::masters::MasterGroup;
use crate::node::pod_spec;
use crate::objects::create_many;
use crate::report::{Report, goal_status};
use crate::wait::retry_overload;

const GOAL_PODS_PER_SECOND: f64 = 2000.0;
const TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The pods select nodes with this label.
const POOL_LABEL: &str = "example.com/pool";
const CONCURRENT_PATCHES: usize = 128;
/// A pod network with room for all nodes, and timeouts that outlast the pause of the agents.
const CLUSTER_CONFIG: &str =
    "[cluster]\npod_cidr = \"10.128.0.0/9\"\nnode_timeout_seconds = 600\neviction_timeout_seconds = 1200\n";

/// The options of `scale`.
#[derive(Args)]
pub(crate) struct ScaleOptions {
    /// The program `hollow_nodes`, which is built with this one.
    #[arg(long)]
    hollow_nodes: Option<PathBuf>,
    /// The number of hollow nodes for `scale`.
    #[arg(long, default_value_t = 1000, value_parser = RangedU64ValueParser::<usize>::new().range(1..=30_000))]
    nodes: usize,
    /// The number of pods for `scale`.
    #[arg(long, default_value_t = 30_000, value_parser = RangedU64ValueParser::<usize>::new().range(1..))]
    pods: usize,
}

#[derive(Clone, Copy, PartialEq)]
enum ScaleCase {
    /// All pods exist and wait for a label of the nodes. The time counts from the first label.
    WaitingPods,
    /// The time counts from the first create.
    NewPods,
    /// Like [`ScaleCase::NewPods`], while the agents start the pods.
    RunningAgents,
}

impl ScaleCase {
    fn description(self) -> &'static str {
        match self {
            Self::WaitingPods => "waiting pods, agents paused",
            Self::NewPods => "new pods, agents paused",
            Self::RunningAgents => "new pods, agents running",
        }
    }
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let ScaleOptions { nodes, pods, .. } = options.scale;
    ensure!(pods <= nodes * 100, "{nodes} nodes cannot hold {pods} pods: raise --nodes or lower --pods");
    report.start_table(
        &format!("{pods} pods on {nodes} hollow nodes"),
        &["case", "scheduled s", "running s", "master CPU s", "master MiB", "scheduled/s", "goal", ""],
    );
    for case in [ScaleCase::WaitingPods, ScaleCase::NewPods, ScaleCase::RunningAgents] {
        report.add_row(measure_case(options, case).await?);
    }
    Ok(())
}

async fn measure_case(options: &BenchOptions, case: ScaleCase) -> Result<[String; 8]> {
    let ScaleOptions { hollow_nodes, nodes, pods } = &options.scale;
    let program =
        hollow_nodes.as_ref().context("`scale` needs --hollow-nodes: run it through `cargo xtask bench`")?;
    let masters = MasterGroup::boot_with(&options.xebec, 1, CLUSTER_CONFIG).await?;
    let agents = HollowNodes::join(program, &masters, *nodes).await?;
    let (client, master) = (masters.client(0)?, &masters.processes[0]);
    wait_for_namespace(&client, "kube-system", &RUNNING).await?;
    let pauses_agents = case != ScaleCase::RunningAgents;
    if pauses_agents {
        agents.process.signal(Signal::SIGSTOP)?;
    }
    if case == ScaleCase::WaitingPods {
        create_many(&client, *pods, pod).await?;
        wait_for_all(&client, *pods, &TRIED).await?;
    } else {
        label_nodes(&client, *nodes).await?;
    }
    let (start, cpu_before) = (Instant::now(), master.cpu_time());
    if case == ScaleCase::WaitingPods {
        label_nodes(&client, *nodes).await?;
    } else {
        create_many(&client, *pods, pod).await?;
    }
    wait_for_all(&client, *pods, &SCHEDULED).await?;
    let (scheduled, cpu_time) = (start.elapsed(), master.cpu_time() - cpu_before);
    if !pauses_agents {
        wait_for_all(&client, *pods, &RUNNING).await?;
    }
    let seconds = |time: Duration| format!("{:.1}", time.as_secs_f64());
    Ok([
        case.description().to_owned(),
        seconds(scheduled),
        if pauses_agents { String::new() } else { seconds(start.elapsed()) },
        seconds(cpu_time),
        format!("{:.0}", master.rss_mib()?),
        format!("{:.0}", *pods as f64 / scheduled.as_secs_f64()),
        format!("> {GOAL_PODS_PER_SECOND:.0}"),
        goal_status(scheduled.as_secs_f64(), *pods as f64 / GOAL_PODS_PER_SECOND),
    ])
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
    is_reached: |pod| condition(pod, "PodScheduled").is_some(),
};
const SCHEDULED: PodMilestone =
    PodMilestone { field_selector: "spec.nodeName=", is_reached: |pod| node_name(pod).is_some() };
const RUNNING: PodMilestone =
    PodMilestone { field_selector: "status.phase=Pending", is_reached: |pod| phase(pod) != "Pending" };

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
    let (read, deadline) = (|| client.find(resource, namespace, name), Instant::now() + TIMEOUT);
    while retry_overload(read).await?.is_some_and(|pod| !(milestone.is_reached)(&pod)) {
        ensure!(Instant::now() < deadline, "pod {name} still has {}", milestone.field_selector);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
