//! Controls a service through the commands of systemd.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

/// A service, by the name of its unit.
#[derive(Clone, Copy)]
pub struct SystemdService(pub &'static str);

impl SystemdService {
    /// Whether systemd runs and has this unit.
    #[must_use]
    pub fn is_installed(self) -> bool {
        self.property("LoadState").is_ok_and(|state| state == "loaded")
    }

    /// Runs a command of `systemctl`, such as `stop`.
    ///
    /// # Errors
    /// What `systemctl` has printed.
    pub fn control(self, verb: &str) -> Result<()> {
        output("systemctl", &[verb, self.0]).map(drop)
    }

    /// Checks that the service's process has not exited since it was started.
    ///
    /// # Errors
    /// The service's last log line.
    pub fn ensure_running(self) -> Result<()> {
        let is_running = self.property("SubState")? == "running" && self.property("NRestarts")? == "0";
        ensure!(is_running, "{} failed: {}", self.0, self.last_log_lines(1)?.trim_start_matches("error: "));
        Ok(())
    }

    /// Starts a script as a transient service of this name. It runs in `folder`, and deletes that at its end.
    pub(crate) fn start_script(self, script: &str, folder: TempDir) -> Result<()> {
        if self.property("ActiveState")? == "failed" {
            self.control("reset-failed")?;
        }
        let path = folder.path().to_string_lossy();
        let cleanup = format!("--property=ExecStopPost=/bin/rm -rf {path}");
        output(
            "systemd-run",
            &["--unit", self.0, "--working-directory", &path, &cleanup, "sh", "-c", script],
        )?;
        drop(folder.keep());
        Ok(())
    }

    pub(crate) fn last_log_lines(self, count: u32) -> Result<String> {
        output("journalctl", &["--sync"])?;
        output(
            "journalctl",
            &[&format!("--lines={count}"), "--output=cat", &format!("_SYSTEMD_UNIT={}", self.0)],
        )
    }

    pub(crate) fn property(self, name: &str) -> Result<String> {
        output("systemctl", &["show", "--value", "--property", name, self.0])
    }
}

fn output(program: &str, args: &[&str]) -> Result<String> {
    let output =
        Command::new(program).args(args).output().with_context(|| format!("cannot run {program}"))?;
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    ensure!(output.status.success(), "{program} {}: {}", args.join(" "), text(&output.stderr));
    Ok(text(&output.stdout))
}
