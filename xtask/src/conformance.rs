//! `cargo xtask conformance`: runs Kubernetes' conformance suite on several demo clusters at once. A run passes only if
//! each selected test has the result that the lists in `tests/conformance/` predict.

mod api_suites;
mod batch;
mod demo_cluster;
mod selection;
mod storage_classes;
mod suite;

use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use clap::Args;

use self::api_suites::API_SUITES;
pub(crate) use self::batch::run_requested_batch;
use self::batch::{BatchSettings, TestBatch};
use self::selection::TestSet;
use self::suite::{ConformanceSuite, TestResults};
use crate::commands::{WorkspaceDirs, named_or_release_binary, read_output, run_checked};
use crate::result_journal::ResultJournal;
use crate::side_by_side::{default_cluster_count, run_side_by_side};

const DEFAULT_JOBS: u32 = 3;
const DEFAULT_MINUTES: u32 = 60;
/// The tests of resources give a container a hundredth of a core. Under emulation, its start then takes a minute.
const GUEST_MINUTES: u32 = 240;

/// Arguments of `conformance`.
#[derive(Args)]
pub(crate) struct ConformanceArgs {
    /// Parts of test names. By default, every test that is not an expected failure.
    names: Vec<String>,
    /// Run the tests of tests/conformance/quick.txt.
    #[arg(long, conflicts_with = "names")]
    quick: bool,
    /// Choose among the tests beyond conformance instead.
    #[arg(long, conflicts_with = "quick")]
    extended: bool,
    /// Choose among the tests that need cgroup v2 or enter a host, and run them on emulated hosts.
    #[arg(long, conflicts_with_all = ["quick", "extended", "clusters"])]
    guests: bool,
    /// A binary to use instead of a release build, with `guestbook` beside it.
    #[arg(long)]
    binary: Option<PathBuf>,
    /// The number of clusters that run at the same time.
    #[arg(long, default_value_t = default_cluster_count())]
    clusters: NonZeroUsize,
    /// The number of tests that run at the same time on one cluster.
    #[arg(long, default_value_t = DEFAULT_JOBS)]
    jobs: u32,
    /// The time limit for the tests of one cluster. By default 60, and 240 in guests.
    #[arg(long)]
    minutes: Option<u32>,
}

impl ConformanceArgs {
    fn test_set(&self) -> TestSet {
        if self.guests {
            TestSet::Guests
        } else if self.extended {
            TestSet::Extended
        } else {
            TestSet::Conformance
        }
    }

    /// Half of these tests wait for containers with a small CPU limit, so more run at once.
    pub(crate) fn guest_suite(binary: &Path) -> Self {
        Self { guests: true, jobs: 2 * DEFAULT_JOBS, ..Self::whole_suite(binary) }
    }

    /// Most of these tests wait, so more run at once.
    pub(crate) fn extended_suite(binary: &Path) -> Self {
        Self { extended: true, jobs: 2 * DEFAULT_JOBS, ..Self::whole_suite(binary) }
    }

    pub(crate) fn whole_suite(binary: &Path) -> Self {
        let binary = Some(binary.to_owned());
        Self {
            names: Vec::new(),
            quick: false,
            extended: false,
            guests: false,
            binary,
            clusters: default_cluster_count(),
            jobs: DEFAULT_JOBS,
            minutes: None,
        }
    }
}

/// Builds the suite, runs the selected tests that `journal` does not have as passed, and prints their results.
///
/// # Errors
/// If a step fails, or a test has an unexpected result.
pub(crate) fn run(args: &ConformanceArgs, journal: &ResultJournal) -> Result<()> {
    let dirs = WorkspaceDirs::locate()?;
    let scripts = dirs.root.join("scripts");
    let set = args.test_set();
    let reports = dirs.target.join(set.folder_name());
    let suite = ConformanceSuite::build(&scripts)?;
    let mut clusters = args.clusters;
    let all = match set {
        TestSet::Conformance => {
            let mut names = suite.test_names()?;
            for api in &API_SUITES {
                names.extend(api.test_names(&suite.programs)?);
            }
            names
        }
        TestSet::Extended => suite.extended_names()?,
        TestSet::Guests => {
            run_checked(Command::new(scripts.join("guest-cluster.sh")).arg("--prepare"))?;
            // Emulation takes four times the cores.
            clusters = NonZeroUsize::new(clusters.get() / 4).unwrap_or(NonZeroUsize::MIN);
            suite.guest_names()?
        }
    };
    let selected = selection::select(&all, args)?;
    let binary = named_or_release_binary(args.binary.as_deref(), &dirs, &["xebec", "guestbook"])?;
    let images = read_output(Command::new(scripts.join("conformance-images.sh")).arg(&binary))?.into();
    let settings = BatchSettings {
        scripts,
        binary,
        programs: suite.programs,
        images,
        jobs: args.jobs,
        minutes: args.minutes.unwrap_or(if args.guests { GUEST_MINUTES } else { DEFAULT_MINUTES }),
    };

    let (passed_before, open): (Vec<&str>, Vec<&str>) =
        selected.iter().partition(|name| journal.has_passed(&set.journal_key(name)));
    println!("running {} of {} tests; logs are in {}", open.len(), all.len(), reports.display());
    if reports.exists() {
        fs::remove_dir_all(&reports)?;
    }
    let batches: Vec<(u32, TestBatch)> = (1..).zip(batch::divide(&open, set)).collect();
    let outcomes = run_side_by_side(&batches, clusters, |(number, batch)| {
        let results = batch.run(&dirs, &settings, &reports.join(number.to_string()))?;
        let passed = record_results(batch, set, &results, journal)?;
        println!("batch {number} of {}: {passed} of {} tests passed", batches.len(), batch.names.len());
        anyhow::Ok(results)
    });
    let mut results: TestResults = passed_before.iter().map(|name| (name.to_string(), Ok(()))).collect();
    for outcome in outcomes {
        match outcome {
            Ok(more) => results.extend(more),
            // Its tests are listed below as not run.
            Err(error) => println!("a batch has no results: {error:#}"),
        }
    }
    let surprises: Vec<String> =
        selected.iter().filter_map(|name| find_surprise(name, set, &results)).collect();
    surprises.iter().for_each(|surprise| println!("{surprise}"));
    let passed = selected.iter().filter(|name| matches!(results.get(**name), Some(Ok(())))).count();
    println!("{passed} of {} selected tests passed", selected.len());
    ensure!(surprises.is_empty(), "{} tests had an unexpected result", surprises.len());
    Ok(())
}

/// Returns how many tests of the batch have passed.
fn record_results(
    batch: &TestBatch,
    set: TestSet,
    results: &TestResults,
    journal: &ResultJournal,
) -> Result<usize> {
    let mut passed = 0;
    for name in &batch.names {
        let has_passed = matches!(results.get(name), Some(Ok(())));
        journal.record(&set.journal_key(name), has_passed)?;
        passed += usize::from(has_passed);
    }
    Ok(passed)
}

/// Describes the result of a test if it is not the expected one.
fn find_surprise(name: &str, set: TestSet, results: &TestResults) -> Option<String> {
    match (results.get(name), set.is_expected_failure(name)) {
        (None, _) => Some(format!("NOT RUN {name}")),
        (Some(Err(message)), false) => Some(format!("FAILED {name}\n    {message}")),
        (Some(Ok(())), true) => {
            Some(format!("PASSED {name}\n    remove it from its list in tests/conformance"))
        }
        (Some(_), _) => None,
    }
}
