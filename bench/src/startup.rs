//! Startup time: of a restarted master until it serves a linearizable read, and of `xebec up` in an
//! empty directory until its node is Ready.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tempfile::TempDir;
use xebec_client::{Client, ClientSettings};
use xebec_kinds::resource_table;

use crate::BenchOptions;
use crate::masters::{MasterGroup, POLL_INTERVAL};
use crate::node::{NODE_NAMES, wait_until_ready};
use crate::process::ChildProcess;
use crate::report::{Report, goal_status};
use crate::stats::{as_millis, median};

const MASTER_GOAL_MS: f64 = 300.0;
const UP_GOAL_MS: f64 = 1000.0;
const TIMEOUT: Duration = Duration::from_secs(20);

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table("From exec to ready", &["case", "ms", "CPU ms", "goal ms", ""]);
    let mut restart_ms = vec![];
    let mut up_ms = vec![];
    let mut restart_cpu_ms = vec![];
    let mut up_cpu_ms = vec![];
    for _ in 0..options.rounds {
        let (elapsed, cpu) = time_master_restart(&options.xebec).await?;
        restart_ms.push(elapsed);
        restart_cpu_ms.push(cpu);
        let (elapsed, cpu) = time_xebec_up(&options.xebec).await?;
        up_ms.push(elapsed);
        up_cpu_ms.push(cpu);
    }
    add_row(report, "a bootstrapped master", &mut restart_ms, &mut restart_cpu_ms, MASTER_GOAL_MS);
    add_row(report, "`xebec up`, empty directory, node Ready", &mut up_ms, &mut up_cpu_ms, UP_GOAL_MS);
    Ok(())
}

fn add_row(report: &mut Report, case: &str, times: &mut [f64], cpu: &mut [f64], goal: f64) {
    let p50 = median(times);
    report.add_row([
        case.to_owned(),
        format!("{p50:.0}"),
        format!("{:.0}", median(cpu)),
        format!("< {goal:.0}"),
        goal_status(p50, goal),
    ]);
}

/// Returns the elapsed time and the CPU time in milliseconds.
async fn time_master_restart(xebec: &Path) -> Result<(f64, f64)> {
    let mut masters = MasterGroup::boot(xebec, 1).await?;
    masters.processes[0].kill();
    let client = with_short_deadline(masters.client(0)?);
    let start = Instant::now();
    masters.processes[0] = masters.start(0)?;
    wait_for_read(&client).await?;
    Ok((as_millis(start.elapsed()), as_millis(masters.processes[0].cpu_time())))
}

/// Makes a client fail fast, so that its back-off does not add to the measured time.
fn with_short_deadline(client: Client) -> Client {
    let settings = ClientSettings {
        deadline: POLL_INTERVAL,
        attempt_timeout: Duration::from_secs(1),
        ..ClientSettings::default()
    };
    client.with_settings(settings)
}

async fn wait_for_read(client: &Client) -> Result<()> {
    let resource = resource_table::find("", "namespaces").expect("the resource is built in");
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match client.get(resource, "", "default").await {
            Ok(_) => return Ok(()),
            Err(error) if Instant::now() > deadline => {
                return Err(error).context("the master does not respond");
            }
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Returns the elapsed time and the CPU time in milliseconds.
async fn time_xebec_up(xebec: &Path) -> Result<(f64, f64)> {
    let dir = TempDir::with_prefix("xebec-bench-up-")?;
    let start = Instant::now();
    let (process, _) = start_host(xebec, dir.path()).await?;
    Ok((as_millis(start.elapsed()), as_millis(process.cpu_time())))
}

/// Runs `xebec up` in an empty directory, and waits until its node is Ready.
pub(crate) async fn start_host(xebec: &Path, dir: &Path) -> Result<(ChildProcess, Client)> {
    let kubeconfig = dir.join("data/admin.kubeconfig");
    let start = Instant::now();
    let process = ChildProcess::start(
        Command::new(xebec).arg("up").arg("--data-dir").arg(dir.join("data")),
        &dir.join("log"),
    )?;
    while !kubeconfig.exists() {
        anyhow::ensure!(start.elapsed() < TIMEOUT, "timed out waiting for the kubeconfig");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let client = Client::from_kubeconfig(&kubeconfig)?;
    wait_until_ready(&client, NODE_NAMES[0], TIMEOUT).await?;
    Ok((process, client))
}
