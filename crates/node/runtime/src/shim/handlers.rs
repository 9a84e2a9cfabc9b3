//! The handlers of the shim's requests.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

use jiff::Timestamp;

use super::agent_mounts::AgentMounts;
use super::command::ExecCommand;
use super::container::ShimContainer;
use super::frame::{Frame, FrameKind};
use super::helper::{self, ExecJob, StartJob};
use super::log::CriLog;
use super::protocol::{Request, RequestEnvelope, Response, ShimFailure, StartRequest, VERSION};
use super::server::{HelperWork, PendingHelper, ShimServer};
use super::session::kill_session;
use super::stdio::ProcessStreams;
use crate::signal::{is_signal, parse_signal};
use crate::{ContainerPhase, ContainerSpec, ContainerState, TerminalSize};

impl ShimServer {
    pub(super) fn on_frame(&mut self, id: u64, frame: &Frame) {
        match frame.kind {
            FrameKind::Json => {
                if let Err(failure) = parse_request(frame).and_then(|request| self.on_request(id, request)) {
                    self.fail(id, failure);
                }
            }
            FrameKind::Stdin => {
                if let Some(command) = self.connection_command(id) {
                    command.streams.stdin.push(&frame.payload);
                } else if let Some(container) = self.stdin_target(id) {
                    container.streams.stdin.push(&frame.payload);
                }
            }
            FrameKind::Stdout | FrameKind::Stderr => {}
        }
    }

    fn on_request(&mut self, id: u64, request: Request) -> Result<(), ShimFailure> {
        match request {
            Request::State => {
                let state = self.state();
                self.respond(id, &state);
            }
            Request::Watch => {
                let state = self.state();
                self.respond(id, &state);
                if let Some(connection) = self.connections.get_mut(&id) {
                    connection.watching = true;
                }
            }
            Request::Start(request) => self.start(id, *request)?,
            Request::Signal { id: container, signal } => self.signal(id, &container, signal)?,
            Request::Remove { id: container } => self.remove(id, &container),
            Request::Exec { id: container, command, stdin, tty, size } => {
                let serial = self.next_serial();
                self.exec(id, ExecJob { container, serial, command, tty, size }, stdin)?;
            }
            Request::Attach { id: container, stdin } => self.attach(id, &container, stdin)?,
            Request::CloseStdin => match self.connection_command(id) {
                Some(command) => command.streams.stdin.end(),
                None => self.end_attached_stdin(id),
            },
            Request::Resize { columns, rows } => self.resize(id, TerminalSize { columns, rows }),
            Request::Shutdown => self.stop(Some(id)),
        }
        Ok(())
    }

    pub(super) fn respond(&mut self, id: u64, response: &Response) {
        // The client may have disconnected.
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.respond(response);
        }
    }

    pub(super) fn fail(&mut self, id: u64, failure: ShimFailure) {
        self.respond(id, &Response::Failed(failure));
    }

    fn connection_command(&mut self, connection: u64) -> Option<&mut ExecCommand> {
        let command = self.connections.get(&connection)?.exec?;
        self.commands.get_mut(&command)
    }

    fn start(&mut self, connection: u64, request: StartRequest) -> Result<(), ShimFailure> {
        let id = &request.spec.id;
        let starting = self.helpers.values().any(
            |pending| matches!(&pending.work, HelperWork::Start { container, .. } if container.state.id == *id),
        );
        if starting || self.containers.iter().any(|container| container.state.id == *id) {
            return Err(ShimFailure::Exists);
        }
        if self.stopping.is_some() || self.kill_deadline.is_some() {
            return Err(ShimFailure::Other("the sandbox is being removed".into()));
        }
        let pid_namespace = self.joined_pid_namespace(&request.spec)?;
        let stream =
            self.connections.get(&connection).map(|it| &it.stream).ok_or(io::ErrorKind::NotConnected.into());
        let agent_mounts = stream
            .and_then(AgentMounts::from_connection)
            .map_err(helper::io_failure("finding the agent's mounts"))?;
        let log = CriLog::open(&request.spec.log_path, request.spec.log_rotation.unwrap_or_default())
            .map_err(helper::io_failure("opening the log"))?;
        let serial = self.next_serial();
        let state = ContainerState {
            id: id.clone(),
            image: request.spec.image.clone(),
            image_id: request.image_id.clone(),
            pid: 0,
            started_at: Timestamp::now(),
            phase: ContainerPhase::Running,
        };
        let mut container = ShimContainer::new(serial, state, log);
        container.stop_signal =
            request.spec.stop_signal.or_else(|| parse_signal(&request.process.stop_signal));
        container.owns_pid_namespace = pid_namespace.is_none() && !self.config.spec.host_pid;
        container.takes_stdin = request.spec.stdin;
        container.stdin_once = request.spec.stdin_once;
        let (streams, stdio) = ProcessStreams::create(request.spec.stdin, request.spec.tty)
            .map_err(helper::io_failure("creating pipes"))?;
        container.streams = streams;
        let config = &self.config;
        let user_namespace = self.namespaces.user.as_ref();
        let job = StartJob { config, request: &request, agent_mounts, user_namespace, pid_namespace };
        let helper =
            helper::spawn(|| helper::start(&job, stdio)).map_err(helper::io_failure("creating a helper"))?;
        let work = HelperWork::Start { connection, container: Box::new(container) };
        self.helpers.insert(serial, PendingHelper { helper, work });
        Ok(())
    }

    /// The PID namespace of another container or of the pod, if this container joins one.
    fn joined_pid_namespace(&self, spec: &ContainerSpec) -> Result<Option<File>, ShimFailure> {
        let opened = match &spec.pid_namespace_of {
            Some(id) => {
                let target = self.containers.iter().find(|it| it.state.id == *id && it.is_running());
                let missing = || ShimFailure::Invalid(format!("the target container {id:?} is not running"));
                Some(File::open(format!("/proc/{}/ns/pid", target.ok_or_else(missing)?.state.pid)))
            }
            None => self.namespaces.pod_init.as_ref().map(|init| init.pid_namespace.try_clone()),
        };
        opened.transpose().map_err(helper::io_failure("opening the PID namespace"))
    }

    fn signal(&mut self, connection: u64, id: &str, signal: i32) -> Result<(), ShimFailure> {
        if !is_signal(signal) {
            return Err(ShimFailure::Invalid(format!("unknown signal {signal}")));
        }
        let container = self.containers.iter().find(|container| container.state.id == id);
        container.ok_or(ShimFailure::NoContainer)?.signal(signal);
        self.respond(connection, &Response::Done { warnings: Vec::new() });
        Ok(())
    }

    fn remove(&mut self, connection: u64, id: &str) {
        match self.containers.iter_mut().find(|container| container.state.id == id) {
            None => self.respond(connection, &Response::Done { warnings: Vec::new() }),
            Some(container) => {
                container.removing.push(connection);
                if container.is_running() {
                    // The removal continues when the process is reaped.
                    container.signal(libc::SIGKILL);
                } else {
                    self.finish_removals();
                }
            }
        }
    }

    fn exec(&mut self, connection: u64, job: ExecJob, stdin: bool) -> Result<(), ShimFailure> {
        if self.connections.get(&connection).is_none_or(|it| it.exec.is_some() || it.attached.is_some()) {
            return Err(ShimFailure::Invalid("the connection already carries a stream".into()));
        }
        if !self.containers.iter().any(|it| it.state.id == job.container && it.is_running()) {
            return Err(ShimFailure::NoContainer);
        }
        let serial = job.serial;
        let (streams, stdio) =
            ProcessStreams::create(stdin, job.tty).map_err(helper::io_failure("creating pipes"))?;
        let config = &self.config;
        let user_namespace = self.namespaces.user.as_ref();
        let helper = helper::spawn(|| helper::exec(config, user_namespace, &job, stdio))
            .map_err(helper::io_failure("creating a helper"))?;
        self.helpers.insert(serial, PendingHelper { helper, work: HelperWork::Exec { command: serial } });
        self.commands.insert(serial, ExecCommand { connection, pid: 0, streams, abandoned: false });
        if let Some(connection) = self.connections.get_mut(&connection) {
            connection.exec = Some(serial);
        }
        Ok(())
    }

    /// Resizes the terminal of a connection's command, or of the container that it is attached to.
    fn resize(&mut self, connection: u64, size: TerminalSize) {
        let terminal = match self.connection_command(connection) {
            Some(command) => command.streams.outputs[0].as_ref(),
            None => self.attached_to(connection).and_then(|container| container.terminal.as_ref()),
        };
        if let Some(terminal) = terminal {
            helper::set_size(terminal.as_raw_fd(), size);
        }
    }

    /// Handles a closed connection: kills its command. Containers continue to run.
    pub(super) fn disconnect(&mut self, id: u64) {
        let Some(connection) = self.connections.remove(&id) else { return };
        if let Some(attached) = connection.attached {
            self.detach(id, attached);
        }
        let Some(command) = connection.exec.and_then(|command| self.commands.get_mut(&command)) else {
            return;
        };
        command.abandoned = true;
        if command.pid != 0 {
            kill_session(command.pid);
        }
    }

    /// Kills everything. [`ShimServer::try_stop`] reports when this is complete.
    pub(super) fn stop(&mut self, connection: Option<u64>) {
        self.stopping = Some(connection);
        self.hierarchies.kill(&self.config.cgroup);
        self.containers.iter().for_each(|container| container.signal(libc::SIGKILL));
    }

    /// Whether a shutdown was requested and all processes have exited.
    pub(super) fn try_stop(&mut self) -> bool {
        let Some(connection) = self.stopping else { return false };
        if self.has_processes() {
            return false;
        }
        if let Some(connection) = connection.and_then(|id| self.connections.get_mut(&id)) {
            connection.respond(&Response::Done { warnings: Vec::new() });
            // The client may have disconnected.
            let _ = connection.stream.set_nonblocking(false);
            connection.flush();
        }
        // The agent removes the directory, and the socket with it.
        let _ = std::fs::remove_file(self.config.run_dir.join(super::protocol::SOCKET));
        true
    }
}

fn parse_request(frame: &Frame) -> Result<Request, ShimFailure> {
    let RequestEnvelope { version, request } = serde_json::from_slice(&frame.payload)
        .map_err(|error| ShimFailure::Invalid(format!("invalid request: {error}")))?;
    if version > VERSION {
        return Err(ShimFailure::Other(format!(
            "this shim supports protocol version {VERSION}, not {version}"
        )));
    }
    Ok(request)
}
