//! `cargo xtask bench`: builds the release binaries and runs `xebec-bench`. That is a separate
//! crate, so that the other tasks do not wait for its dependencies to build.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use cargo_metadata::MetadataCommand;

const TRIPLE: &str = "x86_64-unknown-linux-gnu";

/// Builds the binaries and runs the bench with `args`.
///
/// # Errors
/// When the build or the bench fails.
pub(crate) fn run(args: &[String]) -> Result<()> {
    let build = ["build", "--release", "--locked", "--package", "xebec", "--package", "xebec-bench"];
    run_checked(Command::new("cargo").args(build))?;
    let target = MetadataCommand::new().no_deps().exec().context("cargo metadata")?.target_directory;
    let release = target.join(TRIPLE).join("release");
    run_checked(
        Command::new(release.join("xebec-bench")).arg("--xebec").arg(release.join("xebec")).args(args),
    )
}

fn run_checked(command: &mut Command) -> Result<()> {
    let status = command.status().with_context(|| format!("{}", command.get_program().display()))?;
    ensure!(status.success(), "{} failed", command.get_program().display());
    Ok(())
}
