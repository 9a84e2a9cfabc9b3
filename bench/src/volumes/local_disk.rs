//! PostgreSQL's commits on the class `local-disk`, beside those in a folder.

use anyhow::Result;

use super::cluster::VolumeCluster;
use super::database::BenchDatabase;
use crate::BenchOptions;
use crate::report::{Report, goal_status};
use crate::stats::median;

const GOAL_RATIO: f64 = 0.85;
const DATABASE_MIB: u32 = 150;

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "Commits per second of pgbench",
        &["clients", "local-disk", "local-path", "ratio (goal)", ""],
    );
    let cluster = VolumeCluster::start(options).await?;
    let disk = BenchDatabase::create(&cluster, "local-disk", DATABASE_MIB).await?;
    let folder = BenchDatabase::create(&cluster, "local-path", DATABASE_MIB).await?;
    for clients in [1, 8] {
        let mut on_disk = Vec::new();
        let mut in_folder = Vec::new();
        for _ in 0..options.rounds {
            for (database, rates) in [(&disk, &mut on_disk), (&folder, &mut in_folder)] {
                nix::unistd::sync();
                rates.push(database.commits_per_second(clients, options.seconds)?);
            }
        }
        let own = median(&mut on_disk);
        let peer = median(&mut in_folder);
        report.add_row([
            clients.to_string(),
            format!("{own:.0}"),
            format!("{peer:.0}"),
            format!("{:.2} (≥ {GOAL_RATIO})", own / peer),
            goal_status(GOAL_RATIO, own / peer),
        ]);
    }
    Ok(())
}
