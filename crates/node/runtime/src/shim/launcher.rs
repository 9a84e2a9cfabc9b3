//! The launcher: an idle process from which all shims of an agent are forked.
//!
//! A new start of this executable writes its own copy of all constants that hold an address, 2 MiB. Forks share one
//! copy. The agent cannot fork them itself, because it has threads and secrets.
//!
//! The agent sends the folder of a pod, with a pipe for the shim's report. The launcher ends with its agent, and the
//! shims go on.
#![allow(unsafe_code, reason = "fork and a signal's disposition, in a process with one thread")]

use std::ffi::OsStr;
use std::io::{self, PipeReader, PipeWriter, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};

use nix::sys::prctl;
use nix::sys::signal::{SigHandler, Signal, signal};
use nix::unistd::{ForkResult, fork};
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::process::Command;

use super::fdpass;

/// The argument of `xebec shim` that starts the launcher. The node's folder follows, for lists of processes.
pub(super) const FLAG: &str = "--pods-in";
/// The first line that a shim reports. Warnings follow. Any other report is an error.
pub(super) const READY: &str = "ready\n";

/// The agent's connection to its launcher, which it starts on demand.
pub(crate) struct ShimLauncher {
    node_dir: PathBuf,
    socket: Mutex<Option<OwnedFd>>,
}

impl ShimLauncher {
    pub(crate) fn new(node_dir: &Path) -> Self {
        Self { node_dir: node_dir.to_owned(), socket: Mutex::default() }
    }

    /// Starts the shim of the pod in `pod_dir`, and waits until it serves requests. Returns its warnings.
    pub(crate) async fn launch(&self, executable: &Path, pod_dir: &Path) -> io::Result<Vec<String>> {
        let reader = self.request(executable, pod_dir)?;
        let mut report = String::new();
        pipe::Receiver::from_owned_fd(reader.into())?.read_to_string(&mut report).await?;
        match report.strip_prefix(READY) {
            Some(warnings) => Ok(warnings.lines().map(str::to_owned).collect()),
            None if report.is_empty() => Err(io::Error::other("the shim exited during startup")),
            None => Err(io::Error::other(report.trim().to_owned())),
        }
    }

    /// Replaces a launcher that has died, or that no longer reads.
    fn request(&self, executable: &Path, pod_dir: &Path) -> io::Result<PipeReader> {
        let (reader, writer) = io::pipe()?;
        let send =
            |socket: &OwnedFd| fdpass::send(socket, pod_dir.as_os_str().as_bytes(), Some(writer.as_fd()));
        let mut socket = self.socket.lock().unwrap_or_else(PoisonError::into_inner);
        if socket.as_ref().is_none_or(|socket| send(socket).is_err()) {
            let started = self.spawn(executable);
            let started =
                started.map_err(|error| io::Error::other(format!("running this executable: {error}")))?;
            send(socket.insert(started))?;
        }
        Ok(reader)
    }

    fn spawn(&self, executable: &Path) -> io::Result<OwnedFd> {
        let (own_end, launchers_end) = fdpass::pair()?;
        rustix::io::ioctl_fionbio(&own_end, true)?;
        let mut command = Command::new(executable);
        command.arg0("xebec").args(["shim", FLAG]).arg(&self.node_dir);
        // tokio reaps it.
        let launcher = command.stdin(launchers_end).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        tracing::debug!(pid = launcher.id(), "started the launcher of shims");
        Ok(own_end)
    }
}

/// A pod whose shim this process is to be.
pub(super) struct ShimOrder {
    pub(super) pod_dir: PathBuf,
    pub(super) report: PipeWriter,
}

/// Runs the launcher. Returns in each fork with its order, and in the launcher with `None` once the agent has gone.
pub(super) fn fork_for_each_pod() -> io::Result<Option<ShimOrder>> {
    // The name only appears in lists of processes.
    let _ = prctl::set_name(c"xebec-launcher");
    // SAFETY: no code of ours runs. The kernel reaps the children of a process that ignores this signal.
    unsafe { signal(Signal::SIGCHLD, SigHandler::SigIgn) }?;
    loop {
        let (path, Some(report)) = fdpass::receive(&io::stdin())? else { return Ok(None) };
        let mut order = ShimOrder { pod_dir: OsStr::from_bytes(&path).into(), report: report.into() };
        // SAFETY: this process has one thread.
        match unsafe { fork() } {
            Ok(ForkResult::Parent { .. }) => {}
            Ok(ForkResult::Child) => {
                // SAFETY: as above. A shim needs the exit codes of its children.
                unsafe { signal(Signal::SIGCHLD, SigHandler::SigDfl) }?;
                return Ok(Some(order));
            }
            // The agent may have stopped waiting.
            Err(errno) => drop(write!(order.report, "starting a process: {}", errno.desc())),
        }
    }
}
