//! Runs `xctl` with a given kubeconfig.

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result, bail};
use xebec_json::Value;

use crate::api_reader::ApiReader;
use crate::child_process::KillOnDrop;
use crate::programs;

/// An `xctl get -w` that runs in the background. Dropping it kills the process.
pub struct XctlWatch {
    _child: KillOnDrop,
    lines: Arc<Mutex<Vec<String>>>,
}

impl XctlWatch {
    /// Returns the lines printed so far.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the lines printed after the first `rows`.
    #[must_use]
    pub fn lines_after(&self, rows: usize) -> Vec<String> {
        self.lines().split_off(rows)
    }
}

/// The client with one kubeconfig.
#[derive(Clone, Debug)]
pub struct Xctl {
    kubeconfig: PathBuf,
}

impl Xctl {
    /// Creates a client that uses `kubeconfig`, which need not exist yet.
    #[must_use]
    pub fn new(kubeconfig: &Path) -> Self {
        Self { kubeconfig: kubeconfig.to_owned() }
    }

    /// Runs `xctl` and returns its stdout.
    ///
    /// # Errors
    /// With its stderr, if it fails.
    pub fn run(&self, args: &[&str]) -> Result<String> {
        let output = self.output(args)?;
        if !output.status.success() {
            bail!("xctl {}: {}", args.join(" "), String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Runs `xctl` and returns its output regardless of the exit status.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn output(&self, args: &[&str]) -> Result<Output> {
        self.command(args).output().context("cannot run xctl")
    }

    /// Returns the command without starting it.
    #[must_use]
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = programs::xctl();
        command.arg("--kubeconfig").arg(&self.kubeconfig).args(args);
        command
    }

    /// Starts `xctl … -w` in the background.
    ///
    /// # Panics
    /// If it cannot be started.
    #[must_use]
    pub fn watch(&self, args: &[&str]) -> XctlWatch {
        self.spawn(&[args, &["-w"]].concat())
    }

    /// Starts a command in the background.
    ///
    /// # Panics
    /// If it cannot be started.
    #[must_use]
    pub fn spawn(&self, args: &[&str]) -> XctlWatch {
        let mut command = self.command(args);
        let mut child = command.stdout(Stdio::piped()).spawn().expect("xctl starts");
        let lines: Arc<Mutex<Vec<String>>> = Arc::default();
        let stdout = child.stdout.take().expect("the stream is piped");
        let shared_lines = Arc::clone(&lines);
        // The thread ends when the child exits.
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                shared_lines.lock().unwrap_or_else(PoisonError::into_inner).push(line);
            }
        });
        XctlWatch { _child: KillOnDrop(child), lines }
    }

    /// Runs `xctl … -o json` and parses its output.
    ///
    /// # Errors
    /// If it fails or prints no JSON.
    pub fn json(&self, args: &[&str]) -> Result<Value> {
        let args = [args, &["-o", "json"]].concat();
        Ok(serde_json::from_str(&self.run(&args)?)?)
    }

    /// Returns a reader with the same kubeconfig. Keep it for the whole of a wait.
    #[must_use]
    pub fn reader(&self) -> ApiReader {
        ApiReader::new(&self.kubeconfig)
    }

    /// Runs a command that must fail and returns its stderr.
    ///
    /// # Panics
    /// If it does not fail.
    #[must_use]
    pub fn expect_failure(&self, args: &[&str]) -> String {
        let output = self.output(args).expect("xctl starts");
        assert!(!output.status.success(), "xctl {} must fail", args.join(" "));
        String::from_utf8_lossy(&output.stderr).trim().to_owned()
    }
}
