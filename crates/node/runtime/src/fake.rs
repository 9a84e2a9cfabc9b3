//! An in-memory runtime for tests. The name of an image determines how its containers behave:
//! whether they run, exit or fail.
//!
//! The fake implements the contract of [`Runtime`] (idempotence, events, exit codes of signals). It
//! logs every call that changes state, so that tests can assert the whole sequence. It uses tokio's
//! clock, which tests can pause.

mod pulls;
mod state;
#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use jiff::Timestamp;
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use tokio::sync::{broadcast, mpsc};
use tokio::time::Instant;
use xebec_apimachinery::ip::IpFamily;

use self::state::FakeState;
use crate::image::{Credentials, PullError};
use crate::{
    ContainerPhase, ContainerSpec, ContainerUsage, ExecEvent, ExecHandle, ExecInput, ExecOptions, ImageInfo,
    LayerUsage, NodeNetwork, PodUsage, Resources, Runtime, RuntimeError, RuntimeEvent, Sandbox, SandboxSpec,
};

/// How the containers of an image behave.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Behavior {
    /// Runs until it is signaled. SIGTERM ends it with exit code 143.
    Run,
    /// Runs, and ignores all signals except SIGKILL.
    IgnoreSignals,
    /// Exits with `code` after a time.
    Exit {
        /// The exit code.
        code: i32,
        /// The time until the exit.
        after: Duration,
    },
    /// Starts only after the shim's response has timed out.
    StartLate {
        /// The delay.
        after: Duration,
    },
    /// Does not start, since its command does not exist.
    FailStart {
        /// The error message.
        message: String,
    },
    /// The start panics, as after a bug.
    Panic,
}

/// An in-memory [`Runtime`].
#[derive(Debug)]
pub struct FakeRuntime {
    state: Mutex<FakeState>,
    events: broadcast::Sender<RuntimeEvent>,
    started: Instant,
    base: Timestamp,
}

impl Default for FakeRuntime {
    fn default() -> FakeRuntime {
        FakeRuntime::new()
    }
}

impl FakeRuntime {
    /// Creates a runtime without images. Its clock starts at 2026-01-01T00:00:00Z.
    pub fn new() -> FakeRuntime {
        let base = Timestamp::from_second(1_767_225_600).expect("a constant in range");
        FakeRuntime {
            state: Mutex::new(FakeState::default()),
            events: broadcast::channel(256).0,
            started: Instant::now(),
            base,
        }
    }

    /// Adds a pinned image with this behavior. Adding it again affects only containers that start later.
    pub fn add_image(&self, name: &str, behavior: Behavior) {
        let mut state = self.lock();
        state.images.insert(name.to_owned(), behavior);
        state.registry.pulled.remove(name);
    }

    /// Sets the result of a command, given as its words joined by spaces. Other commands return
    /// exit code 0 and no output.
    pub fn on_exec(&self, command: &str, exit_code: i32, output: &str) {
        self.lock().execs.insert(command.to_owned(), (exit_code, output.to_owned()));
    }

    /// Makes `exec` fail with this message until it is called with `None`.
    pub fn fail_execs(&self, message: Option<&str>) {
        self.lock().fail_execs = message.map(str::to_owned);
    }

    /// Makes `run_sandbox` fail with this message until it is called with `None`.
    pub fn fail_sandboxes(&self, message: Option<&str>) {
        self.lock().fail_sandboxes = message.map(str::to_owned);
    }

    /// Ends a running container as if it had exited by itself.
    pub fn exit(&self, pod_uid: &str, id: &str, code: i32, oom_killed: bool) {
        let now = self.now();
        self.lock().end(pod_uid, id, code, None, oom_killed, now);
        self.notify(pod_uid);
    }

    /// Simulates the death of a pod's shim: the sandbox stays listed, but is no longer alive.
    pub fn lose_sandbox(&self, pod_uid: &str) {
        if let Some(sandbox) = self.lock().sandboxes.get_mut(pod_uid) {
            sandbox.sandbox.alive = false;
        }
        self.notify(pod_uid);
    }

    /// Makes all existing containers look as if their image had been replaced since their start.
    pub fn outdate_containers(&self) {
        for run in self.lock().sandboxes.values_mut().flat_map(|entry| &mut entry.sandbox.containers) {
            "sha256:earlier".clone_into(&mut run.image_id);
        }
    }

    /// Sets the memory usage of a running container.
    pub fn set_memory(&self, pod_uid: &str, id: &str, bytes: u64) {
        self.lock().memory.insert((pod_uid.to_owned(), id.to_owned()), bytes);
    }

    /// Sets the size of a container's writable layer.
    pub fn set_layer_bytes(&self, pod_uid: &str, id: &str, bytes: u64) {
        self.lock().layer_bytes.insert((pod_uid.to_owned(), id.to_owned()), bytes);
    }

    /// The spec that a container was started with, with its current resources.
    pub fn container_spec(&self, pod_uid: &str, id: &str) -> Option<ContainerSpec> {
        let state = self.lock();
        state.sandboxes.get(pod_uid)?.specs.get(id).cloned()
    }

    /// The spec that a sandbox was created with, with its current resources.
    pub fn sandbox_spec(&self, pod_uid: &str) -> Option<SandboxSpec> {
        self.lock().sandboxes.get(pod_uid).map(|entry| entry.spec.clone())
    }

    /// Returns and clears the log of calls that changed state, one line each.
    pub fn take_calls(&self) -> Vec<String> {
        std::mem::take(&mut self.lock().calls)
    }

    /// Makes the next `set_network` fail with this message.
    pub fn fail_network_once(&self, message: &str) {
        self.lock().fail_network = Some(message.to_owned());
    }

    /// The last value passed to `set_network`.
    pub fn network(&self) -> NodeNetwork {
        self.lock().network.clone()
    }

    fn lock(&self) -> MutexGuard<'_, FakeState> {
        self.state.lock().expect("lock is not poisoned")
    }

    fn now(&self) -> Timestamp {
        self.base + self.started.elapsed()
    }

    /// The state after containers have exited or started because of the elapsed time.
    fn current_state(&self) -> MutexGuard<'_, FakeState> {
        let now = self.now();
        let mut state = self.lock();
        state.apply_elapsed_time(now);
        state
    }

    /// Like [`FakeRuntime::current_state`], if this container is running.
    fn running(&self, pod_uid: &str, id: &str) -> Result<MutexGuard<'_, FakeState>, RuntimeError> {
        let state = self.current_state();
        match state.container(pod_uid, id) {
            Some(found) if found.phase == ContainerPhase::Running => Ok(state),
            _ => Err(RuntimeError::NoContainer { pod_uid: pod_uid.into(), id: id.into() }),
        }
    }

    fn notify(&self, pod_uid: &str) {
        // Events are hints, so it is fine if nobody receives them.
        let _ = self.events.send(RuntimeEvent { pod_uid: pod_uid.to_owned() });
    }

    /// Sends an event when a container exits by itself.
    fn notify_after(&self, pod_uid: &str, after: Duration) {
        let events = self.events.clone();
        let pod_uid = pod_uid.to_owned();
        tokio::spawn(async move {
            tokio::time::sleep(after).await;
            let _ = events.send(RuntimeEvent { pod_uid });
        });
    }
}

#[async_trait::async_trait]
impl Runtime for FakeRuntime {
    async fn run_sandbox(&self, spec: SandboxSpec) -> Result<Sandbox, RuntimeError> {
        let uid = spec.pod_uid.clone();
        let sandbox = self.current_state().run_sandbox(spec)?;
        self.notify(&uid);
        Ok(sandbox)
    }

    async fn stop_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        let now = self.now();
        let mut state = self.current_state();
        state.calls.push(format!("stop_sandbox {pod_uid}"));
        state.stop_sandbox(pod_uid, now);
        drop(state);
        self.notify(pod_uid);
        Ok(())
    }

    async fn remove_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        let mut state = self.current_state();
        state.calls.push(format!("remove_sandbox {pod_uid}"));
        state.sandboxes.remove(pod_uid);
        drop(state);
        self.notify(pod_uid);
        Ok(())
    }

    async fn start_container(&self, pod_uid: &str, spec: ContainerSpec) -> Result<(), RuntimeError> {
        let now = self.now();
        let behavior = self.lock().images.get(&spec.image).cloned();
        let late = match behavior {
            Some(Behavior::StartLate { after }) => Some(after),
            Some(Behavior::Panic) => panic!("the start of {:?} panics", spec.id),
            _ => None,
        };
        let started = self.current_state().start_container(pod_uid, spec, now);
        if let Some(after) = late.or_else(|| started.as_ref().ok().copied().flatten()) {
            self.notify_after(pod_uid, after);
        }
        started?;
        self.notify(pod_uid);
        Ok(())
    }

    async fn signal_container(&self, pod_uid: &str, id: &str, signal: i32) -> Result<(), RuntimeError> {
        let now = self.now();
        self.current_state().signal(pod_uid, id, signal, now)?;
        self.notify(pod_uid);
        Ok(())
    }

    async fn update_resources(
        &self,
        pod_uid: &str,
        id: Option<&str>,
        resources: Resources,
    ) -> Result<(), RuntimeError> {
        self.current_state().update_resources(pod_uid, id, resources)
    }

    async fn set_cpuset(&self, pod_uid: &str, id: &str, cpus: &str) -> Result<(), RuntimeError> {
        self.current_state().set_cpuset(pod_uid, id, cpus)
    }

    async fn pod_layer_usage(&self, pod_uid: &str) -> Result<Vec<LayerUsage>, RuntimeError> {
        Ok(self.current_state().layer_usage(pod_uid))
    }

    async fn remove_container(&self, pod_uid: &str, id: &str) -> Result<(), RuntimeError> {
        self.current_state().remove_container(pod_uid, id);
        self.notify(pod_uid);
        Ok(())
    }

    async fn exec(
        &self,
        pod_uid: &str,
        id: &str,
        command: Vec<String>,
        _options: ExecOptions,
    ) -> Result<ExecHandle, RuntimeError> {
        let command = command.join(" ");
        let (code, text) = {
            let mut state = self.running(pod_uid, id)?;
            state.calls.push(format!("exec {pod_uid} {id}: {command}"));
            if let Some(message) = state.fail_execs.clone() {
                return Err(RuntimeError::Shim { pod_uid: pod_uid.into(), message });
            }
            state.execs.get(&command).cloned().unwrap_or_default()
        };
        Ok(ExecHandle::finished(ExecEvent::Stdout(text.into_bytes().into()), code))
    }

    /// The container echoes its input until the input ends.
    async fn attach(&self, pod_uid: &str, id: &str, stdin: bool) -> Result<ExecHandle, RuntimeError> {
        self.running(pod_uid, id)?.calls.push(format!("attach {pod_uid} {id}, stdin {stdin}"));
        let (input, mut inputs) = mpsc::channel(8);
        let (outputs, output) = mpsc::channel(8);
        tokio::spawn(async move {
            while let Some(ExecInput::Stdin(bytes)) = inputs.recv().await {
                if outputs.send(ExecEvent::Stdout(bytes)).await.is_err() {
                    return;
                }
            }
            // The client may have disconnected.
            let _ = outputs.send(ExecEvent::Exit(0)).await;
        });
        Ok(ExecHandle { input, output })
    }

    async fn open_sockets(
        &self,
        pod_uid: &str,
        _family: IpFamily,
    ) -> Result<(TcpSocket, UdpSocket), RuntimeError> {
        Err(RuntimeError::NoSandbox { pod_uid: pod_uid.into() })
    }

    fn resolv_conf(&self, _pod_uid: &str) -> String {
        String::new()
    }

    /// All pods share the loopback interface of the test.
    async fn connect(
        &self,
        pod_uid: &str,
        _ip: Option<IpAddr>,
        port: u16,
    ) -> Result<TcpStream, RuntimeError> {
        if !self.current_state().sandboxes.contains_key(pod_uid) {
            return Err(RuntimeError::NoSandbox { pod_uid: pod_uid.into() });
        }
        let connected = TcpStream::connect(("127.0.0.1", port)).await;
        connected.map_err(|source| RuntimeError::Connect { port, source })
    }

    async fn list(&self) -> Result<Vec<Sandbox>, RuntimeError> {
        Ok(self.current_state().sandboxes.values().map(|entry| entry.sandbox.clone()).collect())
    }

    fn sandbox(&self, pod_uid: &str) -> Option<Sandbox> {
        self.current_state().sandboxes.get(pod_uid).map(|entry| entry.sandbox.clone())
    }

    fn events(&self) -> broadcast::Receiver<RuntimeEvent> {
        self.events.subscribe()
    }

    async fn set_network(&self, network: NodeNetwork) -> Result<(), RuntimeError> {
        if let Some(message) = self.lock().fail_network.take() {
            return Err(RuntimeError::Network(message));
        }
        self.lock().network = network;
        Ok(())
    }

    async fn image_status(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        Ok(self.lock().image_info(image))
    }

    async fn pull_image(
        &self,
        namespace: &str,
        image: &str,
        credentials: &[Credentials],
    ) -> Result<ImageInfo, PullError> {
        self.pull(namespace, image, credentials).await
    }

    async fn collect_images(&self, wanted: &[String]) -> Result<Vec<ImageInfo>, RuntimeError> {
        self.lock().registry.wanted = Some(wanted.to_vec());
        Ok(Vec::new())
    }

    async fn list_images(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        let state = self.lock();
        Ok(state.images.keys().filter_map(|name| state.image_info(name)).collect())
    }

    async fn usage(&self) -> Result<Vec<ContainerUsage>, RuntimeError> {
        Ok(self.current_state().usage())
    }

    async fn pod_usage(&self) -> Result<Vec<PodUsage>, RuntimeError> {
        let mut pods: Vec<PodUsage> = Vec::new();
        for ContainerUsage { pod_uid, usage, .. } in self.current_state().usage() {
            match pods.iter_mut().find(|pod| pod.pod_uid == pod_uid) {
                Some(pod) => pod.working_set_bytes += usage.working_set_bytes,
                None => pods.push(PodUsage {
                    pod_uid,
                    working_set_bytes: usage.working_set_bytes,
                    ..PodUsage::default()
                }),
            }
        }
        Ok(pods)
    }
}
