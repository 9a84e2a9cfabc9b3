//! The event loop of the shim. It polls all descriptors and never blocks on one of them.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixListener;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::signal::{SigSet, SigmaskHow, Signal, sigprocmask};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::time::TimeValLike as _;
use xebec_files::write_without_sync;

use super::command::ExecCommand;
use super::connection::Connection;
use super::container::ShimContainer;
use super::frame::FrameKind;
use super::helper::HelperProcess;
use super::output_budget::OutputBudget;
use super::protocol::{Response, STATE, ShimConfig};
use super::sandbox::SandboxNamespaces;
use crate::cgroup::CgroupHierarchies;

/// The maximum number of connections.
const MAX_CONNECTIONS: usize = 256;
/// The interval of checks for stalled clients and for the end of the grace period.
const DEADLINE_CHECK_MS: u16 = 1000;
/// The time without events after which the shim counts as idle.
const IDLE_MS: u16 = 10_000;
/// Work for output is charged in steps of this size, since each charge reads the pod's current limits.
const CHARGE_STEP: Duration = Duration::from_millis(2);

pub(super) struct ShimServer {
    pub(super) config: ShimConfig,
    pub(super) namespaces: SandboxNamespaces,
    pub(super) hierarchies: CgroupHierarchies,
    listener: UnixListener,
    signals: SignalFd,
    serial: u64,
    pub(super) connections: BTreeMap<u64, Connection>,
    /// In the order in which they started.
    pub(super) containers: Vec<ShimContainer>,
    pub(super) helpers: BTreeMap<u64, PendingHelper>,
    pub(super) commands: BTreeMap<u64, ExecCommand>,
    /// Exit statuses of processes whose helper has not reported yet. Empty without running helpers.
    pub(super) exits: HashMap<i32, ExitStatus>,
    /// Set during a shutdown, with the connection that requested it, if any.
    pub(super) stopping: Option<Option<u64>>,
    /// Set after SIGTERM: when the remaining containers are killed.
    pub(super) kill_deadline: Option<Instant>,
    /// Increases with each change of the containers.
    revision: u64,
    /// Whether there are unpublished changes.
    changed: bool,
    output_budget: OutputBudget,
    /// Called when the shim becomes idle.
    on_idle: fn(),
    /// Whether `on_idle` was called since the last event.
    is_idle: bool,
}

/// A running helper and its purpose.
pub(super) struct PendingHelper {
    pub(super) helper: HelperProcess,
    pub(super) work: HelperWork,
}

pub(super) enum HelperWork {
    Start { connection: u64, container: Box<ShimContainer> },
    Exec { command: u64 },
}

/// The source of an event.
#[derive(Debug, Clone, Copy)]
enum PollToken {
    Listener,
    Signal,
    Connection(u64),
    Output(u64, usize),
    Helper(u64),
    CommandOutput(u64, usize),
    CommandStdin(u64),
    ContainerStdin(u64),
}

impl ShimServer {
    pub(super) fn new(
        config: ShimConfig,
        namespaces: SandboxNamespaces,
        listener: UnixListener,
        on_idle: fn(),
    ) -> io::Result<ShimServer> {
        listener.set_nonblocking(true)?;
        let mut mask = SigSet::empty();
        mask.add(Signal::SIGCHLD);
        mask.add(Signal::SIGTERM);
        sigprocmask(SigmaskHow::SIG_BLOCK, Some(&mask), None)?;
        let signals = SignalFd::with_flags(&mask, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)?;
        Ok(ShimServer {
            config,
            namespaces,
            hierarchies: CgroupHierarchies::detect(),
            listener,
            signals,
            serial: 0,
            connections: BTreeMap::new(),
            containers: Vec::new(),
            helpers: BTreeMap::new(),
            commands: BTreeMap::new(),
            exits: HashMap::new(),
            stopping: None,
            kill_deadline: None,
            revision: 0,
            changed: true,
            output_budget: OutputBudget::new(Instant::now()),
            on_idle,
            is_idle: false,
        })
    }

    /// Serves requests until the shutdown.
    pub(super) fn run(mut self) -> io::Result<()> {
        let mut uncharged = Duration::ZERO;
        loop {
            let cpu_before = cpu_time();
            self.publish();
            self.flush_connections();
            self.advance_termination();
            if self.try_stop() {
                return Ok(());
            }
            let tokens = self.wait()?;
            for token in &tokens {
                self.handle(*token);
            }
            self.disconnect_stalled();
            if tokens.iter().any(|token| matches!(token, PollToken::Output(..))) {
                uncharged += cpu_time().saturating_sub(cpu_before);
            }
            if uncharged >= CHARGE_STEP {
                self.output_budget.charge(
                    std::mem::take(&mut uncharged),
                    &self.config.pod_resources(),
                    Instant::now(),
                );
            }
        }
    }

    pub(super) fn next_serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    /// Marks the containers as changed. The next iteration of the loop notifies all watching
    /// clients.
    pub(super) fn mark_changed(&mut self) {
        self.revision += 1;
        self.changed = true;
    }

    pub(super) fn state(&self) -> Response {
        let containers = self.containers.iter().map(|container| container.state.clone()).collect();
        Response::State { revision: self.revision, containers }
    }

    /// All descriptors to poll, with their source.
    fn interests(&self, reads_output: bool) -> Vec<(PollToken, BorrowedFd<'_>, PollFlags)> {
        let read = PollFlags::POLLIN;
        let write = PollFlags::POLLOUT;
        let mut all = vec![(PollToken::Signal, self.signals.as_fd(), read)];
        if self.connections.len() < MAX_CONNECTIONS {
            all.push((PollToken::Listener, self.listener.as_fd(), read));
        }
        for (id, connection) in &self.connections {
            let mut flags = PollFlags::empty();
            if !self.is_stdin_blocked(connection) {
                flags |= read;
            }
            if connection.pending() > 0 {
                flags |= write;
            }
            all.push((PollToken::Connection(*id), connection.stream.as_fd(), flags));
        }
        for container in &self.containers {
            let serial = container.serial;
            if reads_output && !self.is_output_blocked(container) {
                let outputs = container.streams.open_outputs();
                all.extend(outputs.map(|(stream, fd)| (PollToken::Output(serial, stream), fd, read)));
            }
            let stdin = container.streams.stdin.waiting();
            all.extend(stdin.map(|fd| (PollToken::ContainerStdin(serial), fd, write)));
        }
        all.extend(
            self.helpers.iter().map(|(id, it)| (PollToken::Helper(*id), it.helper.channel.as_fd(), read)),
        );
        for (id, command) in &self.commands {
            let full = self.connections.get(&command.connection).is_some_and(Connection::is_full);
            if !full && command.pid != 0 {
                let outputs = command.streams.open_outputs();
                all.extend(outputs.map(|(stream, fd)| (PollToken::CommandOutput(*id, stream), fd, read)));
            }
            all.extend(command.streams.stdin.waiting().map(|fd| (PollToken::CommandStdin(*id), fd, write)));
        }
        all
    }

    /// Whether the process that receives this connection's input does not read it.
    fn is_stdin_blocked(&self, connection: &Connection) -> bool {
        let command = connection.exec.and_then(|command| self.commands.get(&command));
        let container = connection.attached.filter(|attached| attached.stdin);
        let container = container.and_then(|it| self.containers.iter().find(|at| at.serial == it.serial));
        command.is_some_and(|it| it.streams.stdin.is_full())
            || container.is_some_and(|it| it.streams.stdin.is_full())
    }

    /// Waits for events. Calls `on_idle` once after some time without events, to release memory:
    /// most shims then wait for weeks.
    fn wait(&mut self) -> io::Result<Vec<PollToken>> {
        let pause = self.output_budget.pause(Instant::now());
        if !pause.is_zero() {
            let pause_ms = u16::try_from(pause.as_millis() + 1).unwrap_or(u16::MAX);
            return self.wait_for(pause_ms.min(DEADLINE_CHECK_MS).into(), false);
        }
        let is_blocked = self.containers.iter().any(|container| self.is_output_blocked(container));
        let has_deadline = is_blocked || self.kill_deadline.is_some();
        let timeout = match (has_deadline, self.is_idle) {
            (true, _) => PollTimeout::from(DEADLINE_CHECK_MS),
            (false, false) => PollTimeout::from(IDLE_MS),
            (false, true) => PollTimeout::NONE,
        };
        let ready = self.wait_for(timeout, true)?;
        let was_idle = ready.is_empty() && !has_deadline;
        if was_idle && !self.is_idle {
            (self.on_idle)();
        }
        self.is_idle = was_idle;
        Ok(ready)
    }

    fn wait_for(&self, timeout: PollTimeout, reads_output: bool) -> io::Result<Vec<PollToken>> {
        let interests = self.interests(reads_output);
        let mut fds: Vec<PollFd<'_>> =
            interests.iter().map(|(_, fd, flags)| PollFd::new(*fd, *flags)).collect();
        match poll(&mut fds, timeout) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno.into()),
        }
        let ready = |fd: &PollFd<'_>| fd.revents().is_some_and(|found| !found.is_empty());
        Ok(interests.iter().zip(&fds).filter(|(_, fd)| ready(fd)).map(|((token, ..), _)| *token).collect())
    }

    fn handle(&mut self, token: PollToken) {
        match token {
            PollToken::Listener => self.accept(),
            PollToken::Signal => self.on_signal(),
            PollToken::Connection(id) => self.on_connection(id),
            PollToken::Output(serial, stream) => {
                self.pump(serial, stream);
            }
            PollToken::Helper(id) => self.on_helper(id),
            PollToken::CommandOutput(id, stream) => self.forward_output(id, stream),
            PollToken::CommandStdin(id) => {
                if let Some(command) = self.commands.get_mut(&id) {
                    command.streams.stdin.flush();
                }
            }
            PollToken::ContainerStdin(serial) => {
                if let Some(container) = self.containers.iter_mut().find(|it| it.serial == serial) {
                    container.streams.stdin.flush();
                }
            }
        }
    }

    fn accept(&mut self) {
        // The client may have disconnected already.
        if let Ok((stream, _)) = self.listener.accept()
            && let Ok(connection) = Connection::new(stream)
        {
            let id = self.next_serial();
            self.connections.insert(id, connection);
        }
    }

    fn on_signal(&mut self) {
        while let Ok(Some(signal)) = self.signals.read_signal() {
            if signal.ssi_signo == Signal::SIGTERM as u32 {
                self.begin_termination();
            }
        }
        self.reap();
    }

    fn on_connection(&mut self, id: u64) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let mut open = connection.fill();
        loop {
            let Some(connection) = self.connections.get_mut(&id) else { return };
            match connection.next_frame() {
                Ok(Some(frame)) => self.on_frame(id, &frame),
                Ok(None) => break,
                Err(_) => {
                    open = false;
                    break;
                }
            }
        }
        if !open {
            self.disconnect(id);
        }
    }

    /// Copies output of a command to its connection.
    fn forward_output(&mut self, id: u64, stream: usize) {
        let Some(command) = self.commands.get_mut(&id) else { return };
        let mut buffer = [0; 32 << 10];
        let read = command.streams.read(stream, &mut buffer);
        if read > 0
            && let Some(connection) = self.connections.get_mut(&command.connection)
        {
            connection.send(FrameKind::for_output(stream), &buffer[..read]);
        }
    }

    /// Publishes changes of the containers to all watching clients and to the state file.
    fn publish(&mut self) {
        if !std::mem::take(&mut self.changed) {
            return;
        }
        let response = self.state();
        let bytes = serde_json::to_vec(&response).expect("a state has only string keys");
        // A full disk must not stop the pod. The file is only used if the shim is dead.
        let _ = write_without_sync(&self.config.run_dir.join(STATE), &bytes);
        // Disconnects clients that do not read. They can reconnect.
        let stuck = |connection: &Connection| connection.watching && connection.is_full();
        self.connections.retain(|_, connection| !stuck(connection));
        for connection in self.connections.values_mut().filter(|connection| connection.watching) {
            connection.respond(&response);
        }
    }

    fn flush_connections(&mut self) {
        let ids: Vec<u64> = self.connections.keys().copied().collect();
        for id in ids {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            let open = connection.flush();
            if !open || (connection.closing && connection.pending() == 0) {
                self.disconnect(id);
            }
        }
    }
}

/// The CPU time of this process, without that of its children.
fn cpu_time() -> Duration {
    getrusage(UsageWho::RUSAGE_SELF).map_or(Duration::ZERO, |usage| {
        Duration::from_micros((usage.user_time() + usage.system_time()).num_microseconds().unsigned_abs())
    })
}
