//! Starts, stops and signals the process of a master.

use std::fs::File;
use std::process::{Command, ExitStatus, Stdio};

use anyhow::Context as _;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::{Masters, TIMEOUT};
use crate::waiting::eventually;

impl Masters {
    /// Starts a stopped master.
    ///
    /// # Panics
    /// If it is already running or cannot be started.
    pub fn start(&mut self, name: &str) {
        let log = File::options().create(true).append(true).open(self.master_dir(name).join("log"));
        let log = log.expect("the log is available");
        let program = &self.masters[self.index(name)].program;
        let mut command = match &self.hosts {
            Some(hosts) => hosts.command(self.index(name), program),
            None => Command::new(program),
        };
        command.args(["master", "--config"]).arg(self.config_path(name));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        let index = self.index(name);
        assert!(self.masters[index].child.is_none(), "{name} is already running");
        self.masters[index].child = Some(command.spawn().expect("xebec starts"));
    }

    /// Kills a master with SIGKILL.
    ///
    /// # Panics
    /// If it is not running.
    pub fn kill(&mut self, name: &str) {
        let index = self.index(name);
        let mut child = self.masters[index].child.take().expect("the master runs");
        child.kill().expect("the process is killed");
        child.wait().expect("the process exits");
    }

    /// Stops a master with SIGTERM, and waits for its end.
    ///
    /// # Panics
    /// If it is not running, or fails.
    pub fn terminate(&mut self, name: &str) {
        self.signal(name, Signal::SIGTERM);
        assert!(self.wait_for_exit(name).success(), "{}", self.log(name));
    }

    /// Suspends a master with SIGSTOP until [`Masters::thaw`]. Its connections stay open.
    ///
    /// # Panics
    /// If it is not running.
    pub fn freeze(&self, name: &str) {
        self.signal(name, Signal::SIGSTOP);
    }

    /// Resumes a frozen master.
    ///
    /// # Panics
    /// If it is not running.
    pub fn thaw(&self, name: &str) {
        self.signal(name, Signal::SIGCONT);
    }

    fn signal(&self, name: &str, signal: Signal) {
        let pid = i32::try_from(self.pid(name)).expect("the PID is valid");
        kill(Pid::from_raw(pid), signal).expect("the signal is sent");
    }

    /// Waits for a master to exit on its own and returns its exit status.
    ///
    /// # Panics
    /// If it was not started or does not exit in time.
    pub fn wait_for_exit(&mut self, name: &str) -> ExitStatus {
        let index = self.index(name);
        let child = self.masters[index].child.as_mut().expect("the master runs");
        let description = format!("{name} to exit");
        let status =
            eventually(&description, TIMEOUT, || child.try_wait()?.context("the process is still running"));
        self.masters[index].child = None;
        status
    }
}
