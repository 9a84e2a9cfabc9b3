//! Runs child processes that must succeed or must fail, and kills those that a test abandons.

use std::fmt::{self, Display};
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use tempfile::NamedTempFile;

use crate::waiting::eventually;

/// How long a program may take to fail. It exceeds the time that a joining host searches for a master.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Runs a program that must exit with an error and returns its stderr.
///
/// # Panics
/// If it succeeds or does not exit in time.
#[must_use]
pub fn expect_failure(command: &mut Command) -> String {
    let stderr = NamedTempFile::new().expect("the file is created");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr.reopen().expect("the file opens"));
    let mut child = KillOnDrop(command.spawn().expect("the program starts"));
    let status = eventually("the program to exit", TIMEOUT, || {
        child.0.try_wait()?.with_context(|| still_running(stderr.path().to_owned()))
    });
    let message = fs::read_to_string(stderr.path()).expect("the program wrote UTF-8");
    assert!(!status.success(), "the program succeeded unexpectedly: {message}");
    message
}

/// The error of a wait for a program. It reads the program's output only if it is printed.
fn still_running(stderr: PathBuf) -> impl Display {
    fmt::from_fn(move |formatter| {
        let output = fs::read(&stderr).expect("the file is readable");
        // A running program may be in the middle of a character.
        write!(formatter, "it is still running, and has written:\n{}", String::from_utf8_lossy(&output))
    })
}

/// Runs a program that must succeed and returns its stdout.
///
/// # Panics
/// With its stderr, if it fails.
#[track_caller]
pub fn expect_success(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Runs a command line whose words are separated by single spaces.
///
/// # Panics
/// If the command fails.
pub fn run_command_line(line: &str) {
    expect_success(&mut parse_command(line));
}

pub(crate) fn parse_command(line: &str) -> Command {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words);
    command
}

/// A child process that is killed when dropped, so that a failed test does not leave it running.
pub struct KillOnDrop(pub std::process::Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
