//! The largest cluster that Kubernetes supports, on simulated nodes: how fast it fills, what it takes, and how it
//! survives the death of its leader.

pub(crate) mod fidelity;
mod observer;
mod workload;

use std::time::{Duration, Instant};

use anyhow::Result;
use clap::Args;
use clap::builder::RangedU64ValueParser;
use xebec_client::{Client, ListParams};
use xebec_model::{node, pod};

use self::observer::{ClusterObserver, time_calls_during};
use self::workload::LimitWorkload;
use crate::BenchOptions;
use crate::hollow::{HollowNodes, NodeKind};
use crate::masters::{MasterGroup, OBJECT_BYTES_METRIC};
use crate::process::ChildProcess;
use crate::report::{Report, goal_status};
use crate::stats::percentile;
use crate::wait::retry_overload;

/// A pod network with room for all nodes. The timeouts are the defaults.
const CLUSTER_CONFIG: &str = "[cluster]\npod_cidr = \"10.128.0.0/9\"\n";
/// How long the cluster rests before its memory is measured, and after its leader has died.
const REST: Duration = Duration::from_secs(60);
/// By then the work of the last joins is done, and their lists have expired.
const SETTLE_TIME: Duration = Duration::from_secs(20);
/// Three rounds of the watches' bookmarks.
const IDLE_WINDOW: Duration = Duration::from_secs(30);
const IDLE_CORES: f64 = 0.2;
const MIB: f64 = (1 << 20) as f64;

/// The options of `limit`.
#[derive(Args)]
pub(crate) struct LimitOptions {
    /// The number of nodes for `limit`. Each adds 30 pods and two Services.
    #[arg(long, default_value_t = 5000, value_parser = RangedU64ValueParser::<usize>::new().range(1..=12_000))]
    limit_nodes: usize,
    /// The number of masters for `limit`.
    #[arg(long, default_value_t = 1, value_parser = RangedU64ValueParser::<usize>::new().range(1..=5))]
    limit_masters: usize,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let LimitOptions { limit_nodes: nodes, limit_masters: master_count } = options.limit;
    let workload = LimitWorkload::for_nodes(nodes);
    report.start_table(
        &format!("{nodes} simulated nodes, {workload}; masters: {master_count}"),
        &["what", "measured", "goal", ""],
    );
    let mut masters = MasterGroup::boot_with(&options.xebec, master_count, CLUSTER_CONFIG).await?;
    let client = masters.client(0)?;
    workload.create_services(&client).await?;
    let started_at = Instant::now();
    let _nodes = HollowNodes::join(options, &masters, nodes, NodeKind::Simulated).await?;
    add_row(report, "seconds until all nodes have joined", started_at.elapsed().as_secs_f64(), None);
    add_row(
        report,
        "cores of the masters at rest, without pods",
        idle_cores(&masters).await,
        Some(IDLE_CORES),
    );
    add_row(
        report,
        "MiB of the largest master, without pods",
        largest(&masters, ChildProcess::rss_mib)?,
        None,
    );

    let observer = ClusterObserver::start(&client).await?;
    let started_at = Instant::now();
    let cpu_before = masters.cpu_time();
    let mut calls = time_calls_during(&client, workload.create_pods(&client, &observer)).await?;
    let pods = workload.pods() as f64;
    add_row(
        report,
        "seconds for each 500 pods",
        500.0 * started_at.elapsed().as_secs_f64() / pods,
        Some(1.05),
    );
    let cpu_ms = (masters.cpu_time() - cpu_before).as_secs_f64() * 1000.0;
    add_row(report, "ms of the masters' CPU for each pod", cpu_ms / pods, None);
    add_row(
        report,
        "p99 seconds from creation to Running",
        percentile(&mut observer.start_seconds()?, 99),
        Some(5.0),
    );
    add_row(report, "p99 seconds of a get or patch meanwhile", percentile(&mut calls, 99), Some(1.0));
    add_row(report, "nodes lost meanwhile", observer.take_lost_nodes()? as f64, Some(1.0));
    add_row(report, "seconds to list all pods", time_list(&client).await?, Some(30.0));

    tokio::time::sleep(REST).await;
    let stored_mib = masters.metric(OBJECT_BYTES_METRIC).await? / MIB;
    add_row(report, "MiB of objects", stored_mib, None);
    add_row(
        report,
        "MiB of the largest master, at its peak",
        largest(&masters, ChildProcess::peak_mib)?,
        Some(2048.0),
    );
    add_row(
        report,
        "MiB of the largest master, a minute later",
        largest(&masters, ChildProcess::rss_mib)?,
        Some(2.0 * stored_mib + 40.0),
    );

    add_row(
        report,
        "seconds until a killed leader serves again",
        restart_leader(&mut masters).await?,
        Some(10.0),
    );
    tokio::time::sleep(REST).await;
    add_row(report, "nodes lost in the next minute", observer.take_lost_nodes()? as f64, Some(1.0));
    add_row(report, "pods evicted in all", observer.evicted_pods()? as f64, Some(1.0));
    Ok(())
}

/// The goal is a bound that the value stays below. The row is also printed at once, since a run takes long.
fn add_row(report: &mut Report, what: &str, value: f64, goal: Option<f64>) {
    let text = |value: f64| format!("{value:.*}", if value < 100.0 && value.fract() != 0.0 { 2 } else { 0 });
    eprintln!("{what}: {}", text(value));
    let [goal, status] =
        goal.map(|goal| [format!("< {}", text(goal)), goal_status(value, goal)]).unwrap_or_default();
    report.add_row([what.to_owned(), text(value), goal, status]);
}

async fn idle_cores(masters: &MasterGroup) -> f64 {
    tokio::time::sleep(SETTLE_TIME).await;
    let before = masters.cpu_time();
    tokio::time::sleep(IDLE_WINDOW).await;
    (masters.cpu_time() - before).div_duration_f64(IDLE_WINDOW)
}

fn largest(masters: &MasterGroup, metric: fn(&ChildProcess) -> Result<f64>) -> Result<f64> {
    masters.processes.iter().try_fold(0.0, |most, master| Ok(metric(master)?.max(most)))
}

/// The master reads every pod. The client decodes only their names, which spares the cores.
async fn time_list(client: &Client) -> Result<f64> {
    let params = ListParams { fields: vec!["kind".to_owned()], ..ListParams::default() };
    let started_at = Instant::now();
    retry_overload(|| client.list(pod::KIND, "", &params)).await?;
    Ok(started_at.elapsed().as_secs_f64())
}

async fn restart_leader(masters: &mut MasterGroup) -> Result<f64> {
    let leader = masters.leader(0).await?;
    let client = masters.client(leader)?;
    client.set_servers(client.servers()[..1].to_vec());
    masters.processes[leader].kill();
    let started_at = Instant::now();
    masters.processes[leader] = masters.start(leader)?;
    retry_overload(|| client.get(node::KIND, "", "hollow-0")).await?;
    Ok(started_at.elapsed().as_secs_f64())
}
