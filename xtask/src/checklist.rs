//! Runs checks one after the other, and prints the verdict and the duration of each. A failure does not
//! keep the later ones from running.

use std::time::Instant;

use anyhow::{Result, ensure};

/// The checks of one task that have failed so far.
pub(crate) struct Checklist {
    task: &'static str,
    failed: Vec<String>,
}

impl Checklist {
    pub(crate) fn new(task: &'static str) -> Self {
        Self { task, failed: Vec::new() }
    }

    pub(crate) fn run(&mut self, name: &str, check: impl FnOnce() -> Result<()>) {
        let start = Instant::now();
        let outcome = check();
        let verdict = if outcome.is_ok() { "ok" } else { "FAILED" };
        println!("{}: {name}: {verdict} ({:.1} s)", self.task, start.elapsed().as_secs_f32());
        if let Err(error) = outcome {
            println!("{error:#}");
            self.failed.push(name.to_owned());
        }
    }

    /// # Errors
    /// Names the checks that failed.
    pub(crate) fn finish(self) -> Result<()> {
        ensure!(self.failed.is_empty(), "{} failed: {}", self.task, self.failed.join(", "));
        Ok(())
    }
}
