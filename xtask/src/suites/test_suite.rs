//! Builds the workspace's test programs, and runs one as `cargo test` would.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use cargo_metadata::{Artifact, Message};
use wait4::Wait4 as _;

use crate::commands::{WorkspaceDirs, cargo_command, is_root, read_output};

/// This suite runs the demo as its user does, and checks the whole machine for leaks.
const MACHINE_WIDE_SUITE: &str = "tests/readme";
/// Makes a test fail that cannot run on this machine.
const NO_SKIPS_VARIABLE: &str = "XEBEC_TEST_NO_SKIPS";

/// One test program.
pub(crate) struct TestSuite {
    /// Its package's folder and, unless these are the library's unit tests, its target: `raft` or `raft/durability`.
    pub(crate) name: String,
    pub(crate) package_dir: PathBuf,
    /// For a program in the package's folder `tests`, its name there.
    pub(crate) integration_test: Option<String>,
    pub(crate) executable: PathBuf,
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
    /// Builds the suites that these flags of `cargo test` select. Cargo always gets the whole workspace, because a
    /// part of it would have the dependencies compiled again with fewer features.
    pub(crate) fn build(targets: &[&str]) -> Result<Vec<Self>> {
        let artifacts =
            build(cargo_command().args(["test", "--workspace", "--locked", "--no-run"]).args(targets))?;
        Ok(artifacts
            .into_iter()
            .filter(|artifact| artifact.profile.test)
            .filter_map(Self::from_artifact)
            .collect())
    }

    pub(crate) fn build_integration_test(name: &str) -> Result<Self> {
        Self::build(&["--test", name])?.pop().with_context(|| format!("cargo has built no test {name}"))
    }

    fn from_artifact(artifact: Artifact) -> Option<Self> {
        let target = artifact.target;
        let package_dir = artifact.manifest_path.parent()?;
        let folder = package_dir.file_name()?;
        Some(Self {
            name: if target.is_lib() { folder.to_owned() } else { format!("{folder}/{}", target.name) },
            package_dir: package_dir.into(),
            integration_test: target.is_test().then_some(target.name),
            executable: artifact.executable?.into(),
        })
    }

    pub(super) fn needs_whole_machine(&self) -> bool {
        self.name == MACHINE_WIDE_SUITE
    }

    /// Returns the command that runs the suite against the binary `xebec`.
    pub(crate) fn command(&self, dirs: &WorkspaceDirs, xebec: &Path) -> Command {
        let mut command = if is_root() && !self.needs_whole_machine() {
            dirs.sandboxed_command(&self.executable)
        } else {
            Command::new(&self.executable)
        };
        if is_root() {
            // Root can install whatever a test needs, as `scripts/test.sh` does.
            command.env(NO_SKIPS_VARIABLE, "1");
        }
        command.current_dir(&self.package_dir);
        command.env("CARGO_MANIFEST_DIR", &self.package_dir).env("XEBEC_TEST_BINARY", xebec);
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
