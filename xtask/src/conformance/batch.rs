//! Divides the selected tests into batches. Each batch gets a cluster in a sandbox of its own, where this program
//! runs again as `cargo xtask conformance-batch`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::api_suites::API_SUITES;
use super::demo_cluster::{ClusterLayout, DemoCluster};
use super::selection::TestSet;
use super::suite::{ConformanceSuite, TestResults};
use crate::commands::{WorkspaceDirs, run_checked};

/// An interrupted run loses the results of its open batches, and each batch costs the boot of a cluster.
const MAX_PARALLEL_TESTS: usize = 120;
const MAX_SERIAL_TESTS: usize = 25;

/// Parts of the names of tests that do little but wait, for up to half an hour.
const WAITING_TESTS: [&str; 5] = [
    "cap back-off at MaxContainerBackOff",
    "back-off timer reset on image update",
    "InClusterConfig with token rotation",
    "exec idle connections",
    "fail non-optional pod creation",
];

/// Parts of the names of tests that run alone on their cluster. Kubernetes does not mark the last one, but its ten
/// workers take all the CPU time of a small machine, and the pods of other tests request none.
const SERIAL_TESTS: [&str; 3] = ["[Serial]", "[Disruptive]", "execute 1000 times in a container"];

const REQUEST_FILE: &str = "request.json";
const RESULTS_FILE: &str = "results.json";

/// Tests that share a cluster.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct TestBatch {
    needs: TestNeeds,
    pub(super) names: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct TestNeeds {
    runner: TestRunner,
    layout: ClusterLayout,
}

/// Batches begin in this order, the longest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum TestRunner {
    /// All of the [`WAITING_TESTS`] at once.
    WaitingGinkgo,
    SerialGinkgo,
    /// An index of [`API_SUITES`].
    ApiSuite(usize),
    ParallelGinkgo,
}

/// What is the same for all batches of a run. The files must exist, because a sandbox downloads nothing.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct BatchSettings {
    pub(super) scripts: PathBuf,
    pub(super) binary: PathBuf,
    pub(super) programs: PathBuf,
    pub(super) images: PathBuf,
    pub(super) jobs: u32,
    pub(super) minutes: u32,
}

#[derive(Serialize, Deserialize)]
struct BatchRequest {
    batch: TestBatch,
    settings: BatchSettings,
}

impl TestRunner {
    fn for_test(name: &str) -> Self {
        if let Some(index) = API_SUITES.iter().position(|api| name.starts_with(api.prefix)) {
            Self::ApiSuite(index)
        } else if SERIAL_TESTS.iter().any(|part| name.contains(part)) {
            Self::SerialGinkgo
        } else if WAITING_TESTS.iter().any(|part| name.contains(part)) {
            Self::WaitingGinkgo
        } else {
            Self::ParallelGinkgo
        }
    }
}

/// Puts each test into one batch.
pub(super) fn divide(names: &[&str], set: TestSet) -> Vec<TestBatch> {
    let mut groups = BTreeMap::<TestNeeds, Vec<&str>>::new();
    for name in names {
        let needs =
            TestNeeds { runner: TestRunner::for_test(name), layout: ClusterLayout::for_test(name, set) };
        groups.entry(needs).or_default().push(name);
    }
    let mut batches = Vec::new();
    for (needs, names) in groups {
        let count = match needs.runner {
            TestRunner::ParallelGinkgo => names.len().div_ceil(MAX_PARALLEL_TESTS),
            TestRunner::SerialGinkgo => names.len().div_ceil(MAX_SERIAL_TESTS),
            TestRunner::WaitingGinkgo | TestRunner::ApiSuite(_) => 1,
        };
        // Slow tests are neighbors in the list, so the batches take turns.
        for first in 0..count {
            let names = names.iter().skip(first).step_by(count).map(ToString::to_string).collect();
            batches.push(TestBatch { needs, names });
        }
    }
    batches
}

impl TestBatch {
    /// Runs the tests, with their logs in the new folder `reports`.
    pub(super) fn run(
        &self,
        dirs: &WorkspaceDirs,
        settings: &BatchSettings,
        reports: &Path,
    ) -> Result<TestResults> {
        let request = BatchRequest { batch: self.clone(), settings: settings.clone() };
        fs::create_dir_all(reports)?;
        fs::write(reports.join(REQUEST_FILE), serde_json::to_vec_pretty(&request)?)?;
        run_checked(dirs.sandboxed_command(&env::current_exe()?).arg("conformance-batch").arg(reports))?;
        Ok(serde_json::from_slice(&fs::read(reports.join(RESULTS_FILE))?)?)
    }
}

/// The part of [`TestBatch::run`] that is inside the sandbox.
pub(crate) fn run_requested_batch(reports: &Path) -> Result<()> {
    let BatchRequest { batch, settings } = serde_json::from_slice(&fs::read(reports.join(REQUEST_FILE))?)?;
    let cluster = DemoCluster::boot(&settings, reports, batch.needs.layout)?;
    let names: Vec<&str> = batch.names.iter().map(String::as_str).collect();
    let suite = ConformanceSuite { programs: settings.programs };
    let run_ginkgo = |jobs| suite.run(&cluster, &names, jobs, settings.minutes, &reports.join("ginkgo"));
    let results = match batch.needs.runner {
        TestRunner::WaitingGinkgo => run_ginkgo(names.len().try_into()?)?,
        TestRunner::SerialGinkgo => run_ginkgo(1)?,
        TestRunner::ParallelGinkgo => run_ginkgo(settings.jobs)?,
        TestRunner::ApiSuite(index) => API_SUITES[index].run(
            &suite.programs,
            &cluster.kubeconfig(),
            &names,
            settings.minutes,
            reports,
        )?,
    };
    Ok(fs::write(reports.join(RESULTS_FILE), serde_json::to_vec_pretty(&results)?)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_test_is_in_one_batch_of_its_kind() {
        let ordinary: Vec<String> = (0..=MAX_PARALLEL_TESTS).map(|number| format!("test {number}")).collect();
        let mut names = vec!["Topology Hints", "[GatewayAPI] a", "a [Serial]", "b [Disruptive]"];
        names.extend(ordinary.iter().map(String::as_str));
        let batches = divide(&names, TestSet::Conformance);

        let outline: Vec<_> =
            batches.iter().map(|batch| (batch.names[0].as_str(), batch.names.len())).collect();
        assert_eq!(
            outline,
            [("a [Serial]", 2), ("[GatewayAPI] a", 1), ("test 0", 61), ("test 1", 60), ("Topology Hints", 1)]
        );
        let mut divided: Vec<String> = batches.into_iter().flat_map(|batch| batch.names).collect();
        divided.sort();
        names.sort_unstable();
        assert_eq!(divided, names);
    }
}
