//! `cargo xtask test`: runs the test programs side by side, each in a sandbox, and prints the wall and CPU time of
//! each. A failure stops no other suite, so one run shows every failing test.

mod suite_list;
mod test_suite;
mod wall_times;

use std::cmp::Reverse;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Result, ensure};
use clap::Args;

use self::suite_list::SuiteKind;
pub(crate) use self::suite_list::SuiteSource;
pub(crate) use self::test_suite::{ALL_FEATURES_PACKAGE, SuiteOutcome, TestSuite};
use self::wall_times::WallTimes;
use crate::commands::{WorkspaceDirs, cargo_command};
use crate::side_by_side::{default_suite_count, run_side_by_side};

/// Below the target folder.
const LOG_FOLDER: &str = "test-logs";

/// Arguments of `test`.
#[derive(Args)]
pub(crate) struct TestArgs {
    /// The suites to run, such as `raft` or `tests/dns`. By default, all.
    suites: Vec<String>,
    /// The number of suites that run at the same time.
    #[arg(long, default_value_t = default_suite_count())]
    jobs: NonZeroUsize,
}

pub(crate) fn run(args: &TestArgs) -> Result<()> {
    let dirs = WorkspaceDirs::locate()?;
    if !args.suites.is_empty() {
        return run_suites(&dirs, TestSuite::build(SuiteSource::find_named(&args.suites)?)?, args.jobs);
    }
    let suites =
        TestSuite::build(SuiteSource::list()?.into_iter().filter(SuiteSource::runs_in_ci).collect())?;
    thread::scope(|scope| {
        let doctests = scope.spawn(|| run_doctests(&dirs));
        run_suites(&dirs, suites, args.jobs).and(doctests.join().expect("the thread does not panic"))
    })
}

/// Prints a line when a suite ends, and at last the output of those that have failed.
///
/// # Errors
/// Names the suites that failed.
pub(crate) fn run_suites(dirs: &WorkspaceDirs, mut suites: Vec<TestSuite>, jobs: NonZeroUsize) -> Result<()> {
    let starts_xebec = suites.iter().any(|suite| matches!(suite.source.kind, SuiteKind::EndToEnd(_)));
    let xebec = match env::var_os("XEBEC_TEST_BINARY") {
        Some(named) => Some(std::path::absolute(named)?),
        None if starts_xebec => Some(test_suite::build_programs()?),
        None => None,
    };
    let logs = dirs.target.join(LOG_FOLDER);
    let times_file = dirs.target.join("test-times.json");
    let mut times = WallTimes::read(&times_file);
    suites.sort_by_cached_key(|suite| Reverse(times.expected_seconds(&suite.source)));
    let (alone, together): (Vec<_>, Vec<_>) = suites.into_iter().partition(TestSuite::needs_whole_machine);

    println!("running {jobs} suites at a time; logs are in {}", logs.display());
    let start = Instant::now();
    let run_suite = |suite: &TestSuite| -> Result<SuiteOutcome> {
        let log = logs.join(&suite.source.name).with_extension("log");
        let mut command = match &xebec {
            Some(xebec) => suite.command(dirs, xebec),
            None => suite.command_without_binary(dirs),
        };
        let outcome = SuiteOutcome::from_run(&mut command, &log)?;
        println!(
            "{}  {}",
            format_times(&suite.source.name, outcome.wall_time, outcome.cpu_time),
            summarize(&outcome)
        );
        Ok(outcome)
    };
    let mut outcomes = run_side_by_side(&together, jobs, run_suite);
    outcomes.extend(alone.iter().map(run_suite));

    let mut cpu_time = Duration::ZERO;
    let mut failed = Vec::new();
    for (suite, outcome) in together.iter().chain(&alone).zip(outcomes) {
        let outcome = outcome?;
        cpu_time += outcome.cpu_time;
        if outcome.has_passed {
            times.record(&suite.source.name, outcome.wall_time);
        } else {
            println!("\n==== {} ====", suite.source.name);
            outcome
                .output
                .lines()
                .filter(|line| !line.ends_with("... ok"))
                .for_each(|line| println!("{line}"));
            failed.push(suite.source.name.as_str());
        }
    }
    println!("{}", format_times("all suites", start.elapsed(), cpu_time));
    times.write(&times_file)?;
    ensure!(failed.is_empty(), "some tests failed: repeat them with `cargo xtask test {}`", failed.join(" "));
    Ok(())
}

/// The examples in comments have no test program: only cargo can run them.
fn run_doctests(dirs: &WorkspaceDirs) -> Result<()> {
    let mut cargo = cargo_command();
    cargo.args(["test", "--workspace", "--locked", "--doc", "--no-fail-fast"]);
    let outcome = SuiteOutcome::from_run(&mut cargo, &dirs.target.join(LOG_FOLDER).join("doctests.log"))?;
    let verdict = if outcome.has_passed { "ok" } else { &outcome.output };
    println!("{}  {verdict}", format_times("doctests", outcome.wall_time, outcome.cpu_time));
    ensure!(outcome.has_passed, "some doctests failed");
    Ok(())
}

fn format_times(name: &str, wall_time: Duration, cpu_time: Duration) -> String {
    format!("{name:24} {:6.1} s wall {:6.1} s CPU", wall_time.as_secs_f32(), cpu_time.as_secs_f32())
}

/// The suite's own count of its tests, and those that it has skipped. The verdict is its exit status, because a leak
/// check fails after that count.
fn summarize(outcome: &SuiteOutcome) -> String {
    if !outcome.has_passed {
        return "FAILED".to_owned();
    }
    let count = outcome.output.lines().rfind(|line| line.starts_with("test result:")).unwrap_or("ok");
    let skips = outcome.output.lines().filter(|line| line.contains("SKIPPED "));
    [count].into_iter().chain(skips).collect::<Vec<_>>().join("\n")
}
