//! Remembers how long each suite took. The longest ones begin first, so that none runs alone at the end.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use super::suite_list::{SuiteKind, SuiteSource};

/// The guesses for a suite that has never passed here.
const INTEGRATION_TEST_SECONDS: u64 = 100;
const UNIT_TEST_SECONDS: u64 = 10;

/// Seconds, by the name of the suite.
#[derive(Default)]
pub(super) struct WallTimes(BTreeMap<String, u64>);

impl WallTimes {
    /// A missing or damaged file costs only time, so it reads as an empty one.
    pub(super) fn read(file: &Path) -> Self {
        let content = fs::read(file).unwrap_or_default();
        Self(serde_json::from_slice(&content).unwrap_or_default())
    }

    pub(super) fn write(&self, file: &Path) -> Result<()> {
        Ok(fs::write(file, serde_json::to_vec_pretty(&self.0)?)?)
    }

    pub(super) fn record(&mut self, name: &str, wall_time: Duration) {
        self.0.insert(name.to_owned(), wall_time.as_secs());
    }

    pub(super) fn expected_seconds(&self, suite: &SuiteSource) -> u64 {
        let guess = match suite.kind {
            SuiteKind::Library | SuiteKind::Binary(_) => UNIT_TEST_SECONDS,
            SuiteKind::Integration(_) | SuiteKind::EndToEnd(_) => INTEGRATION_TEST_SECONDS,
        };
        self.0.get(&suite.name).copied().unwrap_or(guess)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_times_count_before_guesses() {
        let suites =
            SuiteSource::find_named(&["json", "raft", "tests/dns", "tests/pods"]).expect("they exist");
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut times = WallTimes::read(file.path());
        times.record("raft", Duration::from_secs(200));
        times.record("tests/dns", Duration::from_secs(5));
        times.write(file.path()).expect("written");

        let times = WallTimes::read(file.path());
        assert_eq!(
            Vec::from_iter(suites.iter().map(|suite| times.expected_seconds(suite))),
            [10, 200, 5, 100]
        );
    }
}
