//! Polls for a condition with a timeout, so that tests need no fixed sleeps.

use std::thread;
use std::time::{Duration, Instant};

/// Calls `probe` until it succeeds and returns its value.
///
/// # Panics
/// With the last error of `probe`, after `timeout`.
pub fn eventually<T>(
    description: &str,
    timeout: Duration,
    mut probe: impl FnMut() -> anyhow::Result<T>,
) -> T {
    let start = Instant::now();
    loop {
        match probe() {
            Ok(value) => return value,
            Err(error) if start.elapsed() > timeout => {
                panic!("gave up after {timeout:?} waiting for {description}: {error:#}")
            }
            Err(_) => thread::park_timeout(Duration::from_millis(50)),
        }
    }
}
