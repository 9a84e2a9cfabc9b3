//! The results of the release check under one key, so that an interrupted or failed run resumes.
//!
//! The file is named after the key, a hash of a binary or of sources. It has a line for each result, and the last one of a check counts.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::commands::read_output;

const PASSED: &str = "passed";
const FAILED: &str = "FAILED";

/// The default one knows and records nothing.
#[derive(Default)]
pub(crate) struct ResultJournal {
    file: Option<File>,
    passed_before: BTreeSet<String>,
}

impl ResultJournal {
    pub(crate) fn open(folder: &Path, key: &str) -> Result<Self> {
        let path = folder.join(key);
        fs::create_dir_all(folder)?;
        let file = File::options().create(true).append(true).open(&path)?;
        println!("results are recorded in {}", path.display());

        let mut passed_before = BTreeSet::new();
        for (verdict, check) in fs::read_to_string(&path)?.lines().filter_map(|line| line.split_once(' ')) {
            if verdict == PASSED {
                passed_before.insert(check.to_owned());
            } else {
                passed_before.remove(check);
            }
        }
        Ok(Self { file: Some(file), passed_before })
    }

    /// Makes this run repeat the checks that have passed.
    pub(crate) fn ignore_earlier_runs(&mut self) {
        self.passed_before.clear();
    }

    /// Whether the check has passed in an earlier run.
    pub(crate) fn has_passed(&self, check: &str) -> bool {
        self.passed_before.contains(check)
    }

    pub(crate) fn record(&self, check: &str, has_passed: bool) -> Result<()> {
        let Some(mut file) = self.file.as_ref() else { return Ok(()) };
        let verdict = if has_passed { PASSED } else { FAILED };
        // One write, so that the lines of several threads do not mix.
        file.write_all(format!("{verdict} {check}\n").as_bytes()).context("cannot record a result")
    }

    /// Runs a check and records its result, unless it has passed in an earlier run.
    pub(crate) fn resume(&self, check: &str, run: impl FnOnce() -> Result<()>) -> Result<()> {
        if self.has_passed(check) {
            println!("{check}: has passed before");
            return Ok(());
        }
        let outcome = run();
        self.record(check, outcome.is_ok())?;
        outcome
    }
}

pub(crate) fn sha256(file: File) -> Result<String> {
    let output = read_output(Command::new("sha256sum").stdin(file))?;
    let (hash, _) = output.split_once(' ').context("sha256sum has printed no hash")?;
    Ok(hash.to_owned())
}

#[cfg(test)]
mod tests {
    use anyhow::bail;

    use super::*;

    #[test]
    fn only_a_last_pass_under_the_same_key_is_skipped() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = |key: &str| ResultJournal::open(folder.path(), key).expect("opened");
        let run_failing = |journal: &ResultJournal| journal.resume("seed 1", || bail!("it ran"));

        open("one").resume("seed 1", || Ok(())).expect("it passes");
        assert!(run_failing(&open("other")).is_err());
        assert!(run_failing(&open("one")).is_ok());

        let mut again = open("one");
        again.ignore_earlier_runs();
        assert!(run_failing(&again).is_err());
        assert!(!open("one").has_passed("seed 1"));
    }
}
