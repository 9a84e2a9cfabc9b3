//! What the history of changes costs: the writes of the API benchmark, with it and without it.

use anyhow::Result;

use super::MeasuredServer;
use super::workload::{ApiWorkload, WORKLOADS};
use crate::BenchOptions;
use crate::masters::MasterGroup;
use crate::report::Report;
use crate::stats::median_by;

const NO_HISTORY: &str = "[cluster]\nhistory_days = 0\n";
/// The smallest history is full before the first workload, so the writes also pay for forgetting older ones.
const HISTORIES: [(&str, &str); 2] = [("with room", ""), ("full", "[cluster]\nhistory_size = \"16Mi\"\n")];
/// The changes that fill the smallest history.
const MIN_OBJECTS: usize = 16 << 10;

/// Runs the benchmark and adds its tables to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let columns = ["history", "masters", "what", "cost", "CPU µs each: with / without"];
    report.start_table("The history of changes", &columns);
    for ((name, settings), members) in HISTORIES.into_iter().flat_map(|it| [(it, 1), (it, 3)]) {
        let mut rounds = Vec::new();
        for _ in 0..options.rounds {
            rounds.push(run_round(options, members, settings).await?);
        }
        for (index, workload) in writes().enumerate() {
            let [with, without] = [0, 1].map(|side| median_by(&rounds, |round| round[side][index]));
            let cost = median_by(&rounds, |round| 100.0 * (round[0][index] / round[1][index] - 1.0));
            report.add_row([
                name.to_owned(),
                members.to_string(),
                workload.to_string(),
                format!("{cost:.1}%"),
                format!("{with:.0} / {without:.0}"),
            ]);
        }
    }
    Ok(())
}

fn writes() -> impl Iterator<Item = ApiWorkload> {
    WORKLOADS
        .into_iter()
        .filter(|it| !matches!(it, ApiWorkload::List { .. } | ApiWorkload::Get | ApiWorkload::Watch))
}

/// The CPU time of a write of each workload. Both clusters work at the same time, since the speed of a machine
/// changes from minute to minute by more than the difference.
async fn run_round(options: &BenchOptions, members: usize, settings: &'static str) -> Result<[Vec<f64>; 2]> {
    let with = MasterGroup::boot_with(&options.xebec, members, settings).await?;
    let without = MasterGroup::boot_beside(&options.xebec, members, NO_HISTORY).await?;
    let with = MeasuredServer::from_masters(&with).await?;
    let without = MeasuredServer::from_masters(&without).await?;
    let objects = options.objects.max(MIN_OBJECTS);
    tokio::try_join!(with.fill(objects), without.fill(objects))?;
    let mut pairs = Vec::new();
    for workload in writes() {
        let (with, without) = tokio::try_join!(with.run(workload, options), without.run(workload, options))?;
        pairs.push((with.cpu_us_each, without.cpu_us_each));
    }
    Ok(pairs.into_iter().unzip::<_, _, Vec<_>, Vec<_>>().into())
}
