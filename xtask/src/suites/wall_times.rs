//! Remembers how long each suite took. The longest ones begin first, so that none runs alone at the end.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use super::TestSuite;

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

    pub(super) fn sort_longest_first(&self, suites: &mut [TestSuite]) {
        suites.sort_by_cached_key(|suite| {
            let guess =
                if suite.integration_test.is_some() { INTEGRATION_TEST_SECONDS } else { UNIT_TEST_SECONDS };
            let seconds = self.0.get(&suite.name).copied().unwrap_or(guess);
            (Reverse(seconds), suite.name.clone())
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_times_count_before_guesses() {
        let mut suites = ["api", "raft", "tests/dns", "tests/pods"].map(|name| TestSuite {
            name: name.to_owned(),
            package_dir: "package".into(),
            integration_test: name.strip_prefix("tests/").map(str::to_owned),
            executable: "program".into(),
        });
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut times = WallTimes::read(file.path());
        times.record("raft", Duration::from_secs(200));
        times.record("tests/dns", Duration::from_secs(5));
        times.write(file.path()).expect("written");

        WallTimes::read(file.path()).sort_longest_first(&mut suites);
        assert_eq!(suites.map(|suite| suite.name), ["raft", "tests/pods", "api", "tests/dns"]);
    }
}
