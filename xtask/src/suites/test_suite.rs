//! Builds test programs, and runs a suite as `cargo test` would.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use cargo_metadata::{Artifact, Message};
use wait4::Wait4 as _;

use super::suite_list::{SuiteKind, SuiteSource};
use crate::commands::{WorkspaceDirs, cargo_command, is_root, read_output};

/// The package that has no code, and asks for each feature that any other one asks for.
pub(crate) const ALL_FEATURES_PACKAGE: &str = "xebec-all-features";
/// This suite runs the demo as its user does, and checks the whole machine for leaks.
const MACHINE_WIDE_SUITE: &str = "tests/readme";
/// Makes a test fail that cannot run on this machine.
const NO_SKIPS_VARIABLE: &str = "XEBEC_TEST_NO_SKIPS";

/// A suite whose program is built.
pub(crate) struct TestSuite {
    pub(super) source: SuiteSource,
    executable: PathBuf,
}

/// How a run of a suite has ended.
pub(crate) struct SuiteOutcome {
    pub(crate) has_passed: bool,
    pub(crate) wall_time: Duration,
    /// Includes the processes that it has started.
    pub(crate) cpu_time: Duration,
    pub(crate) output: String,
}

impl TestSuite {
    /// Builds the programs of these suites, and nothing that they do not need.
    pub(crate) fn build(sources: Vec<SuiteSource>) -> Result<Vec<Self>> {
        let packages = sources.iter().map(|source| format!("--package={}", source.package));
        let targets = sources.iter().map(|source| source.kind.cargo_flag());
        let artifacts = build(test_build_command().args(BTreeSet::from_iter(packages.chain(targets))))?;
        sources.into_iter().map(|source| Self::from_artifacts(source, &artifacts)).collect()
    }

    pub(crate) fn build_named(name: &str) -> Result<Self> {
        Ok(Self::build(SuiteSource::find_named(&[name])?)?.pop().expect("each source gives a suite"))
    }

    fn from_artifacts(source: SuiteSource, artifacts: &[Artifact]) -> Result<Self> {
        let is_its_program = |artifact: &&Artifact| {
            artifact.profile.test
                && artifact.manifest_path == source.package_dir.join("Cargo.toml")
                && SuiteKind::from_target(&artifact.target).cargo_flag() == source.kind.cargo_flag()
        };
        let executable = artifacts.iter().find(is_its_program).and_then(|it| it.executable.clone());
        let executable =
            executable.with_context(|| format!("cargo has built no program for {}", source.name))?;
        Ok(Self { source, executable: executable.into() })
    }

    pub(super) fn needs_whole_machine(&self) -> bool {
        self.source.name == MACHINE_WIDE_SUITE
    }

    /// Returns the command that runs the suite against the binary `xebec`.
    pub(crate) fn command(&self, dirs: &WorkspaceDirs, xebec: &Path) -> Command {
        let mut command = self.command_without_binary(dirs);
        command.env("XEBEC_TEST_BINARY", xebec);
        command
    }

    /// Returns the command for a suite that does not start `xebec`.
    pub(super) fn command_without_binary(&self, dirs: &WorkspaceDirs) -> Command {
        let mut command = if is_root() && !self.needs_whole_machine() {
            dirs.sandboxed_command(&self.executable)
        } else {
            Command::new(&self.executable)
        };
        if is_root() {
            // Root can install whatever a test needs, as `scripts/test.sh` does.
            command.env(NO_SKIPS_VARIABLE, "1");
        }
        if let SuiteKind::EndToEnd(name) = &self.source.kind {
            command.arg(name);
        }
        command.current_dir(&self.source.package_dir).env("CARGO_MANIFEST_DIR", &self.source.package_dir);
        command
    }

    /// Like [`TestSuite::command`], but no test is skipped even without root.
    pub(crate) fn command_without_skips(&self, dirs: &WorkspaceDirs, xebec: &Path) -> Command {
        let mut command = self.command(dirs, xebec);
        command.env(NO_SKIPS_VARIABLE, "1");
        command
    }
}

impl SuiteOutcome {
    /// Runs a suite's command, and writes its output to the file `log`.
    pub(crate) fn from_run(command: &mut Command, log: &Path) -> Result<Self> {
        fs::create_dir_all(log.parent().expect("a log is in a folder"))?;
        let file = File::create(log).with_context(|| format!("cannot write {}", log.display()))?;
        command.stdin(Stdio::null()).stderr(file.try_clone()?).stdout(file);
        let start = Instant::now();
        let end = command.spawn().with_context(|| format!("cannot run {command:?}"))?.wait4()?;
        Ok(Self {
            has_passed: end.status.success(),
            wall_time: start.elapsed(),
            cpu_time: end.rusage.utime + end.rusage.stime,
            output: String::from_utf8_lossy(&fs::read(log)?).into_owned(),
        })
    }
}

/// Builds the programs that the end-to-end tests start, and returns the path of `xebec`.
pub(super) fn build_programs() -> Result<PathBuf> {
    let artifacts = build(cargo_command().arg("build-test-programs"))?;
    let mut programs = artifacts.into_iter().filter_map(|artifact| artifact.executable);
    let xebec = programs.find(|program| program.ends_with("xebec")).context("cargo has built no xebec")?;
    Ok(xebec.into())
}

/// With [`ALL_FEATURES_PACKAGE`], any selection of packages gets the features of the whole workspace. Without it, each
/// selection would have its dependencies compiled again.
fn test_build_command() -> Command {
    let mut cargo = cargo_command();
    cargo.args(["test", "--locked", "--no-run", "--package", ALL_FEATURES_PACKAGE]);
    cargo
}

fn build(cargo: &mut Command) -> Result<Vec<Artifact>> {
    let messages = read_output(cargo.arg("--message-format=json-render-diagnostics"))?;
    let mut artifacts = Vec::new();
    for message in Message::parse_stream(messages.as_bytes()) {
        if let Message::CompilerArtifact(artifact) = message? {
            artifacts.push(artifact);
        }
    }
    Ok(artifacts)
}
