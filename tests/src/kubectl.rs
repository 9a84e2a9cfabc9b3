//! Runs kubectl with a given kubeconfig. If kubectl is not on the `PATH`, it is built from source.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::{Context as _, Result, bail};
use serde_json::Value;

use crate::go;

/// The Go module that kubectl is built from.
const MODULE: &str = "k8s.io/kubectl@v0.32.4";
/// A main package for kubectl, whose module has none.
const MAIN_GO: &str = r#"package main

import (
	"os"

	"k8s.io/kubectl/pkg/cmd"
)

func main() {
	if err := cmd.NewDefaultKubectlCommand().Execute(); err != nil {
		os.Exit(1)
	}
}
"#;

/// kubectl with one kubeconfig.
#[derive(Clone, Debug)]
pub struct Kubectl {
    program: PathBuf,
    kubeconfig: PathBuf,
}

impl Kubectl {
    /// Creates a client that uses `kubeconfig`.
    ///
    /// # Panics
    /// If there is no kubectl and none can be built.
    #[must_use]
    pub fn new(kubeconfig: &Path) -> Self {
        Self { program: find_or_build(), kubeconfig: kubeconfig.to_owned() }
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

fn find_or_build() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|folder| folder.join("kubectl")).find(|file| file.exists());
    found.unwrap_or_else(build)
}

/// Builds kubectl into [`go::bin_dir`], unless it is already there.
fn build() -> PathBuf {
    let folder = go::bin_dir();
    let program = folder.join("kubectl");
    if program.exists() {
        return program;
    }
    std::fs::create_dir_all(&folder).expect("the directory is created");
    let source = tempfile::tempdir().expect("the directory is created");
    std::fs::write(source.path().join("main.go"), MAIN_GO).expect("the file is written");
    // Build elsewhere and rename into place, because two tests may build concurrently.
    let built = source.path().join("kubectl");
    for args in [
        &["mod", "init", "kubectl"][..],
        &["get", MODULE],
        &["build", "-ldflags", "-s -w", "-o", "kubectl", "."],
    ] {
        let status = Command::new("go").args(args).current_dir(source.path()).status();
        assert!(status.expect("go starts").success(), "go {}", args.join(" "));
    }
    let partial = program.with_extension(std::process::id().to_string());
    std::fs::copy(built, &partial)
        .and_then(|_| std::fs::rename(&partial, &program))
        .expect("kubectl is installed");
    program
}
