//! TCP benchmarks: bulk throughput, small requests on keep-alive connections, and new connections.

use std::time::Duration;

use anyhow::Result;

use super::TrafficPath;
use super::iperf::iperf;
use super::topology::{HTTP_PORT, IPERF_PORT};
use crate::BenchOptions;
use crate::hosts;
use crate::process::machine_cpu_time;
use crate::report::Report;
use crate::stats::median;
use crate::wrk::{HttpStats, wrk};

/// The number of concurrent connections of wrk.
const CONNECTIONS: u32 = 64;

/// A measurement and its goals.
struct TcpCase {
    name: &'static str,
    unit: &'static str,
    /// The name of a baseline, and the required ratio of Xebec's result to its result.
    goals: &'static [(&'static str, f64)],
    lower_is_better: bool,
    run: fn(&str, u64) -> Result<f64>,
}

const CASES: [TcpCase; 5] = [
    TcpCase {
        name: "bulk, 1 stream",
        unit: "Gbit/s",
        goals: &[("haproxy, tuned", 1.0), ("DNAT", 0.85)],
        lower_is_better: false,
        run: |address, seconds| iperf(address, 1, seconds),
    },
    TcpCase {
        name: "bulk, 16 streams",
        unit: "Gbit/s",
        goals: &[("haproxy, tuned", 1.0), ("DNAT", 0.85)],
        lower_is_better: false,
        run: |address, seconds| iperf(address, 16, seconds),
    },
    TcpCase {
        name: "requests, 64 keep-alive connections",
        unit: "1000/s",
        goals: &[("haproxy, tuned", 1.0), ("haproxy", 1.2)],
        lower_is_better: false,
        run: |address, seconds| Ok(run_wrk(address, CONNECTIONS, false, seconds)?.rate / 1e3),
    },
    TcpCase {
        name: "new connections",
        unit: "1000/s",
        goals: &[("haproxy, tuned", 1.0), ("haproxy", 1.05)],
        lower_is_better: false,
        run: |address, seconds| Ok(run_wrk(address, CONNECTIONS, true, seconds)?.rate / 1e3),
    },
    TcpCase {
        name: "p50, one client",
        unit: "µs",
        goals: &[("haproxy, tuned", 1.0), ("haproxy", 1.0)],
        lower_is_better: true,
        run: |address, seconds| Ok(run_wrk(address, 1, false, seconds)?.p50_us),
    },
];

fn run_wrk(address: &str, connections: u32, close: bool, seconds: u64) -> Result<HttpStats> {
    wrk(hosts::command("client", "wrk"), &format!("http://{address}/"), connections, close, seconds)
}

/// Measures every case on all paths in alternation, and adds the table to the report.
pub(crate) fn measure(options: &BenchOptions, report: &mut Report, paths: &[TrafficPath<'_>]) -> Result<()> {
    let headers =
        ["case", "unit", "path", "result", "xebec ÷ path", "process CPU s", "machine CPU s", "goal"];
    report.start_table("TCP through a node: medians of the rounds, CPU of one round", &headers);
    for case in &CASES {
        let mut samples: Vec<PathSamples> = paths.iter().map(|_| PathSamples::default()).collect();
        for _ in 0..options.rounds {
            for (path, samples) in paths.iter().zip(&mut samples) {
                samples.record(path, || (case.run)(&(path.address)(case.port()), options.seconds))?;
            }
        }
        let xebec = median(&mut samples[0].values);
        for (path, samples) in paths.iter().zip(&mut samples) {
            report.add_row(row_cells(case, path, samples, xebec, options.rounds));
        }
    }
    Ok(())
}

impl TcpCase {
    fn port(&self) -> u16 {
        if self.unit == "Gbit/s" { IPERF_PORT } else { HTTP_PORT }
    }
}

/// The results of all rounds on one path, and their total CPU time.
#[derive(Default)]
pub(super) struct PathSamples {
    pub(super) values: Vec<f64>,
    pub(super) process_cpu: Duration,
    pub(super) machine_cpu: Duration,
}

impl PathSamples {
    pub(super) fn record(&mut self, path: &TrafficPath<'_>, run: impl FnOnce() -> Result<f64>) -> Result<()> {
        let process_cpu = || path.process.map(crate::process::ChildProcess::cpu_time).unwrap_or_default();
        let before = process_cpu();
        let machine_cpu = machine_cpu_time();
        self.values.push(run()?);
        self.process_cpu += process_cpu().saturating_sub(before);
        self.machine_cpu += machine_cpu_time().saturating_sub(machine_cpu);
        Ok(())
    }
}

fn row_cells(
    case: &TcpCase,
    path: &TrafficPath<'_>,
    samples: &mut PathSamples,
    xebec: f64,
    rounds: u32,
) -> [String; 8] {
    let value = median(&mut samples.values);
    let ratio = xebec / value;
    let goal = case.goals.iter().find(|(baseline, _)| *baseline == path.name).map(|(_, goal)| {
        let met = if case.lower_is_better { ratio <= *goal } else { ratio >= *goal };
        format!(
            "{} {goal}: {}",
            if case.lower_is_better { "≤" } else { "≥" },
            if met { "met" } else { "missed" }
        )
    });
    [
        case.name.to_owned(),
        case.unit.to_owned(),
        path.name.to_owned(),
        format!("{value:.1}"),
        format!("{ratio:.2}"),
        path.process.map_or_else(
            || "–".to_owned(),
            |_| format!("{:.2}", (samples.process_cpu / rounds).as_secs_f64()),
        ),
        format!("{:.2}", (samples.machine_cpu / rounds).as_secs_f64()),
        goal.unwrap_or_default(),
    ]
}
