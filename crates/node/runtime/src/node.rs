//! The runtime of a node: each sandbox is a shim process, images come from the store, and addresses
//! from the node's pod CIDR.
//!
//! The shims own the state of their containers, and this process only caches it. The directories of
//! the shims contain everything that is needed to find them again, so this process may be killed at
//! any time. Calls for the same pod are serialized.

mod client;
mod connect;
mod exec_streams;
mod failure;
mod image_leases;
mod launch;
mod limit_updates;
mod opening;
mod placement;
mod purge;
mod sandboxes;
mod teardown;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use xebec_apimachinery::ip::IpFamily;
use xebec_shares::SharedLimit;

pub use purge::{kill_sandboxes, purge_sandboxes};

use self::client::ShimConnection;
use self::sandboxes::SandboxEntry;
use crate::blocking::run_blocking;
use crate::cgroup::{CgroupHierarchies, NodeCgroup, NodeLimits, pod_cgroup};
use crate::id_range::IdRange;
use crate::image::{Credentials, ImagePuller, ImageStore, PullError, RegistriesConfig};
use crate::network::PodNetwork;
use crate::pause::{NodePauses, PodPause};
use crate::shim::launcher::ShimLauncher;
use crate::shim::protocol::{Request, Response};
use crate::{
    ContainerSpec, ExecHandle, ExecOptions, ImageInfo, NodeNetwork, Resources, Runtime, RuntimeError,
    RuntimeEvent, Sandbox, SandboxSpec, disk_usage,
};

/// The settings of a node's runtime.
#[derive(Debug, Clone)]
pub struct RuntimeConfig {
    /// The directory for images and writable layers. Its file system must support overlayfs.
    pub data_dir: PathBuf,
    /// The directory of the shims. It may only be cleared by a reboot.
    pub run_dir: PathBuf,
    /// The parent cgroup of all pods of this node, absolute within each hierarchy: `/xebec/<node>`.
    pub cgroup_root: String,
    /// The limits of that cgroup.
    pub limits: NodeLimits,
    /// If set, this executable is stored as the system image of that version.
    pub system_version: Option<String>,
    /// Mirrors, credentials and TLS settings for pulls.
    pub registries: RegistriesConfig,
}

/// The real [`Runtime`]. Clones share their state.
#[derive(Clone)]
pub struct NodeRuntime {
    shared: Arc<SharedState>,
}

struct SharedState {
    config: RuntimeConfig,
    store: ImageStore,
    puller: ImagePuller,
    network: PodNetwork,
    hierarchies: CgroupHierarchies,
    node_cgroup: NodeCgroup,
    sandboxes: Mutex<BTreeMap<String, SandboxEntry>>,
    /// The ids of the pods with a user namespace, until their processes are gone.
    id_ranges: Mutex<BTreeMap<String, IdRange>>,
    /// The same for the SELinux levels of pods.
    selinux_levels: Mutex<BTreeMap<String, String>>,
    /// Serializes the calls for each pod.
    locks: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<()>>>>,
    launcher: ShimLauncher,
    pauses: NodePauses,
    /// Warnings that were already logged.
    warned: Mutex<BTreeSet<String>>,
    events: broadcast::Sender<RuntimeEvent>,
    /// Limits concurrent connection attempts into pods.
    connecting: SharedLimit,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl NodeRuntime {
    /// The node's image store.
    pub fn images(&self) -> &ImageStore {
        &self.shared.store
    }

    /// Stops watching the shims. Pods continue to run, and the next runtime adopts them.
    pub async fn close(&self) {
        self.shared.stop.cancel();
        self.shared.tasks.close();
        self.shared.tasks.wait().await;
    }

    /// Removes all sandboxes and the node's cgroup, to decommission the node.
    pub async fn remove_all(&self) -> Result<(), RuntimeError> {
        let uids: Vec<String> = self.sandboxes().keys().cloned().collect();
        let mut failed = Ok(());
        for uid in uids {
            // Continues with the others after an error.
            failed = failed.and(self.remove_sandbox(&uid).await);
        }
        failed?;
        let hierarchies = self.shared.hierarchies.clone();
        let root = self.shared.config.cgroup_root.clone();
        run_blocking(move || {
            let removed = hierarchies.remove(&root).and_then(|()| hierarchies.tracking().remove(&root));
            removed.map_err(|error| RuntimeError::io("removing the node's cgroup", error))
        })
        .await
    }

    fn run_dir(&self, pod_uid: &str) -> PathBuf {
        self.shared.config.run_dir.join(pod_uid)
    }

    fn work_dir(&self, pod_uid: &str) -> PathBuf {
        self.shared.config.data_dir.join("pods").join(pod_uid)
    }

    fn cgroup(&self, pod_uid: &str) -> String {
        pod_cgroup(&self.shared.config.cgroup_root, pod_uid)
    }

    fn notify(&self, pod_uid: &str) {
        // Events are hints, so it is fine if nobody receives them.
        let _ = self.shared.events.send(RuntimeEvent { pod_uid: pod_uid.to_owned() });
    }

    fn sandboxes(&self) -> MutexGuard<'_, BTreeMap<String, SandboxEntry>> {
        self.shared.sandboxes.lock().expect("lock is not poisoned")
    }

    fn id_ranges(&self) -> MutexGuard<'_, BTreeMap<String, IdRange>> {
        self.shared.id_ranges.lock().expect("lock is not poisoned")
    }

    fn selinux_levels(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.shared.selinux_levels.lock().expect("lock is not poisoned")
    }

    /// Logs each distinct warning once.
    fn warn(&self, warnings: Vec<String>) {
        let mut warned = self.shared.warned.lock().expect("lock is not poisoned");
        for warning in warnings {
            if warned.len() < 1000 && warned.insert(warning.clone()) {
                tracing::warn!(warning, "this host does not support a requested setting");
            }
        }
    }

    /// Acquires the lock of a pod.
    async fn lock(&self, pod_uid: &str) -> tokio::sync::OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.shared.locks.lock().expect("lock is not poisoned");
            locks.retain(|uid, lock| uid == pod_uid || Arc::strong_count(lock) > 1);
            locks.entry(pod_uid.to_owned()).or_default().clone()
        };
        lock.lock_owned().await
    }

    /// Sends a request to the shim, and then updates the state of its containers.
    async fn call_shim(&self, pod_uid: &str, request: Request) -> Result<(), RuntimeError> {
        let mut channel = ShimConnection::open(pod_uid, &self.run_dir(pod_uid)).await?;
        let response = channel.call(&request).await;
        if let Ok(Response::State { revision, containers }) = channel.call(&Request::State).await {
            self.update(pod_uid, revision, containers);
        }
        match response? {
            Response::Done { warnings } => {
                self.warn(warnings);
                Ok(())
            }
            other => Err(channel.unexpected(&other)),
        }
    }
}

#[async_trait::async_trait]
impl Runtime for NodeRuntime {
    async fn run_sandbox(&self, spec: SandboxSpec) -> Result<Sandbox, RuntimeError> {
        check_file_name("pod uid", &spec.pod_uid)?;
        let _lock = self.lock(&spec.pod_uid).await;
        match self.sandbox(&spec.pod_uid) {
            Some(sandbox) if sandbox.alive => return Ok(sandbox),
            Some(_) => self.tear_down(&spec.pod_uid).await?,
            None => {}
        }
        let uid = spec.pod_uid.clone();
        let launched = self.launch(spec).await;
        if launched.is_err() {
            // Report the error of the launch. Leftovers are removed with the pod.
            let _ = self.tear_down(&uid).await;
        }
        launched
    }

    async fn stop_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        check_file_name("pod uid", pod_uid)?;
        let _lock = self.lock(pod_uid).await;
        match self.sandbox(pod_uid) {
            Some(sandbox) if !sandbox.stopped => self.stop_and_release(pod_uid).await,
            _ => Ok(()),
        }
    }

    async fn kill_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        check_file_name("pod uid", pod_uid)?;
        self.kill_processes(pod_uid).await
    }

    async fn remove_sandbox(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        check_file_name("pod uid", pod_uid)?;
        let _lock = self.lock(pod_uid).await;
        self.tear_down(pod_uid).await
    }

    async fn start_container(&self, pod_uid: &str, spec: ContainerSpec) -> Result<(), RuntimeError> {
        check_file_name("container id", &spec.id)?;
        self.start(pod_uid, spec).await
    }

    async fn signal_container(&self, pod_uid: &str, id: &str, signal: i32) -> Result<(), RuntimeError> {
        self.require_sandbox(pod_uid)?;
        let result = self.call_shim(pod_uid, Request::Signal { id: id.to_owned(), signal }).await;
        result.map_err(|error| error.with_container(id))
    }

    async fn update_resources(
        &self,
        pod_uid: &str,
        id: Option<&str>,
        resources: Resources,
    ) -> Result<(), RuntimeError> {
        match id {
            Some(id) => self.resize_container(pod_uid, id, resources).await,
            None => self.resize_pod(pod_uid, resources).await,
        }
    }

    async fn set_cpuset(&self, pod_uid: &str, id: &str, cpus: &str) -> Result<(), RuntimeError> {
        let hierarchies = self.shared.hierarchies.clone();
        let cgroup = self.container_cgroup(pod_uid, id)?;
        let cpus = cpus.to_owned();
        run_blocking(move || hierarchies.set_cpuset(&cgroup, &cpus)).await
    }

    async fn remove_container(&self, pod_uid: &str, id: &str) -> Result<(), RuntimeError> {
        check_file_name("container id", id)?;
        self.remove(pod_uid, id).await
    }

    async fn pause_pods(&self, pod_uids: Vec<String>, limit: Duration) -> std::io::Result<PodPause> {
        self.shared.pauses.begin(pod_uids, limit).await
    }

    fn was_paused_since(&self, pod_uid: &str, time: Instant) -> bool {
        self.shared.pauses.ends_after(pod_uid, time)
    }

    async fn exec(
        &self,
        pod_uid: &str,
        id: &str,
        command: Vec<String>,
        options: ExecOptions,
    ) -> Result<ExecHandle, RuntimeError> {
        self.require_sandbox(pod_uid)?;
        self.run_command(pod_uid, id, command, options).await
    }

    async fn attach(&self, pod_uid: &str, id: &str, stdin: bool) -> Result<ExecHandle, RuntimeError> {
        self.require_sandbox(pod_uid)?;
        self.attach_streams(pod_uid, id, stdin).await
    }

    async fn connect(&self, pod_uid: &str, ip: Option<IpAddr>, port: u16) -> Result<TcpStream, RuntimeError> {
        self.require_sandbox(pod_uid)?;
        self.connect_inside(pod_uid, ip, port).await
    }

    async fn open_sockets(
        &self,
        pod_uid: &str,
        family: IpFamily,
    ) -> Result<(TcpSocket, UdpSocket), RuntimeError> {
        self.require_sandbox(pod_uid)?;
        self.open_inside(pod_uid, family).await
    }

    async fn open_unix_socket(&self, pod_uid: &str) -> std::io::Result<tokio::net::UnixSocket> {
        self.run_inside(pod_uid, tokio::net::UnixSocket::new_stream).await
    }

    async fn waiting_sockets(&self, pod_uid: &str) -> std::io::Result<crate::WaitingSockets> {
        self.run_inside(pod_uid, connect::list_waiting_sockets).await
    }

    fn replace_resolv_conf(&self, pod_uid: &str, text: &str) -> Result<(), RuntimeError> {
        // The file is written in place, because containers have mounted it.
        let path = self.run_dir(pod_uid).join("resolv.conf");
        std::fs::write(&path, text).map_err(|error| RuntimeError::io_at("writing", &path, error))
    }

    fn resolv_conf(&self, pod_uid: &str) -> String {
        self.stored_resolv_conf(pod_uid)
    }

    async fn list(&self) -> Result<Vec<Sandbox>, RuntimeError> {
        Ok(self.sandboxes().values().map(|entry| entry.sandbox.clone()).collect())
    }

    fn sandbox(&self, pod_uid: &str) -> Option<Sandbox> {
        self.sandboxes().get(pod_uid).map(|entry| entry.sandbox.clone())
    }

    fn pod_root(&self, pod_uid: &str) -> Option<PathBuf> {
        let sandbox = self.sandbox(pod_uid).filter(|sandbox| sandbox.alive)?;
        Some(PathBuf::from(format!("/proc/{}/root", sandbox.pid)))
    }

    fn events(&self) -> broadcast::Receiver<RuntimeEvent> {
        self.shared.events.subscribe()
    }

    async fn set_network(&self, network: NodeNetwork) -> Result<(), RuntimeError> {
        let find_process = |pod_uid: &str| Some(sandboxes::live_identity(&self.run_dir(pod_uid))?.pid);
        self.shared.network.set(&network, &find_process).await
    }

    async fn image_status(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        let store = self.shared.store.clone();
        let name = image.to_owned();
        run_blocking(move || store.status(&name)).await
    }

    async fn pull_image(
        &self,
        namespace: &str,
        image: &str,
        credentials: &[Credentials],
    ) -> Result<ImageInfo, PullError> {
        self.shared.puller.pull_for(namespace, image, credentials).await
    }

    async fn collect_images(&self, wanted: &[String]) -> Result<Vec<ImageInfo>, RuntimeError> {
        let store = self.shared.store.clone();
        let wanted = wanted.to_vec();
        run_blocking(move || store.collect(&wanted, Timestamp::now())).await
    }

    async fn list_images(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        let store = self.shared.store.clone();
        run_blocking(move || store.ls()).await
    }

    async fn usage(&self) -> Result<Vec<crate::ContainerUsage>, RuntimeError> {
        let sandboxes = self.list().await?;
        let hierarchies = self.shared.hierarchies.clone();
        let runtime = self.clone();
        run_blocking(move || {
            let all =
                sandboxes.iter().flat_map(|sandbox| sandbox.containers.iter().map(move |it| (sandbox, it)));
            let running = all.filter(|(_, it)| it.phase == crate::ContainerPhase::Running);
            let usage = running.filter_map(|(sandbox, container)| {
                let path = format!("{}/{}", runtime.cgroup(&sandbox.pod_uid), container.id);
                let pod_uid = sandbox.pod_uid.clone();
                let id = container.id.clone();
                Some(crate::ContainerUsage {
                    pod_uid,
                    id,
                    usage: hierarchies.usage(&path)?,
                    details: hierarchies.details(&path),
                })
            });
            Ok(usage.collect())
        })
        .await
    }

    async fn pod_usage(&self) -> Result<Vec<crate::PodUsage>, RuntimeError> {
        let sandboxes = self.list().await?;
        let hierarchies = self.shared.hierarchies.clone();
        let runtime = self.clone();
        run_blocking(move || {
            let usage = sandboxes.iter().filter(|sandbox| sandbox.alive).filter_map(|sandbox| {
                let path = runtime.cgroup(&sandbox.pod_uid);
                let working_set_bytes = hierarchies.usage(&path)?.working_set_bytes;
                let processes = hierarchies.processes(&path).unwrap_or_default();
                Some(crate::PodUsage { pod_uid: sandbox.pod_uid.clone(), working_set_bytes, processes })
            });
            Ok(usage.collect())
        })
        .await
    }

    async fn pod_layer_usage(&self, pod_uid: &str) -> Result<Vec<crate::LayerUsage>, RuntimeError> {
        let containers = self.sandbox(pod_uid).map(|sandbox| sandbox.containers).unwrap_or_default();
        let work_dir = self.work_dir(pod_uid);
        let pod_uid = pod_uid.to_owned();
        run_blocking(move || {
            let usage = containers.into_iter().map(|container| {
                let disk = disk_usage(&work_dir.join(&container.id));
                crate::LayerUsage { pod_uid: pod_uid.clone(), id: container.id, disk }
            });
            Ok(usage.collect())
        })
        .await
    }

    async fn reclaim_images(&self) -> Result<bool, RuntimeError> {
        let store = self.shared.store.clone();
        run_blocking(move || {
            let had_unnamed = store.reclaim()?;
            Ok(!store.prune_idle(Timestamp::now())?.is_empty() || had_unnamed)
        })
        .await
    }
}

/// Ids are used as file names: at most 128 letters, digits, `-`, `_` and `.`, not starting with a
/// dot.
fn check_file_name(what: &str, id: &str) -> Result<(), RuntimeError> {
    let valid = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if (1..=128).contains(&id.len()) && id.bytes().all(valid) && !id.starts_with('.') {
        return Ok(());
    }
    Err(RuntimeError::Invalid(format!(
        "{what} {id:?} must be letters, digits, '-', '_' and '.' (at most 128)"
    )))
}

#[cfg(test)]
mod tests;
