//! The interface between the agent and the container runtime, and the types of its streams.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::net::{TcpSocket, TcpStream, UdpSocket, UnixSocket};
use tokio::sync::{broadcast, mpsc};
use xebec_apimachinery::ip::IpFamily;

use crate::image::{Credentials, PullError};
use crate::{ContainerSpec, ImageInfo, PodPause, Resources, RuntimeError, Sandbox, SandboxSpec};

/// The maximum output of [`Runtime::exec_sync`]. The rest is dropped.
const EXEC_SYNC_OUTPUT_BYTES: usize = 64 * 1024;

/// Where a pod waits for clients.
#[derive(Debug)]
pub struct WaitingSockets {
    /// The TCP sockets that listen.
    pub tcp: Vec<SocketAddr>,
    /// The UDP sockets without a peer. Empty if the kernel cannot list them.
    pub udp: Vec<SocketAddr>,
}

/// Runs sandboxes and their containers. All calls are idempotent. Sandboxes outlive the caller:
/// after a restart, [`Runtime::list`] returns them.
#[async_trait::async_trait]
pub trait Runtime: Send + Sync + 'static {
    /// Creates a sandbox: network, cgroup and shim. Returns an existing one if it is alive.
    async fn run_sandbox(&self, spec: SandboxSpec) -> Result<Sandbox, RuntimeError>;

    /// Kills all containers and releases the resources of a sandbox: processes, mounts, cgroups,
    /// its address, writable layers. The state of its containers and their logs are kept.
    /// Idempotent.
    async fn stop_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError>;

    /// Kills all processes of a sandbox, so that none runs another instruction and no container starts. Unlike
    /// [`Runtime::stop_sandbox`], it waits neither for other calls nor for a process that hangs on a disk.
    async fn kill_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        self.stop_sandbox(pod_uid).await
    }

    /// Like [`Runtime::stop_sandbox`], and removes the record. Only the logs are kept. Idempotent.
    async fn remove_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError>;

    /// Starts a container. Returns once its command runs, or [`RuntimeError::Start`] if it cannot
    /// run.
    async fn start_container(&self, pod_uid: &str, spec: ContainerSpec) -> Result<(), RuntimeError>;

    /// Sends a signal to a container's main process. SIGTERM is replaced by the stop signal of
    /// its spec or its image. Succeeds if the container has already exited.
    async fn signal_container(&self, pod_uid: &str, id: &str, signal: i32) -> Result<(), RuntimeError>;

    /// Replaces the limits of a container, or of the whole pod if `id` is `None`. An absent limit of CPU
    /// or memory is lifted; `oom_score_adj` and other absent values stay as they are. Raise a pod's
    /// limits before those of its containers, and lower them afterwards. A memory limit below the current
    /// use is [`RuntimeError::Invalid`], and changes nothing.
    async fn update_resources(
        &self,
        pod_uid: &str,
        id: Option<&str>,
        resources: Resources,
    ) -> Result<(), RuntimeError>;

    /// Moves a container to these CPUs, such as `0-2,5`.
    async fn set_cpuset(&self, pod_uid: &str, id: &str, cpus: &str) -> Result<(), RuntimeError>;

    /// Kills and removes a container with its mounts and cgroup. Its log is kept. Idempotent.
    async fn remove_container(&self, pod_uid: &str, id: &str) -> Result<(), RuntimeError>;

    /// Stops all processes of these pods, until the pause ends or `limit` has passed.
    async fn pause_pods(&self, _pod_uids: Vec<String>, _limit: Duration) -> io::Result<PodPause> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Whether a pod was paused at any moment after `time`, or still is.
    fn was_paused_since(&self, _pod_uid: &str, _time: Instant) -> bool {
        false
    }

    /// Runs a command in a container. Dropping the handle kills the command.
    async fn exec(
        &self,
        pod_uid: &str,
        id: &str,
        command: Vec<String>,
        options: ExecOptions,
    ) -> Result<ExecHandle, RuntimeError>;

    /// Attaches to the streams of a running container: its output from now on, and with `stdin`
    /// also its input, if it has one. Dropping the handle does not affect the container.
    async fn attach(&self, pod_uid: &str, id: &str, stdin: bool) -> Result<ExecHandle, RuntimeError>;

    /// Connects to a port from inside the pod: at `ip`, or else at its loopback address.
    async fn connect(&self, pod_uid: &str, ip: Option<IpAddr>, port: u16) -> Result<TcpStream, RuntimeError>;

    /// Unconnected sockets in the pod's network.
    async fn open_sockets(
        &self,
        pod_uid: &str,
        family: IpFamily,
    ) -> Result<(TcpSocket, UdpSocket), RuntimeError>;

    /// An unconnected Unix socket in the pod's network, which reaches the abstract sockets of that.
    async fn open_unix_socket(&self, _pod_uid: &str) -> io::Result<UnixSocket> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// The sockets in the pod's network that wait for clients.
    async fn waiting_sockets(&self, _pod_uid: &str) -> io::Result<WaitingSockets> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// The `resolv.conf` that the pod was started with.
    fn resolv_conf(&self, pod_uid: &str) -> String;

    /// Changes the `resolv.conf` that the pod's containers see.
    fn replace_resolv_conf(&self, _pod_uid: &str, _text: &str) -> Result<(), RuntimeError> {
        Ok(())
    }

    /// All sandboxes on this node, sorted by uid.
    async fn list(&self) -> Result<Vec<Sandbox>, RuntimeError>;

    /// The sandbox of a pod, as [`Runtime::list`] has it.
    fn sandbox(&self, pod_uid: &str) -> Option<Sandbox>;

    /// The path prefix for access to a sandbox's mount namespace from the host. `None` if the
    /// sandbox is not alive.
    fn pod_root(&self, _pod_uid: &str) -> Option<PathBuf> {
        Some(PathBuf::from("/"))
    }

    /// Notifies about changed sandboxes. Events can be lost: a receiver that lags must list all
    /// sandboxes.
    fn events(&self) -> broadcast::Receiver<RuntimeEvent>;

    /// Sets the pod CIDRs of this node and the others, and removes obsolete routes. Before the
    /// first call, only pods with `hostNetwork` can be created. Each call also restores the routes and
    /// firewall rules that other programs removed.
    async fn set_network(&self, network: NodeNetwork) -> Result<(), RuntimeError>;

    /// Finds an image by name. `None` if it is not on this node.
    async fn image_status(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError>;

    /// Asks the mirrors and the registry for an image, and downloads what is missing. A pinned image
    /// is returned without a request. `credentials` are tried in order, before the node's own.
    /// Dropping the future cancels the pull and keeps the finished layers. Its memory counts for `namespace`,
    /// which joins the image's audience.
    async fn pull_image(
        &self,
        namespace: &str,
        image: &str,
        credentials: &[Credentials],
    ) -> Result<ImageInfo, PullError>;

    /// Records which images are in use, so call it about once a minute. If the disk is over 85% full,
    /// removes images down to 80%, the longest unused first, and returns them. Keeps images that are
    /// pinned, named in `wanted`, or were used in the last two minutes.
    async fn collect_images(&self, wanted: &[String]) -> Result<Vec<ImageInfo>, RuntimeError>;

    /// All images on this node.
    async fn list_images(&self) -> Result<Vec<ImageInfo>, RuntimeError>;

    /// The cumulative usage of each running container.
    async fn usage(&self) -> Result<Vec<crate::ContainerUsage>, RuntimeError>;

    /// The current usage of each pod.
    async fn pod_usage(&self) -> Result<Vec<crate::PodUsage>, RuntimeError>;

    /// The disk usage of the writable layer of each container of a pod. Scans all files, so call it rarely.
    async fn pod_layer_usage(&self, pod_uid: &str) -> Result<Vec<crate::LayerUsage>, RuntimeError>;

    /// Relieves disk pressure: deletes unnamed images, and pulled ones that were not used in the last
    /// two minutes. Returns whether there were any.
    async fn reclaim_images(&self) -> Result<bool, RuntimeError> {
        Ok(false)
    }

    /// Runs a command to its end and returns up to 64 KiB of output. Kills it after `timeout` and
    /// returns [`RuntimeError::ExecTimeout`].
    async fn exec_sync(
        &self,
        pod_uid: &str,
        id: &str,
        command: Vec<String>,
        timeout: Duration,
    ) -> Result<ExecOutcome, RuntimeError> {
        let collected = async {
            let handle = self.exec(pod_uid, id, command, ExecOptions::default()).await?;
            Ok(collect(handle).await)
        };
        match tokio::time::timeout(timeout, collected).await {
            Ok(outcome) => outcome,
            Err(_) => Err(RuntimeError::ExecTimeout { after_ms: timeout.as_millis() as u64 }),
        }
    }
}

/// Collects the output of a command until it exits.
async fn collect(mut handle: ExecHandle) -> ExecOutcome {
    let mut outcome = ExecOutcome { exit_code: -1, output: Vec::new() };
    while let Some(event) = handle.output.recv().await {
        match event {
            ExecEvent::Stdout(bytes) | ExecEvent::Stderr(bytes) => {
                let room = EXEC_SYNC_OUTPUT_BYTES - outcome.output.len();
                outcome.output.extend_from_slice(&bytes[..bytes.len().min(room)]);
            }
            ExecEvent::Exit(code) => outcome.exit_code = code,
        }
    }
    outcome
}

/// The pod CIDRs of this node and of the others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeNetwork {
    /// This node's pod CIDRs, such as `10.42.1.0/24`.
    pub pod_cidrs: Vec<String>,
    /// The pod CIDRs of other nodes with the node's address. If two overlap, the first one applies.
    pub peers: Vec<(String, IpAddr)>,
    /// The cluster's pod network, if it is known. CIDRs outside of it are not routed.
    pub cluster_cidr: Option<String>,
    /// The address of this node.
    pub address: Option<IpAddr>,
    /// The nodes that ask for the tunnel, which may include this one.
    pub tunnel_nodes: BTreeSet<IpAddr>,
    /// Whether to make the host's firewalls accept the cluster's traffic.
    pub manage_firewall: bool,
    /// Whether the proxy serves IPv6 even if pods have none.
    pub publishes_ipv6: bool,
    /// The host's TCP ports that pods of other nodes scrape.
    pub metrics_ports: Vec<u16>,
    /// Set if WireGuard carries some of the CIDRs in `peers`.
    pub wireguard: Option<crate::WireGuardNetwork>,
    /// The connections of this node's copies of replicated volumes.
    pub volume_links: Vec<VolumeLink>,
}

/// The two ends of a replicated volume's TCP connection. Each listens, and calls the other. Only `peer` reaches `own`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeLink {
    /// On this node.
    pub own: SocketAddr,
    /// On the node of the other copy, in the same IP family.
    pub peer: SocketAddr,
}

/// A notification that a sandbox changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuntimeEvent {
    /// The pod's uid.
    pub pod_uid: String,
}

/// The options of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExecOptions {
    /// Connects stdin to the input of the handle. Otherwise, stdin is empty.
    pub stdin: bool,
    /// Allocates a terminal, which merges stderr into stdout.
    pub tty: bool,
    /// The initial size of the terminal.
    pub size: Option<TerminalSize>,
}

/// The size of a terminal in characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TerminalSize {
    /// Characters per line.
    pub columns: u16,
    /// Lines.
    pub rows: u16,
}

/// The streams of a running command or an attached container.
#[derive(Debug)]
pub struct ExecHandle {
    /// The input. Closing the channel closes stdin.
    pub input: mpsc::Sender<ExecInput>,
    /// The output. The last event is [`ExecEvent::Exit`], unless the shim died or the client
    /// detached before the container exited.
    pub output: mpsc::Receiver<ExecEvent>,
}

impl ExecHandle {
    /// The streams of a command that has already exited, after this output.
    pub(crate) fn finished(only_output: ExecEvent, exit_code: i32) -> ExecHandle {
        let (input, _) = mpsc::channel(1);
        let (events, output) = mpsc::channel(2);
        for event in [only_output, ExecEvent::Exit(exit_code)] {
            events.try_send(event).expect("the channel has room for two");
        }
        ExecHandle { input, output }
    }
}

/// Input for a running command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExecInput {
    /// Data for stdin.
    Stdin(Bytes),
    /// Closes stdin.
    CloseStdin,
    /// Changes the size of the terminal.
    Resize(TerminalSize),
}

/// Output of a running command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExecEvent {
    /// Data from stdout.
    Stdout(Bytes),
    /// Data from stderr.
    Stderr(Bytes),
    /// The exit code: 128 plus the signal number after a signal, and 126 or 127 if the command
    /// could not be run.
    Exit(i32),
}

/// The result of a command, with its combined output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecOutcome {
    /// The exit code.
    pub exit_code: i32,
    /// The combined output of stdout and stderr.
    pub output: Vec<u8>,
}
