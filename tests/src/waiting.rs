//! Polls for a condition with a timeout, so that tests need no fixed sleeps.

use std::thread;
use std::time::{Duration, Instant};

/// A pause is this many times as long as the probe before it. So a probe that starts a program leaves most of the CPU
/// to the cluster that it waits for.
const PAUSE_FACTOR: u32 = 4;
const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_millis(300);

/// Calls `probe` until it succeeds and returns its value.
///
/// # Panics
/// With the last error of `probe`, after `timeout`.
pub fn eventually<T>(description: &str, timeout: Duration, probe: impl FnMut() -> anyhow::Result<T>) -> T {
    try_eventually(description, timeout, probe).unwrap_or_else(|error| panic!("{error:#}"))
}

/// Like [`eventually`], for a test that goes on after a failure.
///
/// # Errors
/// With the last error of `probe`, after `timeout`.
pub fn try_eventually<T>(
    description: &str,
    timeout: Duration,
    mut probe: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let start = Instant::now();
    loop {
        let probe_start = Instant::now();
        match probe() {
            Ok(value) => return Ok(value),
            Err(error) if start.elapsed() > timeout => {
                return Err(error.context(format!("gave up after {timeout:?} waiting for {description}")));
            }
            Err(_) => {
                thread::park_timeout((PAUSE_FACTOR * probe_start.elapsed()).clamp(MIN_PAUSE, MAX_PAUSE))
            }
        }
    }
}
