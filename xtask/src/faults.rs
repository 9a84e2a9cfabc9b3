//! `cargo xtask faults` and `cargo xtask simulate`: the seeded tests of CI, with many more seeds.

use std::path::{Path, PathBuf};
use std::thread;

use anyhow::{Result, ensure};
use clap::Args;

use crate::commands::{WorkspaceDirs, cargo_command, named_or_release_binary, run_checked};
use crate::release_check::previous_release;
use crate::result_journal::ResultJournal;
use crate::side_by_side::run_side_by_side;
use crate::suites::{SuiteOutcome, TestSuite};

/// Arguments of `faults`.
#[derive(Args)]
pub(crate) struct FaultsArgs {
    /// The first seed. An even one has three masters, and an odd one five.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// The number of seeds. Each has twelve faults, and a history for each.
    #[arg(long, default_value_t = 2)]
    seeds: u64,
    /// A binary to use instead of a release build.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// Arguments of `simulate`.
#[derive(Args)]
pub(crate) struct SimulateArgs {
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// The number of seeds.
    #[arg(long, default_value_t = 1000)]
    seeds: u64,
}

pub(crate) fn run(args: FaultsArgs) -> Result<()> {
    let dirs = WorkspaceDirs::locate()?;
    let binary = named_or_release_binary(args.binary.as_deref(), &dirs, &["xebec"])?;
    let seeds: Vec<u64> = (args.seed..).take(usize::try_from(args.seeds)?).collect();
    run_schedules(&dirs, &binary, &seeds, &ResultJournal::default())
}

/// Each cluster begins on the last release, and is upgraded to `binary` under load.
pub(crate) fn run_schedules(
    dirs: &WorkspaceDirs,
    binary: &Path,
    seeds: &[u64],
    journal: &ResultJournal,
) -> Result<()> {
    let previous = previous_release(dirs)?;
    let suite = TestSuite::build_integration_test("history")?;
    let run_seed = |seed: u64| {
        let mut test = suite.command_without_skips(dirs, binary);
        test.arg("histories_are_linearizable");
        test.env("XEBEC_FAULTS_SEED", seed.to_string()).env("XEBEC_FAULTS_FIRST_BINARY", &previous);
        let outcome = SuiteOutcome::from_run(&mut test, &dirs.target.join(format!("faults/{seed}.log")))?;
        ensure!(outcome.has_passed, "{}", outcome.output);
        println!("faults: seed {seed}: ok ({:.1} s)", outcome.wall_time.as_secs_f32());
        Ok(())
    };
    // These clusters are under load, so each gets a core.
    let failures = run_side_by_side(seeds, thread::available_parallelism()?, |&seed| {
        let error = journal.resume(&format!("seed {seed}"), || run_seed(seed)).err()?;
        println!("faults: seed {seed}: FAILED\n{error:#}");
        Some(seed)
    });
    let failed: Vec<u64> = failures.into_iter().flatten().collect();
    ensure!(failed.is_empty(), "the seeds {failed:?} failed");
    Ok(())
}

pub(crate) fn simulate(args: &SimulateArgs) -> Result<()> {
    let mut test = cargo_command();
    test.args([
        "test",
        "--profile=simulation",
        "--locked",
        "--package=xebec-raft",
        "--lib",
        "simulation::no_schedule",
    ]);
    test.env("XEBEC_SIMULATION_SEED", args.seed.to_string());
    run_checked(test.env("XEBEC_SIMULATION_SEEDS", args.seeds.to_string()))
}
