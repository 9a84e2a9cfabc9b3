//! Moves of a claim between two nodes. The peer is rsync between two folders: a copy while the pod would run, and a
//! last one that finds nothing new.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use tempfile::TempDir;
use xebec_client::Reason;
use xebec_model::{condition, pod};

use super::cluster::VolumeCluster;
use super::database::BenchDatabase;
use super::file_tree::FileTree;
use crate::BenchOptions;
use crate::process::{ChildProcess, time_command};
use crate::report::{Report, goal_status};
use crate::stats::median_by;

const ABSENCE_GOAL_SECONDS: f64 = 3.0;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(600);

struct MoveTimes {
    total: Duration,
    /// From the eviction of the pod until its successor is ready.
    absence: Duration,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table("Moves of a claim", &["what", "xebec", "rsync", "goal", ""]);
    let mut cluster = VolumeCluster::start(options).await?;
    let files = *options.volumes.files.first().context("--files needs a number")?;
    let mut tree = FileTree::new(&cluster.create_folder().await?);
    tree.grow_to(files)?;
    cluster.add_node().await?;
    let mut own = Vec::new();
    let mut peer = Vec::new();
    let mut source = FileTree::new(&cluster.dir.path().join("source"));
    source.grow_to(files)?;
    for _ in 0..options.rounds {
        own.push(move_to_other_node(&cluster, "files-0", "data-files-0").await?);
        peer.push(move_with_rsync(&cluster, &source)?);
    }
    add_rows(report, &format!("{files} files"), &own, &peer);

    let size_mib = options.volumes.database_mib;
    let database = BenchDatabase::create(&cluster, "local-path", size_mib).await?;
    let mut idle = Vec::new();
    let mut busy = Vec::new();
    for _ in 0..options.rounds {
        idle.push(move_to_other_node(&cluster, &database.pod, &database.claim).await?);
        let _load = database.start_load()?;
        busy.push(move_to_other_node(&cluster, &database.pod, &database.claim).await?);
    }
    add_rows(report, &format!("an idle database of {size_mib} MiB"), &idle, &[]);
    add_rows(report, &format!("a busy database of {size_mib} MiB"), &busy, &[]);
    Ok(())
}

async fn move_to_other_node(cluster: &VolumeCluster, name: &str, claim: &str) -> Result<MoveTimes> {
    let first = cluster.client.get(pod::KIND, "default", name).await?;
    let target = if pod::spec::NODE_NAME.get(&first) == "n1" { "n2" } else { "n1" };
    let log = cluster.dir.path().join("move.log");
    nix::unistd::sync();
    let start = Instant::now();
    let _command = ChildProcess::start(&mut cluster.command(&format!("volume move {claim} {target}")), &log)?;
    let mut present_at = start;
    while start.elapsed() < TIMEOUT {
        let asked_at = Instant::now();
        match cluster.client.get(pod::KIND, "default", name).await {
            Ok(pod) if pod.uid() == first.uid() && !pod.is_terminating() => present_at = asked_at,
            Ok(pod) if pod.uid() != first.uid() && condition::is_true(&pod, "Ready") => {
                return Ok(MoveTimes { total: start.elapsed(), absence: present_at.elapsed() });
            }
            Err(error) if error.reason != Reason::NotFound => return Err(error.into()),
            _ => {}
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    anyhow::bail!("the move does not end: {}", std::fs::read_to_string(log)?)
}

/// Like a move, it ends when the copy is on the disk.
fn move_with_rsync(cluster: &VolumeCluster, source: &FileTree) -> Result<MoveTimes> {
    let target = TempDir::new_in(&cluster.dir)?;
    let mut rsync = Command::new("sh");
    rsync
        .args(["-c", r#"rsync -aHAXS --delete "$0" "$1" && sync -f "$1""#])
        .arg(&source.root)
        .arg(target.path());
    let first = time_command(&mut rsync)?;
    let last = time_command(&mut rsync)?;
    Ok(MoveTimes { total: first + last, absence: last })
}

fn add_rows(report: &mut Report, title: &str, own: &[MoveTimes], peer: &[MoveTimes]) {
    let mut add_row = |what: &str, goal: Option<f64>, metric: fn(&MoveTimes) -> Duration| {
        let seconds = |rounds| median_by(rounds, |times| metric(times).as_secs_f64());
        report.add_row([
            format!("{title}, {what}, s"),
            format!("{:.1}", seconds(own)),
            if peer.is_empty() { String::new() } else { format!("{:.1}", seconds(peer)) },
            goal.map(|goal| format!("< {goal}")).unwrap_or_default(),
            goal.map(|goal| goal_status(seconds(own), goal)).unwrap_or_default(),
        ]);
    };
    add_row("in all", None, |times| times.total);
    add_row("without the pod", Some(ABSENCE_GOAL_SECONDS), |times| times.absence);
}
