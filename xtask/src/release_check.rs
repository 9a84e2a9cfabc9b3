//! `cargo xtask release-check`: the checks that need the release binary or take too long for CI. It
//! continues after a failed part, so that one run shows every problem.

mod released_data;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use clap::{Args, ValueEnum};

pub(crate) use self::released_data::previous_release;
use crate::checklist::Checklist;
use crate::commands::{WorkspaceDirs, cargo_command, named_or_release_binary, run_checked};
use crate::{conformance, faults, package};

/// Arguments of `release-check`.
#[derive(Args)]
pub(crate) struct ReleaseCheckArgs {
    /// The parts to run. By default, all.
    parts: Vec<CheckPart>,
    /// A binary to use instead of a release build, with `guestbook` beside it.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum CheckPart {
    /// Print the binary's size, and test how it links and that it syncs.
    Binary,
    /// Open the data of every release.
    ReleasedData,
    /// Run many rounds of power losses, and four schedules of `faults`.
    Faults,
    /// Run Kubernetes' conformance suite.
    Conformance,
    /// Run Kubernetes' ordinary tests beyond conformance.
    Extended,
    /// Install, upgrade, reboot and remove the packages on two virtual hosts.
    HostTest,
}

/// Builds the release binary and runs the parts with it.
///
/// # Errors
/// Names the parts that failed.
pub(crate) fn run(args: ReleaseCheckArgs) -> Result<()> {
    let dirs = WorkspaceDirs::locate()?;
    let binary = named_or_release_binary(args.binary.as_deref(), &dirs, &["xebec", "guestbook"])?;
    let mut checklist = Checklist::new("release-check");
    for part in if args.parts.is_empty() { CheckPart::value_variants() } else { &args.parts } {
        let value = part.to_possible_value().expect("no part is hidden");
        checklist.run(value.get_name(), || match part {
            CheckPart::Binary => test_binary(&binary),
            CheckPart::ReleasedData => released_data::check(&dirs, &binary),
            CheckPart::Faults => test_faults(&dirs, &binary),
            CheckPart::Conformance => conformance::run(conformance::ConformanceArgs::whole_suite(&binary)),
            CheckPart::Extended => conformance::run(conformance::ConformanceArgs::extended_suite(&binary)),
            CheckPart::HostTest => package::test_on_hosts(package::HostTestArgs::with_binary(&binary)),
        });
    }
    checklist.finish()
}

fn test_binary(binary: &Path) -> Result<()> {
    let size_bytes = fs::metadata(binary).with_context(|| binary.display().to_string())?.len();
    println!("{} has {:.1} MB", binary.display(), size_bytes as f64 / 1e6);
    run_checked(cargo_test(binary).arg("--test=binary"))
}

fn test_faults(dirs: &WorkspaceDirs, binary: &Path) -> Result<()> {
    run_checked(cargo_test(binary).arg("--test=durability").env("XEBEC_POWER_LOSS_RUNS", "36"))?;
    faults::run_schedules(dirs, binary, 0..4)
}

pub(crate) fn cargo_test(binary: &Path) -> Command {
    let mut cargo = cargo_command();
    cargo.args(["test", "--workspace", "--locked"]);
    cargo.env("XEBEC_TEST_BINARY", binary).env("XEBEC_TEST_NO_SKIPS", "1");
    cargo
}
