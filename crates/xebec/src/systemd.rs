//! Controls the package's services, and reports readiness to systemd.

use std::os::unix::net::UnixDatagram;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::process::environment_variable;

/// Lets `systemctl start` return. Does nothing outside a service of `Type=notify`.
pub(crate) fn notify_ready() {
    let Some(path) = environment_variable("NOTIFY_SOCKET") else { return };
    if let Err(error) = UnixDatagram::unbound().and_then(|socket| socket.send_to(b"READY=1", &path)) {
        tracing::warn!(path, %error, "failed to report readiness to systemd");
    }
}

/// A service, by the name of its unit.
#[derive(Clone, Copy)]
pub(crate) struct SystemdService(pub(crate) &'static str);

impl SystemdService {
    /// Whether systemd runs and has this unit.
    pub(crate) fn is_installed(self) -> bool {
        self.property("LoadState").is_ok_and(|state| state == "loaded")
    }

    /// Runs a command of `systemctl`, such as `stop`.
    pub(crate) fn control(self, verb: &str) -> Result<()> {
        output("systemctl", &[verb, self.0]).map(drop)
    }

    /// Fails with the service's last log line if its process has exited since it was started.
    pub(crate) fn ensure_running(self) -> Result<()> {
        let is_running = self.property("SubState")? == "running" && self.property("NRestarts")? == "0";
        ensure!(is_running, "{} failed: {}", self.0, self.last_log_line()?.trim_start_matches("error: "));
        Ok(())
    }

    fn last_log_line(self) -> Result<String> {
        output("journalctl", &["--sync"])?;
        output("journalctl", &["--lines=1", "--output=cat", &format!("_SYSTEMD_UNIT={}", self.0)])
    }

    fn property(self, name: &str) -> Result<String> {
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
