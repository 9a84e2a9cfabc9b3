//! A first and a second backup of many small files into a folder, beside restic. And the pause of a busy database.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tempfile::TempDir;
use xebec_json::Value;

use super::cluster::VolumeCluster;
use super::database::BenchDatabase;
use super::file_tree::FileTree;
use super::memory_peak;
use crate::BenchOptions;
use crate::process::{run_to_completion, time_command};
use crate::report::{Report, goal_status};
use crate::stats::{median_by, percentile};

const TIME_GOAL: f64 = 1.0;
const MEMORY_GOAL: f64 = 0.5;
const PAUSE_GOAL_MS: f64 = 1000.0;
/// With more files than this, one round takes minutes, and is the only one.
const MAX_REPEATED_FILES: usize = 100_000;
/// Files are at rest after this long, and the leader has saved the objects.
const REST: Duration = Duration::from_secs(3);

struct BackupCost {
    seconds: f64,
    peak_mib: f64,
}

/// One backup by each program.
struct CostPair {
    xebec: BackupCost,
    restic: BackupCost,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table("Backups of a claim", &["what", "xebec", "restic", "xebec ÷ restic (goal)", ""]);
    let cluster = VolumeCluster::start(options).await?;
    let mut tree = FileTree::new(&cluster.create_folder().await?);
    for &files in &options.volumes.files {
        tree.grow_to(files)?;
        let mut first = Vec::new();
        let mut second = Vec::new();
        for _ in 0..if files > MAX_REPEATED_FILES { 1 } else { options.rounds } {
            let targets = TempDir::new_in(&cluster.dir)?;
            cluster.enable_backups(&targets.path().join("xebec"))?;
            run_to_completion(restic(&cluster, targets.path())?.arg("init"))?;
            first.push(back_up(&cluster, &tree, targets.path())?);
            tree.change_some()?;
            second.push(back_up(&cluster, &tree, targets.path())?);
        }
        add_rows(report, &format!("{files} files, first"), &first);
        add_rows(report, &format!("{files} files, second"), &second);
    }

    let size_mib = options.volumes.database_mib;
    let mut pauses = measure_pauses(options, &cluster).await?;
    for (name, percent) in [("median", 50), ("longest", 100)] {
        let pause = percentile(&mut pauses, percent);
        report.add_row([
            format!("{name} pause of a busy database of {size_mib} MiB, ms"),
            format!("{pause:.0}"),
            String::new(),
            format!("(< {PAUSE_GOAL_MS} ms)"),
            goal_status(pause, PAUSE_GOAL_MS),
        ]);
    }
    Ok(())
}

fn back_up(cluster: &VolumeCluster, tree: &FileTree, targets: &Path) -> Result<CostPair> {
    let measure = |word, servers: &[_], command: &mut Command| {
        std::thread::sleep(REST);
        let (time, peak_mib) = memory_peak::while_running(word, servers, || time_command(command))?;
        anyhow::Ok(BackupCost { seconds: time.as_secs_f64(), peak_mib })
    };
    let servers = Vec::from_iter(cluster.processes());
    Ok(CostPair {
        xebec: measure("backup-worker", &servers, &mut cluster.command("volume backup data-files-0"))?,
        restic: measure(
            "restic",
            &[],
            restic(cluster, targets)?.args(["backup", "--quiet"]).arg(&tree.root),
        )?,
    })
}

fn restic(cluster: &VolumeCluster, targets: &Path) -> Result<Command> {
    let mut restic = Command::new("restic");
    restic.arg("--repo").arg(targets.join("restic")).arg("--cache-dir").arg(targets.join("cache"));
    restic.arg("--password-file").arg(cluster.passphrase_file()?);
    Ok(restic)
}

fn add_rows(report: &mut Report, title: &str, rounds: &[CostPair]) {
    let mut add_row = |unit: &str, goal: f64, metric: fn(&BackupCost) -> f64| {
        let own = median_by(rounds, |pair| metric(&pair.xebec));
        let peer = median_by(rounds, |pair| metric(&pair.restic));
        report.add_cost_row(format!("{title}, {unit}"), own, peer, goal);
    };
    add_row("s", TIME_GOAL, |cost| cost.seconds);
    add_row("MiB", MEMORY_GOAL, |cost| cost.peak_mib);
}

/// In milliseconds. A backup fails unless it is that of one instant.
async fn measure_pauses(options: &BenchOptions, cluster: &VolumeCluster) -> Result<Vec<f64>> {
    cluster.enable_backups(&cluster.dir.path().join("target"))?;
    let database = BenchDatabase::create(cluster, "local-path", options.volumes.database_mib).await?;
    let _load = database.start_load()?;
    for _ in 0..options.rounds {
        cluster.xctl(&format!("volume backup {}", database.claim))?;
    }
    let listing: Value =
        serde_json::from_str(&cluster.xctl(&format!("volume backups {} -o json", database.claim))?)?;
    let backups = listing["backups"].as_array().context("no backups are listed")?;
    backups.iter().map(|backup| backup["pauseMillis"].as_f64().context("a backup has no pause")).collect()
}
