//! Applications that sleep: how soon the first client is answered, whether a client that races with their falling
//! asleep ever fails, and the memory that they keep.

mod application;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use futures::future::try_join_all;
use jiff::{SignedDuration, Timestamp};
use tokio::time::sleep;
use xebec_client::Client;
use xebec_service_routes::waking::REPORT_INTERVAL;
use xebec_sleep::{DRAIN_TIME, SleepState, unused_time};

use self::application::{SLEEP_TIME, SleepingApplication};
use crate::masters::MasterGroup;
use crate::node::NodeAgent;
use crate::pods::time_pod;
use crate::process::anonymous_mib;
use crate::report::{Report, goal_status};
use crate::stats::{as_millis, median};
use crate::{BenchOptions, idle_pods, sandbox};

const TIMED_APPLICATIONS: usize = 10;
const RACING_APPLICATIONS: usize = 50;
const CYCLES_EACH: usize = 20;
/// How far before or after a step of falling asleep a racing client connects.
const RACE_SPREAD_MS: i64 = 60;
/// A racing client keeps its connection open for longer than a deleted pod lives.
const RACE_PAUSE: Duration = Duration::from_millis(700);
const LEADER_DEATH_AFTER: Duration = Duration::from_secs(45);
const MANY_APPLICATIONS: usize = 500;
/// So many run at a time, which is within the limit of one node.
const BATCH: usize = 50;
const SETTLE_TIME: Duration = Duration::from_secs(60);

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table("Applications that sleep", &["case", "result", "÷ a pod's start", "goal", ""]);
    let (mut masters, node) = boot(&options.xebec, 3).await?;
    let client = masters.client(1)?;
    time_wakings(&client, options.rounds, report).await?;
    race(&mut masters, &client, report).await?;
    drop((masters, node));
    sandbox::end_other_processes()?;
    weigh(&options.xebec, report).await
}

async fn boot(xebec: &Path, count: usize) -> Result<(MasterGroup, NodeAgent)> {
    let masters = MasterGroup::boot(xebec, count).await?;
    let node = NodeAgent::join(xebec, &masters).await?;
    idle_pods::wait_for_system_pods(&masters.client(0)?, 1).await?;
    Ok((masters, node))
}

/// Returns when they have no pods.
async fn create_asleep(
    client: &Client,
    prefix: &str,
    count: usize,
    has_probe: bool,
) -> Result<Vec<SleepingApplication>> {
    let creations =
        (0..count).map(|index| SleepingApplication::create(client, format!("{prefix}-{index}"), has_probe));
    let applications = try_join_all(creations).await?;
    wait_until_gone(&applications).await?;
    Ok(applications)
}

async fn wait_until_gone(applications: &[SleepingApplication]) -> Result<()> {
    try_join_all(applications.iter().map(SleepingApplication::wait_until_gone)).await.map(drop)
}

/// The start of a plain pod is timed before each waking.
async fn time_wakings(client: &Client, rounds: u32, report: &mut Report) -> Result<()> {
    for (case, has_probe) in [("the first answer", false), ("with a readiness probe", true)] {
        let applications =
            create_asleep(client, &format!("probe-{has_probe}"), TIMED_APPLICATIONS, has_probe).await?;
        let mut starts = Vec::new();
        let mut wakings = Vec::new();
        for _ in 0..rounds {
            for application in &applications {
                starts.push(as_millis(time_pod(client, "plain").await?));
                sleep(Duration::from_millis(100)).await;
                let start = Instant::now();
                application.call(Duration::ZERO).await?;
                wakings.push(as_millis(start.elapsed()));
                sleep(Duration::from_millis(100)).await;
            }
            wait_until_gone(&applications).await?;
        }
        let waking = median(&mut wakings);
        let ratio = waking / median(&mut starts);
        let cells = [case.to_owned(), format!("{waking:.0} ms"), format!("{ratio:.2}"), "2".to_owned()];
        report.add_row(cells.into_iter().chain([goal_status(ratio, 2.0)]));
    }
    Ok(())
}

async fn race(masters: &mut MasterGroup, client: &Client, report: &mut Report) -> Result<()> {
    let applications = create_asleep(client, "racer", RACING_APPLICATIONS, false).await?;
    let kill_leader = async {
        sleep(LEADER_DEATH_AFTER).await;
        let leader = masters.leader(0).await?;
        masters.processes[leader].kill();
        sleep(DRAIN_TIME).await;
        masters.processes[leader] = masters.start(leader)?;
        Ok(())
    };
    let (failures, ()) =
        tokio::try_join!(try_join_all(applications.iter().map(count_failed_cycles)), kill_leader)?;
    let failures: usize = failures.iter().sum();
    report.add_row([
        format!("failed requests in {} cycles, across a leader's death", RACING_APPLICATIONS * CYCLES_EACH),
        failures.to_string(),
        String::new(),
        "0".to_owned(),
        goal_status(failures as f64, 0.5),
    ]);
    Ok(())
}

/// Connects in turns at the moment when the endpoint is withdrawn, and at that when the pod is deleted.
async fn count_failed_cycles(application: &SleepingApplication) -> Result<usize> {
    let mut failures = 0;
    application.call(Duration::ZERO).await?;
    for cycle in 0..CYCLES_EACH {
        // By then its last use is recorded.
        sleep(REPORT_INTERVAL * 3 / 2).await;
        let moment = loop {
            match application.state().await {
                Ok(Some(SleepState::Awake { used_at })) if cycle % 2 == 0 => {
                    break used_at + unused_time(SLEEP_TIME);
                }
                Ok(Some(SleepState::Asleep { since })) => break since + DRAIN_TIME,
                _ => sleep(REPORT_INTERVAL / 2).await,
            }
        };
        let offset = SignedDuration::from_millis(rand::random_range(-RACE_SPREAD_MS..=RACE_SPREAD_MS));
        sleep((moment + offset).duration_since(Timestamp::now()).try_into().unwrap_or_default()).await;
        if let Err(error) = application.call(RACE_PAUSE).await {
            eprintln!("cycle {cycle}: {error:#}");
            failures += 1;
        }
    }
    Ok(failures)
}

/// The private memory of all processes of one master and one node.
async fn weigh(xebec: &Path, report: &mut Report) -> Result<()> {
    let (masters, _node) = boot(xebec, 1).await?;
    let client = masters.client(0)?;
    let settled_mib = || async {
        sleep(SETTLE_TIME).await;
        sandbox::other_processes()?.into_iter().map(anonymous_mib).sum::<Result<f64>>()
    };
    let mut before = settled_mib().await?;
    // The first ones also fill the caches that any use of a cluster fills.
    for round in ["first", "next"] {
        for batch in 0..MANY_APPLICATIONS / BATCH {
            create_asleep(&client, &format!("{round}-{batch}"), BATCH, false).await?;
        }
        let after = settled_mib().await?;
        let growth = after - before;
        report.add_row([
            format!("memory of the {round} {MANY_APPLICATIONS}, a minute after each has run"),
            format!("{growth:.1} MiB"),
            String::new(),
            "20".to_owned(),
            goal_status(growth, 20.0),
        ]);
        before = after;
    }
    Ok(())
}
