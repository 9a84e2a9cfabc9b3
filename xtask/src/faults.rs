//! `cargo xtask faults` and `cargo xtask simulate`: the seeded tests of CI, with many more seeds.

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;

use crate::checklist::Checklist;
use crate::commands::{WorkspaceDirs, cargo_command, named_or_release_binary, run_checked};
use crate::release_check::{cargo_test, previous_release};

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
    run_schedules(&dirs, &binary, (args.seed..).take(usize::try_from(args.seeds)?))
}

/// Each cluster begins on the last release, and is upgraded to `binary` under load.
pub(crate) fn run_schedules(
    dirs: &WorkspaceDirs,
    binary: &Path,
    seeds: impl Iterator<Item = u64>,
) -> Result<()> {
    let mut checklist = Checklist::new("faults");
    let previous = previous_release(dirs)?;
    for seed in seeds {
        let mut test = cargo_test(binary);
        test.args(["--quiet", "--test=history", "histories_are_linearizable"]);
        test.env("XEBEC_FAULTS_SEED", seed.to_string()).env("XEBEC_FAULTS_FIRST_BINARY", &previous);
        checklist.run(&format!("seed {seed}"), || run_checked(&mut test));
    }
    checklist.finish()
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
