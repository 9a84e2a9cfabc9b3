//! Polling with a timeout.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Retries `check` until it succeeds. After the timeout, returns its last error.
pub(crate) fn eventually(subject: &str, mut check: impl FnMut() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match check() {
            Ok(()) => return Ok(()),
            Err(error) if Instant::now() > deadline => bail!("timed out waiting for {subject}: {error:#}"),
            Err(_) => std::thread::sleep(Duration::from_millis(20)),
        }
    }
}
