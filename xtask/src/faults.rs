//! `cargo xtask faults` and `cargo xtask simulate`: the seeded tests of CI, with many more seeds.

use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::thread;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

use crate::commands::{WorkspaceDirs, cargo_command, named_or_release_binary, run_checked};
use crate::release_check::previous_release;
use crate::result_journal::ResultJournal;
use crate::side_by_side::{default_cluster_count, run_side_by_side};
use crate::suites::{SuiteOutcome, TestSuite};

/// A seed of these takes minutes, and one of the volumes up to half an hour.
const DEFAULT_SUBJECTS: [FaultSubject; 2] = [FaultSubject::Masters, FaultSubject::Cluster];

/// Arguments of `faults`.
#[derive(Args)]
pub(crate) struct FaultsArgs {
    /// What to run under faults. By default, the masters and the cluster.
    subjects: Vec<FaultSubject>,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// The number of seeds.
    #[arg(long, default_value_t = 2)]
    seeds: u64,
    /// A binary to use instead of a release build.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum FaultSubject {
    /// Three masters for an even seed, and five for an odd one, under twelve faults in turn.
    Masters,
    /// Three masters, three nodes and an application under two overlapping events.
    Cluster,
    /// Two replicated volumes on emulated hosts under twenty faults, with Linux 6.1 for an even seed and 6.12 for an odd one.
    Volumes,
}

/// How the seeds of a subject run.
struct SeededTest {
    name: &'static str,
    suite: &'static str,
    filter: &'static str,
    /// A variable and its value.
    setting: (&'static str, OsString),
    at_once: NonZeroUsize,
}

impl FaultSubject {
    fn test(self, dirs: &WorkspaceDirs) -> Result<SeededTest> {
        let first_binary = || previous_release(dirs).map(|file| ("XEBEC_FAULTS_FIRST_BINARY", file.into()));
        Ok(match self {
            Self::Masters => SeededTest {
                name: "masters",
                suite: "tests/history",
                filter: "histories_are_linearizable",
                setting: first_binary()?,
                // These clusters are under load, so each gets a core.
                at_once: thread::available_parallelism()?,
            },
            Self::Cluster => SeededTest {
                name: "cluster",
                suite: "tests/cluster_faults",
                filter: "users_lose_nothing",
                setting: first_binary()?,
                at_once: default_cluster_count(),
            },
            Self::Volumes => SeededTest {
                name: "volumes",
                suite: "tests/replicated",
                filter: "no_confirmed_write_is_lost",
                setting: ("XEBEC_REPLICATED_PART", "seeded".into()),
                // Two emulated hosts keep most of a core busy.
                at_once: thread::available_parallelism()?,
            },
        })
    }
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
    let mut outcome = Ok(());
    for subject in if args.subjects.is_empty() { &DEFAULT_SUBJECTS[..] } else { &args.subjects } {
        outcome = outcome.and(run_schedules(&dirs, &binary, *subject, &seeds, &ResultJournal::default()));
    }
    outcome
}

/// An upgrade goes from the last release to `binary`.
pub(crate) fn run_schedules(
    dirs: &WorkspaceDirs,
    binary: &Path,
    subject: FaultSubject,
    seeds: &[u64],
    journal: &ResultJournal,
) -> Result<()> {
    let SeededTest { name, suite, filter, setting: (variable, value), at_once } = subject.test(dirs)?;
    let suite = TestSuite::build_named(suite)?;
    let run_seed = |seed: u64| {
        let mut test = suite.command_without_skips(dirs, binary);
        test.arg(filter);
        test.env("XEBEC_FAULTS_SEED", seed.to_string()).env(variable, &value);
        let outcome =
            SuiteOutcome::from_run(&mut test, &dirs.target.join(format!("faults/{name}-{seed}.log")))?;
        ensure!(outcome.has_passed, "{}", outcome.output);
        println!("faults: {name}, seed {seed}: ok ({:.1} s)", outcome.wall_time.as_secs_f32());
        Ok(())
    };
    let failures = run_side_by_side(seeds, at_once, |&seed| {
        let error = journal.resume(&format!("{name}, seed {seed}"), || run_seed(seed)).err()?;
        println!("faults: {name}, seed {seed}: FAILED\n{error:#}");
        Some(seed)
    });
    let failed: Vec<u64> = failures.into_iter().flatten().collect();
    ensure!(failed.is_empty(), "the seeds {failed:?} of the {name} failed");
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
