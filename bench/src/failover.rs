//! Failover time: from `kill -9` of the leader to the next accepted write. The client is connected to
//! another master and retries continuously.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use xebec_client::ClientSettings;
use xebec_kinds::resource_table;

use crate::BenchOptions;
use crate::masters::MasterGroup;
use crate::process::machine_cpu_time;
use crate::report::{Report, goal_status};
use crate::stats::{as_millis, median, percentile};
use crate::writes::config_map;

const GOAL_MS: f64 = 1500.0;
const KILLS: u32 = 5;
const TIMEOUT: Duration = Duration::from_secs(20);

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "From the leader's kill -9 to the next accepted write",
        &["p50 ms", "max ms", "machine CPU s", "goal ms", ""],
    );
    let mut masters = MasterGroup::boot(&options.xebec, 3).await?;
    let mut times = Vec::new();
    let mut cpu_time = Duration::ZERO;
    for kill in 0..KILLS * options.rounds {
        let leader = masters.leader((kill as usize) % 3).await?;
        let cpu = machine_cpu_time();
        times.push(as_millis(kill_and_write(&mut masters, leader, kill).await?));
        cpu_time += machine_cpu_time() - cpu;
        masters.processes[leader] = masters.start(leader)?;
        masters.wait_for_voters(3).await?;
    }
    let p50 = median(&mut times);
    let max = percentile(&mut times, 100);
    report.add_row([
        format!("{p50:.0}"),
        format!("{max:.0}"),
        format!("{:.2}", cpu_time.as_secs_f64() / times.len() as f64),
        format!("< {GOAL_MS:.0}"),
        goal_status(p50, GOAL_MS),
    ]);
    Ok(())
}

async fn kill_and_write(masters: &mut MasterGroup, leader: usize, kill: u32) -> Result<Duration> {
    let resource = resource_table::find("", "configmaps").expect("the resource is built in");
    let settings =
        ClientSettings { attempt_timeout: Duration::from_millis(500), ..ClientSettings::default() };
    let client = masters.client((leader + 1) % 3)?.with_settings(settings);
    client.create(resource, &config_map(&format!("before-{kill}"))?).await?;
    let start = Instant::now();
    masters.processes[leader].kill();
    for attempt in 0.. {
        match client.create(resource, &config_map(&format!("after-{kill}-{attempt}"))?).await {
            Ok(_) => break,
            Err(error) if start.elapsed() > TIMEOUT => {
                return Err(error).context("no master accepted a write after the failover");
            }
            Err(_) => {}
        }
    }
    Ok(start.elapsed())
}
