//! The most memory that a backup takes at one time. A page that several processes share counts once.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use xebec_tests::stop_flag::StopOnDrop;

use crate::process::{ChildProcess, proportional_mib};
use crate::sandbox::other_processes;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

/// Counts the processes with `word` in their command line, and while there are any, what the `servers` have gained.
pub(super) fn while_running<T>(
    word: &str,
    servers: &[&ChildProcess],
    work: impl FnOnce() -> Result<T>,
) -> Result<(T, f64)> {
    let servers_mib = || servers.iter().map(|server| server.proportional_mib()).sum::<Result<f64>>();
    let idle_mib = servers_mib()?;
    let is_over = AtomicBool::new(false);
    let sample = || {
        let mut peak_mib = 0.0_f64;
        while !is_over.load(Ordering::Relaxed) {
            let workers = other_processes()?.into_iter().filter(|id| has_argument(*id, word));
            let workers_mib: f64 = workers.filter_map(|id| proportional_mib(id).ok()).sum();
            if workers_mib > 0.0 {
                // The servers' share of the binary shrinks by what a worker gets of it.
                peak_mib = peak_mib.max(workers_mib + servers_mib()? - idle_mib);
            }
            thread::sleep(SAMPLE_INTERVAL);
        }
        anyhow::Ok(peak_mib)
    };
    thread::scope(|scope| {
        let sampler = scope.spawn(sample);
        let stop = StopOnDrop(&is_over);
        let outcome = work()?;
        drop(stop);
        Ok((outcome, sampler.join().expect("it does not panic")?))
    })
}

fn has_argument(id: i32, word: &str) -> bool {
    let line = fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default();
    line.split('\0').any(|argument| argument == word)
}
