//! Handles the exit of helpers, containers and commands.

use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use jiff::Timestamp;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_file_tree::remove_tree;

use super::container::ShimContainer;
use super::fdpass;
use super::frame::FrameKind;
use super::helper::{HelperOutcome, StartedProcess};
use super::overlay::OverlayRoot;
use super::paths::ContainerPaths;
use super::protocol::{Response, ShimFailure};
use super::server::{HelperWork, ShimServer};
use super::session::kill_session;
use super::staging::VolumeStaging;
use super::stdio::{MAX_READS_AFTER_EXIT, ProcessStreams};

/// Reaps a child that has exited. nix would lose the status of one that a real-time signal ended.
#[allow(unsafe_code, reason = "waitpid")]
fn next_exit() -> Option<(i32, ExitStatus)> {
    let mut status = 0;
    // SAFETY: the status outlives the call.
    let pid = unsafe { libc::waitpid(-1, &raw mut status, libc::WNOHANG | libc::__WALL) };
    (pid > 0).then(|| (pid, ExitStatus::from_raw(status)))
}

impl ShimServer {
    /// Reaps all child processes that have exited.
    pub(super) fn reap(&mut self) {
        while let Some((pid, status)) = next_exit() {
            self.on_exit(pid, status);
        }
    }

    fn on_exit(&mut self, pid: i32, status: ExitStatus) {
        let signal = status.signal();
        let Some(code) = status.code().or(signal.map(|signal| 128 + signal)) else { return };
        let has_pid = |container: &ShimContainer| container.is_running() && container.state.pid == pid as u32;
        if let Some(index) = self.containers.iter().position(has_pid) {
            self.end_container(index, code, signal);
        } else if let Some(id) = self.commands.iter().find(|(_, it)| it.pid == pid).map(|(id, _)| *id) {
            self.end_command(id, code);
        } else if self.namespaces.pod_init.take_if(|init| init.pid == pid).is_some() {
            // No process can start in its PID namespace any more. The agent replaces a dead sandbox.
            self.stop(self.stopping.flatten());
        } else if !self.helpers.is_empty() {
            self.exits.insert(pid, status);
        }
    }

    fn end_container(&mut self, index: usize, code: i32, signal: Option<i32>) {
        let cgroup = self.config.container_cgroup(&self.containers[index].state.id);
        // The kernel may have killed another process of the container, after which the main process
        // exited by itself.
        let oom_killed = code != 0 && self.hierarchies.oom_kills(&cgroup) > 0;
        if !self.containers[index].owns_pid_namespace {
            // Without their own PID namespace, the other processes do not exit with the main process.
            self.hierarchies.kill(&cgroup);
        }
        self.end_streams(index, code);
        self.containers[index].end(code, signal, oom_killed);
        self.mark_changed();
        self.finish_removals();
    }

    /// Removes exited containers whose removal was requested.
    pub(super) fn finish_removals(&mut self) {
        let is_removable =
            |container: &ShimContainer| !container.is_running() && !container.removing.is_empty();
        while let Some(index) = self.containers.iter().position(is_removable) {
            let container = self.containers.remove(index);
            self.mark_changed();
            let removed = self.clean_up(&container.state.id);
            for connection in container.removing {
                match &removed {
                    Ok(()) => self.respond(connection, &Response::Done { warnings: Vec::new() }),
                    Err(message) => self.fail(connection, ShimFailure::Other(message.clone())),
                }
            }
        }
    }

    /// Removes the files of a container, except its log and its writable layer, which the agent
    /// deletes.
    fn clean_up(&self, id: &str) -> Result<(), String> {
        let paths = ContainerPaths::for_container(&self.config, id);
        OverlayRoot::new(&paths.work).unmount();
        // A helper that died may have left mounts.
        VolumeStaging::new(&paths.staging).clear();
        for folder in [paths.bundle, paths.libcontainer.join(id)] {
            // Leftovers are removed with the sandbox's directory.
            let _ = remove_tree(&folder);
        }
        self.hierarchies
            .remove(&self.config.container_cgroup(id))
            .map_err(|error| format!("removing the cgroup: {error}"))
    }

    /// Handles the result of a helper, or its death.
    pub(super) fn on_helper(&mut self, id: u64) {
        let Some(pending) = self.helpers.remove(&id) else { return };
        let (bytes, terminal) = fdpass::receive(&pending.helper.channel).unwrap_or_default();
        let outcome = match serde_json::from_slice::<HelperOutcome>(&bytes) {
            Ok(outcome) => outcome.map(|started| StartedProcess { terminal, ..started }),
            Err(_) => Err(ShimFailure::Other(format!("helper process {} died", pending.helper.pid))),
        };
        match pending.work {
            HelperWork::Start { connection, container } => {
                self.container_started(connection, *container, outcome)
            }
            HelperWork::Exec { command } => self.command_started(command, outcome),
        }
        if self.helpers.is_empty() {
            self.exits.clear();
        }
    }

    fn container_started(&mut self, connection: u64, mut container: ShimContainer, outcome: HelperOutcome) {
        let StartedProcess { pid, terminal, warnings } = match outcome {
            Ok(started) => started,
            Err(failure) => {
                // Report the error of the start. Leftovers are removed with the sandbox.
                let _ = self.clean_up(&container.state.id);
                return self.fail(connection, failure);
            }
        };
        container.state.pid = pid as u32;
        container.state.started_at = Timestamp::now();
        if let Some(terminal) = terminal {
            container.terminal = terminal.try_clone().ok().map(File::from);
            container.streams = ProcessStreams::from_terminal(terminal, container.takes_stdin);
        }
        self.containers.push(container);
        self.mark_changed();
        self.respond(connection, &Response::Done { warnings });
        if let Some(status) = self.exits.remove(&pid) {
            self.on_exit(pid, status);
        } else if self.stopping.is_some() {
            // The container started during the shutdown.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        } else if let (Some(_), Some(started)) = (self.kill_deadline, self.containers.last()) {
            started.signal(libc::SIGTERM);
        }
    }

    fn command_started(&mut self, id: u64, outcome: HelperOutcome) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        let connection = command.connection;
        let StartedProcess { pid, terminal, .. } = match outcome {
            Ok(started) => started,
            Err(failure) => {
                self.commands.remove(&id);
                if let Some(connection) = self.connections.get_mut(&connection) {
                    connection.exec = None;
                }
                return self.fail(connection, failure);
            }
        };
        command.pid = pid;
        if let Some(terminal) = terminal {
            command.streams = ProcessStreams::from_terminal(terminal, true);
        }
        let abandoned = command.abandoned;
        self.respond(connection, &Response::Done { warnings: Vec::new() });
        if let Some(status) = self.exits.remove(&pid) {
            self.on_exit(pid, status);
        } else if abandoned {
            kill_session(pid);
        }
    }

    /// Sends the remaining output and the exit code of a command, and closes its streams, even if
    /// other processes still hold them.
    fn end_command(&mut self, id: u64, code: i32) {
        let Some(mut command) = self.commands.remove(&id) else { return };
        command.streams.stdin.close();
        let mut buffer = [0; 32 << 10];
        for stream in 0..command.streams.outputs.len() {
            for _ in 0..MAX_READS_AFTER_EXIT {
                let read @ 1.. = command.streams.read(stream, &mut buffer) else { break };
                if let Some(connection) = self.connections.get_mut(&command.connection) {
                    connection.send(FrameKind::for_output(stream), &buffer[..read]);
                }
            }
            command.streams.outputs[stream] = None;
        }
        if let Some(connection) = self.connections.get_mut(&command.connection) {
            connection.exit(code);
        }
    }
}
