//! Endpoint propagation latency in a cluster with 1,000 other Services: the time from an accepted
//! change of a pod's readiness until two nodes' proxies, DNS and the ingress reflect it.
//!
//! Probes observe this with real traffic. Each one repeats its request 1 ms after the last response.

mod cluster;
mod probe;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::BenchOptions;
use crate::report::{Report, goal_status};
use crate::stats::{as_millis, percentile};
use cluster::EndpointCluster;
use probe::{PROBES, TrafficProbe};

/// How often the pod becomes ready and not ready.
const CHANGES: usize = 100;
const GOAL_MS: f64 = 200.0;
const TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The latencies of all changes in one direction, in milliseconds: until both EndpointSlices are
/// updated, until each probe sees the change, and until the slowest probe does.
struct PropagationTimes {
    slices: Vec<f64>,
    per_probe: [Vec<f64>; PROBES.len()],
    slowest: Vec<f64>,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let cluster = EndpointCluster::start(options).await?;
    let mut ready = PropagationTimes::new();
    let mut not_ready = PropagationTimes::new();
    // Warm up the caches.
    cluster.measure_change(true, &mut PropagationTimes::new()).await?;
    for _ in 0..CHANGES {
        cluster.measure_change(false, &mut not_ready).await?;
        cluster.measure_change(true, &mut ready).await?;
    }
    report.start_table(
        "Propagation of a pod's readiness, 1,000 Services, three masters",
        &["change", "seen by", "p50 ms", "p99 ms", "max ms", "p99 goal", ""],
    );
    ready.add_rows(report, "ready", Some(GOAL_MS));
    not_ready.add_rows(report, "not ready", None);
    Ok(())
}

impl PropagationTimes {
    fn new() -> Self {
        Self { slices: Vec::new(), per_probe: std::array::from_fn(|_| Vec::new()), slowest: Vec::new() }
    }

    fn add_rows(&mut self, report: &mut Report, change: &str, goal: Option<f64>) {
        let names =
            ["EndpointSlice watch"].into_iter().chain(PROBES.map(|probe| probe.name)).chain(["all probes"]);
        let times = [&mut self.slices].into_iter().chain(&mut self.per_probe).chain([&mut self.slowest]);
        for (name, times) in names.zip(times) {
            let p99 = percentile(times, 99);
            report.add_row([
                change.to_owned(),
                name.to_owned(),
                format!("{:.1}", percentile(times, 50)),
                format!("{p99:.1}"),
                format!("{:.1}", percentile(times, 100)),
                goal.map(|goal| format!("≤ {goal:.0} ms")).unwrap_or_default(),
                goal.map(|goal| goal_status(p99, goal)).unwrap_or_default(),
            ]);
        }
    }
}

impl EndpointCluster {
    /// Changes the pod's readiness and records the latencies, counted from the accepted write.
    async fn measure_change(&self, ready: bool, times: &mut PropagationTimes) -> Result<()> {
        let slices = tokio::spawn(self.wait_for_slices(ready));
        let threads = PROBES.map(|probe| std::thread::spawn(move || wait_for_traffic(probe, ready)));
        self.set_ready(ready).await?;
        let accepted = Instant::now();
        let latency = |seen: Instant| as_millis(seen.saturating_duration_since(accepted));
        times.slices.push(latency(slices.await??));
        let mut slowest: f64 = 0.0;
        for ((thread, probe), times) in threads.into_iter().zip(PROBES).zip(&mut times.per_probe) {
            let seen = tokio::task::spawn_blocking(move || thread.join()).await?;
            let seen = seen.map_err(|_| anyhow::anyhow!("probe {:?} panicked", probe.name))?;
            let elapsed = latency(seen.context(probe.name)?);
            times.push(elapsed);
            slowest = slowest.max(elapsed);
        }
        times.slowest.push(slowest);
        Ok(())
    }
}

/// Returns the time at which the probe first sees the given readiness.
fn wait_for_traffic(probe: TrafficProbe, ready: bool) -> Result<Instant> {
    probe.enter_host()?;
    let deadline = Instant::now() + TIMEOUT;
    while probe.is_served()? != ready {
        ensure!(Instant::now() < deadline, "timed out waiting for ready={ready}");
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(Instant::now())
}
