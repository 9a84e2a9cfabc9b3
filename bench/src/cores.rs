//! How the writes of one master grow with its cores.
//!
//! The load program gets the same cores as the master, so both sides of the comparison carry it. Requests run on any
//! thread, but Raft, the log, the state's writer and the controllers each take the writes one after another.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::BenchOptions;
use crate::api::workload::{self, ApiWorkload};
use crate::masters::MasterGroup;
use crate::process::run_to_completion;
use crate::report::Report;
use crate::stats::median_by;

const CREATES: ApiWorkload = ApiWorkload::Create { clients: 128 };
const SERIAL_THREADS: [&str; 4] = ["xebec-raft", "xebec-log", "xebec-state", "xebec-leader"];

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let columns = [["cores", "per second", "CPU µs each"].as_slice(), &SERIAL_THREADS].concat();
    report.start_table(&format!("One master by its cores: {CREATES}"), &columns);
    // All cores come last, so that this program ends with them.
    let counts = [1, std::thread::available_parallelism()?.get()];
    let mut rounds = Vec::new();
    for _ in 0..options.rounds {
        rounds.push([run_on_cores(options, counts[0]).await?, run_on_cores(options, counts[1]).await?]);
    }
    for (side, cores) in counts.iter().enumerate() {
        let medians = (0..columns.len() - 1)
            .map(|column| format!("{:.0}", median_by(&rounds, |round| round[side][column])));
        report.add_row(std::iter::once(cores.to_string()).chain(medians));
    }
    Ok(())
}

/// The rate, then the microseconds for each create: of the process, and of each serial thread.
async fn run_on_cores(options: &BenchOptions, cores: usize) -> Result<Vec<f64>> {
    // The master inherits them.
    let cpus = format!("0-{}", cores - 1);
    let own_id = std::process::id().to_string();
    run_to_completion(Command::new("taskset").args(["--all-tasks", "--cpu-list", "--pid", &cpus, &own_id]))?;
    let masters = MasterGroup::boot(&options.xebec, 1).await?;
    let master = &masters.processes[0];
    let endpoint = masters.endpoint(0)?;
    workload::fill(&endpoint, 0).await?;
    let connections = endpoint.connect_many(CREATES.connections()).await?;
    let cpu_times =
        || std::iter::once(master.cpu_time()).chain(SERIAL_THREADS.map(|name| master.thread_cpu_time(name)));
    let before = cpu_times();
    let started_at = Instant::now();
    let count =
        CREATES.run(connections, 0, started_at + Duration::from_secs(options.seconds)).await?.count as f64;
    let each = cpu_times()
        .zip(before)
        .map(|(after, before)| after.saturating_sub(before).as_secs_f64() * 1e6 / count);
    Ok(std::iter::once(count / started_at.elapsed().as_secs_f64()).chain(each).collect())
}
