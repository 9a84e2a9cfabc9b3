//! The CPU time of a cluster in which nothing happens, compared with an earlier release.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use tempfile::TempDir;

use crate::masters::MasterGroup;
use crate::node::{NODE_NAMES, NodeAgent};
use crate::process::process_cpu_time;
use crate::report::Report;
use crate::startup::start_host;
use crate::stats::{as_millis, median};
use crate::{BenchOptions, idle_pods, sandbox};

const PODS: usize = 30;
/// By then the leader has spread the system pods over the nodes, and the last write is on disk.
const SETTLE_TIME: Duration = Duration::from_secs(60);
/// The longest interval of any frequent work.
const WINDOW: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
enum RestingCluster {
    ThreeMasters,
    SingleHost,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "CPU time of all processes at rest",
        &["cluster", "ms a second", "the earlier release's", "ratio", ""],
    );
    for (cluster, title, goal_ratio) in [
        (RestingCluster::ThreeMasters, format!("three masters, two nodes and {PODS} pods"), 0.33),
        (RestingCluster::SingleHost, "a host of `xebec up`".to_owned(), 0.2),
    ] {
        let mut own = Vec::new();
        let mut earlier = Vec::new();
        for _ in 0..options.rounds {
            own.push(run_round(&options.xebec, cluster).await?);
            if let Some(xebec) = &options.earlier_xebec {
                earlier.push(run_round(xebec, cluster).await?);
            }
        }
        if earlier.is_empty() {
            report.add_row([title, format!("{:.1}", median(&mut own))]);
        } else {
            report.add_cost_row(title, median(&mut own), median(&mut earlier), goal_ratio);
        }
    }
    Ok(())
}

/// Drops its own clients before it measures, because they send pings.
async fn run_round(xebec: &Path, cluster: RestingCluster) -> Result<f64> {
    let millis = match cluster {
        RestingCluster::ThreeMasters => {
            let masters = MasterGroup::boot(xebec, 3).await?;
            let _first = NodeAgent::join(xebec, &masters).await?;
            let _second = NodeAgent::join_second(xebec, &masters).await?;
            idle_pods::wait_for_system_pods(&masters.client(0)?, NODE_NAMES.len()).await?;
            idle_pods::run(&masters.client(0)?, PODS).await?;
            cpu_millis_a_second().await?
        }
        RestingCluster::SingleHost => {
            let dir = TempDir::with_prefix("xebec-bench-up-")?;
            let (_process, client) = start_host(xebec, dir.path()).await?;
            idle_pods::wait_for_system_pods(&client, 1).await?;
            drop(client);
            cpu_millis_a_second().await?
        }
    };
    sandbox::end_other_processes()?;
    Ok(millis)
}

async fn cpu_millis_a_second() -> Result<f64> {
    tokio::time::sleep(SETTLE_TIME).await;
    let processes = sandbox::other_processes()?;
    let total = || processes.iter().map(|id| process_cpu_time(*id)).sum::<Result<Duration>>();
    let before = total()?;
    let start = Instant::now();
    tokio::time::sleep(WINDOW).await;
    Ok(as_millis(total()? - before) / start.elapsed().as_secs_f64())
}
