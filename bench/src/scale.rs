//! How fast one master creates and schedules pods on many hollow nodes.
//!
//! The agents share the machine's cores with the master. One case therefore pauses them, which
//! compares with kube-scheduler's own benchmarks: those have no kubelets.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use clap::builder::RangedU64ValueParser;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::pod::{node_name, phase};
use xebec_client::{Client, ListParams};
use xebec_kinds::resource_table;

use crate::BenchOptions;
use crate::hollow::HollowNodes;
use crate::masters::MasterGroup;
use crate::node::pod_spec;
use crate::objects::create_many;
use crate::report::{Report, goal_status};
use crate::wait::retry_overload;

const GOAL_PODS_PER_SECOND: f64 = 2000.0;
const TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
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

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let ScaleOptions { nodes, pods, .. } = options.scale;
    ensure!(pods <= nodes * 100, "{nodes} nodes cannot hold {pods} pods: raise --nodes or lower --pods");
    report.start_table(
        &format!("{pods} pods on {nodes} hollow nodes, from the first create"),
        &[
            "agents",
            "created s",
            "scheduled s",
            "running s",
            "master CPU s",
            "master MiB",
            "scheduled/s",
            "goal",
            "",
        ],
    );
    for pauses_agents in [true, false] {
        report.add_row(measure_case(options, pauses_agents).await?);
    }
    Ok(())
}

async fn measure_case(options: &BenchOptions, pauses_agents: bool) -> Result<[String; 9]> {
    let ScaleOptions { hollow_nodes, nodes, pods } = &options.scale;
    let program =
        hollow_nodes.as_ref().context("`scale` needs --hollow-nodes: run it through `cargo xtask bench`")?;
    let masters = MasterGroup::boot_with(&options.xebec, 1, CLUSTER_CONFIG).await?;
    let agents = HollowNodes::join(program, &masters, *nodes).await?;
    let (client, master) = (masters.client(0)?, &masters.processes[0]);
    wait_for_pods(&client, "kube-system", &RUNNING).await?;
    if pauses_agents {
        agents.process.signal(Signal::SIGSTOP)?;
    }
    let (start, cpu_before) = (Instant::now(), master.cpu_time());
    create_many(&client, *pods, pod).await?;
    let created = start.elapsed();
    wait_for_pods(&client, "default", &SCHEDULED).await?;
    let (scheduled, cpu_time) = (start.elapsed(), master.cpu_time() - cpu_before);
    if !pauses_agents {
        wait_for_pods(&client, "default", &RUNNING).await?;
    }
    let seconds = |time: Duration| format!("{:.1}", time.as_secs_f64());
    Ok([
        if pauses_agents { "paused" } else { "running" }.to_owned(),
        seconds(created),
        seconds(scheduled),
        if pauses_agents { String::new() } else { seconds(start.elapsed()) },
        seconds(cpu_time),
        format!("{:.0}", master.rss_mib()?),
        format!("{:.0}", *pods as f64 / scheduled.as_secs_f64()),
        format!("> {GOAL_PODS_PER_SECOND:.0}"),
        goal_status(scheduled.as_secs_f64(), *pods as f64 / GOAL_PODS_PER_SECOND),
    ])
}

fn pod(number: usize) -> Value {
    let mut spec = pod_spec();
    spec["containers"][0]["resources"] = json!({"requests": {"cpu": "5m", "memory": "4Mi"}});
    let labels = json!({"app": format!("app-{}", number / 30)});
    json!({"apiVersion": "v1", "kind": "Pod", "spec": spec,
        "metadata": {"name": format!("pod-{number:07}"), "namespace": "default", "labels": labels}})
}

/// A point in the life of a pod.
struct PodMilestone {
    /// Selects the pods that have not reached it.
    field_selector: &'static str,
    is_reached: fn(&Object) -> bool,
}

const SCHEDULED: PodMilestone =
    PodMilestone { field_selector: "spec.nodeName=", is_reached: |pod| node_name(pod).is_some() };
const RUNNING: PodMilestone =
    PodMilestone { field_selector: "status.phase=Pending", is_reached: |pod| phase(pod) != "Pending" };

/// Lists are costly at this size, so each is followed by a wait for its last pod.
async fn wait_for_pods(client: &Client, namespace: &str, milestone: &PodMilestone) -> Result<()> {
    let resource = resource_table::find("", "pods").expect("the resource is built in");
    let params = ListParams { field_selector: milestone.field_selector.to_owned(), ..ListParams::default() };
    let deadline = Instant::now() + TIMEOUT;
    while let Some(last) = retry_overload(|| client.list(resource, namespace, &params)).await?.items.pop() {
        let read = || client.find(resource, namespace, last.name());
        while retry_overload(read).await?.is_some_and(|pod| !(milestone.is_reached)(&pod)) {
            ensure!(Instant::now() < deadline, "pod {} still has {}", last.name(), milestone.field_selector);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}
