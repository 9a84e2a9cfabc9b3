//! Runs kubectl with a given kubeconfig. It is built from source, because its output differs by version.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::{Context as _, Result, bail};
use xebec_json::Value;

use crate::go;

/// kubectl with one kubeconfig.
#[derive(Clone, Debug)]
pub struct Kubectl {
    program: PathBuf,
    kubeconfig: PathBuf,
}

impl Kubectl {
    /// Creates a client of the served version that uses `kubeconfig`.
    ///
    /// # Panics
    /// If kubectl cannot be built.
    #[must_use]
    pub fn new(kubeconfig: &Path) -> Self {
        Self::with_program(go::kubernetes_program("kubectl"), kubeconfig)
    }

    /// Like [`Kubectl::new`], for another build of kubectl.
    #[must_use]
    pub fn with_program(program: PathBuf, kubeconfig: &Path) -> Self {
        Self { program, kubeconfig: kubeconfig.to_owned() }
    }

    /// Runs kubectl and returns its stdout.
    ///
    /// # Errors
    /// With its stderr, if it fails.
    pub fn run(&self, args: &[&str]) -> Result<String> {
        self.run_with_input(args, "")
    }

    /// Like [`Kubectl::run`], with `input` on stdin.
    ///
    /// # Errors
    /// With its stderr, if it fails.
    pub fn run_with_input(&self, args: &[&str], input: &str) -> Result<String> {
        let output = self.output(args, input)?;
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        if !output.status.success() {
            bail!("kubectl {}: {stderr}", args.join(" "));
        }
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Runs kubectl and returns its output regardless of the exit status.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn output(&self, args: &[&str], input: &str) -> Result<Output> {
        use std::io::Write as _;
        let mut child = self.command(args).stdin(Stdio::piped()).spawn().context("cannot run kubectl")?;
        // kubectl may exit without reading its input.
        let _ = child.stdin.take().context("stdin is not piped")?.write_all(input.as_bytes());
        child.wait_with_output().context("cannot wait for kubectl")
    }

    /// Runs `kubectl … -o json` and parses its output.
    ///
    /// # Errors
    /// If it fails or prints no JSON.
    pub fn json(&self, args: &[&str]) -> Result<Value> {
        let args = [args, &["-o", "json"]].concat();
        Ok(serde_json::from_str(&self.run(&args)?)?)
    }

    /// Runs a command that must fail and returns its stderr.
    ///
    /// # Panics
    /// If it does not fail.
    #[must_use]
    pub fn expect_failure(&self, args: &[&str]) -> String {
        let output = self.output(args, "").expect("kubectl starts");
        assert!(!output.status.success(), "kubectl {} must fail", args.join(" "));
        String::from_utf8_lossy(&output.stderr).trim().to_owned()
    }

    /// Returns the command without starting it. Its stdout and stderr are piped.
    #[must_use]
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.arg("--kubeconfig").arg(&self.kubeconfig).args(args);
        // Keep the discovery cache next to the kubeconfig, so that clusters do not share it.
        command.env("KUBECACHEDIR", self.kubeconfig.with_extension("cache"));
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }
}
