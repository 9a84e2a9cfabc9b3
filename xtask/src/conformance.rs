//! `cargo xtask conformance`: runs Kubernetes' conformance suite on the demo cluster. A run passes only if
//! each selected test has the result that the lists in `tests/conformance/` predict.

mod api_suites;
mod demo_cluster;
mod selection;
mod suite;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Args;

use self::api_suites::API_SUITES;
use self::demo_cluster::{ClusterLayout, DemoCluster};
use self::selection::is_expected_failure;
use self::suite::{ConformanceSuite, TestResults};
use crate::commands::{WorkspaceDirs, named_or_release_binary};

const DEFAULT_JOBS: u32 = 6;
const DEFAULT_MINUTES: u32 = 60;

/// Arguments of `conformance`.
#[derive(Args)]
pub(crate) struct ConformanceArgs {
    /// Parts of test names. By default, every test that is not an expected failure.
    names: Vec<String>,
    /// Run the tests of tests/conformance/quick.txt.
    #[arg(long, conflicts_with = "names")]
    quick: bool,
    /// Choose among the ordinary tests beyond conformance instead.
    #[arg(long, conflicts_with = "quick")]
    extended: bool,
    /// A binary to use instead of a release build, with `guestbook` beside it.
    #[arg(long)]
    binary: Option<PathBuf>,
    /// The number of tests that run at the same time.
    #[arg(long, default_value_t = DEFAULT_JOBS)]
    jobs: u32,
    /// The time limit for the parallel tests, and again for the serial ones.
    #[arg(long, default_value_t = DEFAULT_MINUTES)]
    minutes: u32,
}

impl ConformanceArgs {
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
            binary,
            jobs: DEFAULT_JOBS,
            minutes: DEFAULT_MINUTES,
        }
    }
}

/// Builds the suite, boots a cluster, runs the selected tests and prints their results.
///
/// # Errors
/// If a step fails, or a test has an unexpected result.
pub(crate) fn run(args: ConformanceArgs) -> Result<()> {
    let dirs = WorkspaceDirs::locate()?;
    let scripts = dirs.root.join("scripts");
    let reports = dirs.target.join("conformance");
    let suite = ConformanceSuite::build(&scripts)?;
    let mut all = if args.extended { suite.extended_names()? } else { suite.test_names()? };
    for api in API_SUITES.iter().filter(|_| !args.extended) {
        all.extend(api.test_names(&suite.programs)?);
    }
    let selected = selection::select(&all, &args)?;
    let binary = named_or_release_binary(args.binary.as_deref(), &dirs, &["xebec", "guestbook"])?;

    println!("running {} of {} tests; logs are in {}", selected.len(), all.len(), reports.display());
    let mut batches = BTreeMap::<ClusterLayout, Vec<&str>>::new();
    selected.iter().for_each(|name| batches.entry(ClusterLayout::for_test(name)).or_default().push(name));
    let mut results = TestResults::new();
    for (layout, names) in &batches {
        let reports = reports.join(layout.report_folder());
        fs::create_dir_all(&reports)?;
        let cluster = DemoCluster::boot(&scripts, &binary, &reports, *layout)?;
        results.extend(run_tests(&suite, &cluster, names, &args, &reports)?);
    }
    let surprises: Vec<String> = selected.iter().filter_map(|name| find_surprise(name, &results)).collect();
    surprises.iter().for_each(|surprise| println!("{surprise}"));
    let passed = selected.iter().filter(|name| matches!(results.get(**name), Some(Ok(())))).count();
    println!("{passed} of {} selected tests passed", selected.len());
    ensure!(surprises.is_empty(), "{} tests had an unexpected result", surprises.len());
    Ok(())
}

fn run_tests(
    suite: &ConformanceSuite,
    cluster: &DemoCluster<'_>,
    names: &[&str],
    args: &ConformanceArgs,
    reports: &Path,
) -> Result<TestResults> {
    let of_kubernetes =
        names.iter().filter(|name| !API_SUITES.iter().any(|api| name.starts_with(api.prefix)));
    let (serial, parallel): (Vec<&str>, Vec<&str>) =
        of_kubernetes.partition(|name| name.contains("[Serial]") || name.contains("[Disruptive]"));
    let mut results = TestResults::new();
    for (batch, names, jobs) in [("parallel", parallel, args.jobs), ("serial", serial, 1)] {
        results.extend(suite.run(cluster, &names, jobs, args.minutes, &reports.join(batch))?);
    }
    for api in &API_SUITES {
        results.extend(api.run(&suite.programs, &cluster.kubeconfig(), names, args.minutes, reports)?);
    }
    Ok(results)
}

/// Describes the result of a test if it is not the expected one.
fn find_surprise(name: &str, results: &TestResults) -> Option<String> {
    match (results.get(name), is_expected_failure(name)) {
        (None, _) => Some(format!("NOT RUN {name}")),
        (Some(Err(message)), false) => Some(format!("FAILED {name}\n    {message}")),
        (Some(Ok(())), true) => {
            Some(format!("PASSED {name}\n    remove it from its list in tests/conformance"))
        }
        (Some(_), _) => None,
    }
}
