//! A single master from a given binary, optionally under `strace`. Starting it does not wait for
//! readiness, so a test can observe or kill it at any point of its startup.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::xctl::Xctl;

/// The master's directory and process. Dropping it kills the process.
pub struct StandaloneMaster {
    binary: PathBuf,
    dir: TempDir,
    child: Option<Child>,
}

impl StandaloneMaster {
    /// Prepares a directory and a configuration for a master on this loopback address.
    ///
    /// # Panics
    /// If they cannot be written.
    #[must_use]
    pub fn new(binary: &Path, address: &str) -> Self {
        let dir = tempfile::tempdir().expect("the directory is accessible");
        let path = |name: &str| dir.path().join(name);
        let config = format!(
            "name = \"m1\"\nbootstrap = true\ndata_dir = {:?}\nadmin_kubeconfig = {:?}\n\
             client_address = \"{address}:6443\"\npeer_address = \"{address}:6444\"\n",
            path("data"),
            path("admin.kubeconfig"),
        );
        fs::write(path("master.toml"), config).expect("the file is written");
        Self { binary: binary.to_owned(), dir, child: None }
    }

    /// Starts the master, under `strace` with these arguments unless they are empty.
    ///
    /// # Panics
    /// If it cannot be started.
    pub fn start(&mut self, strace: &[&str]) {
        let mut command = if strace.is_empty() {
            Command::new(&self.binary)
        } else {
            let mut command = Command::new("strace");
            command.args(strace).arg("-o").arg(self.trace_path()).arg(&self.binary);
            command
        };
        let log = File::options().create(true).append(true).open(self.dir.path().join("log"));
        command.args(["master", "--config"]).arg(self.dir.path().join("master.toml"));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log.expect("the log is available"));
        self.child = Some(command.spawn().expect("the master starts (package: strace)"));
    }

    /// Kills the master with SIGKILL.
    ///
    /// # Panics
    /// If it is not running.
    pub fn kill(&mut self) {
        let mut child = self.child.take().expect("the process is running");
        // Under strace, the master is a child of strace and would outlive it.
        let children_path = format!("/proc/{0}/task/{0}/children", child.id());
        for pid in fs::read_to_string(children_path).unwrap_or_default().split_whitespace() {
            let pid = nix::unistd::Pid::from_raw(pid.parse().expect("the PID is valid"));
            // It may have exited already.
            let _ = nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGKILL);
        }
        // The child is either the master or strace, which may have exited with the master.
        let _ = child.kill();
        child.wait().expect("the process exits");
    }

    /// Returns the output of `strace` so far.
    #[must_use]
    pub fn trace(&self) -> String {
        fs::read_to_string(self.trace_path()).unwrap_or_default()
    }

    /// Returns `xctl` with the admin kubeconfig.
    #[must_use]
    pub fn xctl(&self) -> Xctl {
        Xctl::new(&self.dir.path().join("admin.kubeconfig"))
    }

    /// Returns the directory with `master.toml` and the folder `data`.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Returns the master's log.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }

    fn trace_path(&self) -> PathBuf {
        self.dir.path().join("trace")
    }
}

impl Drop for StandaloneMaster {
    fn drop(&mut self) {
        if self.child.is_some() {
            self.kill();
        }
    }
}
