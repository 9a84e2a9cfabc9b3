//! A deterministic simulation of a cluster. A seed decides every fault, delay and request, so it replays exactly.
//!
//! ```text
//! workload ─► RaftNode ─► openraft ─► log writer, write-ahead log ─► system_calls ─► disk
//!                │            └─────► state machine, state writer ─► state_disk
//!                └─► gRPC services ◄─► network
//! ```
//!
//! All members run on one thread, in paused time. Only sled, HTTP/2 and TLS are left out. Each seed has a process of
//! its own, because tokio takes its randomness from a counter of the process.
//!
//! Even seeds run with the shipped settings. Odd ones run with short timeouts, which more faults outlast.
//!
//! `XEBEC_SIMULATION_SEED` sets the first seed, and `XEBEC_SIMULATION_SEEDS` their number. `cargo xtask simulate` sets both.

mod cluster;
mod disk;
mod faults;
pub(crate) mod host;
pub(crate) mod network;
mod random;
pub(crate) mod runtime;
pub(crate) mod state_disk;
pub(crate) mod system_calls;
mod workload;

use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, thread};

use self::cluster::SimulatedCluster;
use self::workload::Workload;
use crate::RaftSettings;
use crate::tests::QUICK;

const SEED_VARIABLE: &str = "XEBEC_SIMULATION_SEED";
const DEFAULT_SEEDS: u64 = 8;
/// A defect that many seeds find would otherwise bury the first report.
const MAX_FAILURES: usize = 3;

fn number_from_env(variable: &str) -> Option<u64> {
    env::var(variable).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{variable}={text}")))
}

#[test]
#[ignore = "runs only as the child of the tests below"]
fn one_seed() {
    let Some(seed) = number_from_env(SEED_VARIABLE) else { return };
    // A task that panics must fail the seed too.
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        std::process::exit(1);
    }));
    let dir = env::current_dir().expect("the parent has made a folder");
    let settings = if seed.is_multiple_of(2) { RaftSettings::SHIPPED } else { QUICK };
    let run = move || {
        random::seed(seed);
        system_calls::begin_simulation();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.expect("a runtime").block_on(async {
            let mut cluster = Box::pin(SimulatedCluster::boot(dir, settings)).await;
            let workload = Workload::start();
            Box::pin(faults::inject_schedule(&mut cluster)).await;
            workload.finish(&cluster).await;
        });
    };
    // A new thread has drawn no keys for its hash maps yet.
    thread::spawn(run).join().expect("a panic ends the process");
}

/// The trace of a seed, as an error if it fails.
fn simulate(seed: u64) -> Result<String, String> {
    let dir = tempfile::tempdir().expect("temporary folder");
    let mut child = Command::new(env::current_exe().expect("this program"));
    child.args(["tests::simulation::one_seed", "--exact", "--ignored", "--nocapture"]);
    let output = child.env(SEED_VARIABLE, seed.to_string()).current_dir(&dir).output().expect("it starts");
    let trace = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() { Ok(trace) } else { Err(format!("seed {seed} fails:\n{trace}")) }
}

#[test]
fn no_schedule_loses_a_write_or_shows_a_stale_one() {
    let first = number_from_env(SEED_VARIABLE).unwrap_or(0);
    let next = AtomicU64::new(first);
    let end = first + number_from_env("XEBEC_SIMULATION_SEEDS").unwrap_or(DEFAULT_SEEDS);
    let run = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let failures = seeds.take_while(|seed| *seed < end).filter_map(|seed| simulate(seed).err());
        failures.take(MAX_FAILURES).collect::<Vec<_>>()
    };
    let failures: Vec<String> = thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let threads: Vec<_> = (0..cores).map(|_| scope.spawn(run)).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("it does not panic")).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn seed_replays_exactly() {
    let [first, again, other] =
        [100, 100, 101].map(|seed| simulate(seed).unwrap_or_else(|why| panic!("{why}")));
    assert_eq!(first, again);
    assert_ne!(first, other);
}
