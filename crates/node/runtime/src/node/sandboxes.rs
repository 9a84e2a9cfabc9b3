//! The cached state of sandboxes. They are adopted at the start and updated by watching their
//! shims.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use xebec_files::boot_id;

use super::NodeRuntime;
use super::client::ShimConnection;
use crate::shim::protocol::{
    CONFIG, IDENTITY, Request, Response, STATE, ShimConfig, ShimIdentity, read_json,
};
use crate::shim::start_ticks;
use crate::{ContainerState, Runtime as _, RuntimeError, Sandbox, SandboxSpec};

/// The file that marks a completely launched sandbox, including its network.
pub(super) const READY: &str = "ready";

/// How often to reconnect to a shim that is alive but does not respond, and the interval.
const MAX_RECONNECTS: usize = 10;
const RECONNECT_INTERVAL: Duration = Duration::from_millis(100);

/// A sandbox and the watch of its shim.
pub(super) struct SandboxEntry {
    pub(super) sandbox: Sandbox,
    /// The revision of the containers' state, once the shim has reported one.
    revision: Option<u64>,
    /// Cancels the watch.
    pub(super) watch: CancellationToken,
}

impl NodeRuntime {
    /// Adopts all sandboxes that have a directory, and releases addresses that none of them uses.
    pub(super) async fn adopt(&self) -> Result<(), RuntimeError> {
        for uid in &sandbox_uids(&self.shared.config.data_dir, &self.shared.config.run_dir)? {
            match read_json::<ShimConfig>(&self.run_dir(uid).join(CONFIG)) {
                Some(config) if self.run_dir(uid).join(READY).exists() => self.adopt_sandbox(config).await,
                // The launch was interrupted, or a reboot cleared the directory. The agent does not
                // know this sandbox.
                _ => {
                    if let Err(error) = self.tear_down(uid).await {
                        tracing::error!(pod_uid = uid, %error, "cannot remove an incomplete sandbox yet");
                        // Listed as a dead sandbox, so that the agent removes it later.
                        let spec = SandboxSpec { pod_uid: uid.clone(), ..SandboxSpec::default() };
                        self.insert(Sandbox::new(&spec, Vec::new(), 0, false));
                    }
                }
            }
        }
        if let Err(error) = self.shared.network.adopt(&self.held_addresses()) {
            // The next change of an assignment saves the file again, or fails.
            tracing::error!(%error, "cannot save the pod addresses");
        }
        Ok(())
    }

    fn held_addresses(&self) -> BTreeMap<String, Vec<IpAddr>> {
        let held = |sandbox: &Sandbox| if sandbox.stopped { Vec::new() } else { sandbox.ips.clone() };
        self.sandboxes().iter().map(|(uid, entry)| (uid.clone(), held(&entry.sandbox))).collect()
    }

    async fn adopt_sandbox(&self, config: ShimConfig) {
        let uid = config.spec.pod_uid.clone();
        self.id_ranges().extend(config.id_range.map(|range| (uid.clone(), range)));
        self.selinux_levels().extend(config.spec.selinux_level.clone().map(|level| (uid.clone(), level)));
        let identity = live_identity(&self.run_dir(&uid));
        let found = match &identity {
            Some(_) => self.watch(&uid).await.ok(),
            None => None,
        };
        let saved_state = read_json::<Response>(&self.run_dir(&uid).join(STATE));
        let live = identity.is_some();
        let (channel, state) = match found {
            Some((channel, state)) => (Some(channel), Some(state)),
            None => (None, saved_state),
        };
        let alive = channel.is_some();
        let pid = identity.map_or(0, |it| it.pid as u32);
        let sandbox = Sandbox::new(&config.spec, config.ips, pid, alive);
        self.insert(Sandbox { has_outdated_shim: alive && is_outdated_shim(pid), ..sandbox });
        if let Some(Response::State { revision, containers }) = state {
            self.update(&uid, revision, containers);
        }
        if let Some(channel) = channel {
            self.spawn_watcher(&uid, channel);
        }
        if !live && let Err(error) = self.stop_and_release(&uid).await {
            tracing::warn!(pod_uid = uid, %error, "cannot release the resources of a dead sandbox yet");
        }
    }

    /// Opens a watch: returns the connection and the current state.
    async fn watch(&self, uid: &str) -> Result<(ShimConnection, Response), RuntimeError> {
        let mut channel = ShimConnection::open(uid, &self.run_dir(uid)).await?;
        let state = channel.call(&Request::Watch).await?;
        Ok((channel, state))
    }

    /// Adds and watches a newly launched sandbox.
    pub(super) async fn add(&self, config: &ShimConfig, pid: u32) -> Result<Sandbox, RuntimeError> {
        let uid = &config.spec.pod_uid;
        let (channel, state) = self.watch(uid).await?;
        let sandbox = Sandbox::new(&config.spec, config.ips.clone(), pid, true);
        self.insert(sandbox.clone());
        if let Response::State { revision, containers } = state {
            self.update(uid, revision, containers);
        }
        self.spawn_watcher(uid, channel);
        Ok(sandbox)
    }

    fn insert(&self, sandbox: Sandbox) {
        let watch = self.shared.stop.child_token();
        self.sandboxes().insert(sandbox.pod_uid.clone(), SandboxEntry { sandbox, revision: None, watch });
    }

    /// Applies updates of the shim until it exits or the sandbox is removed.
    fn spawn_watcher(&self, uid: &str, mut channel: ShimConnection) {
        let Some(stop) = self.sandboxes().get(uid).map(|entry| entry.watch.clone()) else { return };
        let runtime = self.clone();
        let uid = uid.to_owned();
        self.shared.tasks.spawn(async move {
            loop {
                let received = tokio::select! {
                    () = stop.cancelled() => return,
                    received = channel.receiver.receive() => received,
                };
                let answer = received
                    .and_then(|frame| frame.map(|it| channel.receiver.parse_response(&it)).transpose());
                match answer {
                    Ok(Some(Response::State { revision, containers })) => {
                        runtime.update(&uid, revision, containers);
                    }
                    Ok(Some(_)) => {}
                    Ok(None) | Err(_) => match runtime.reconnect_watch(&uid, &stop).await {
                        Some(again) => channel = again,
                        None => return runtime.mark_dead(&uid, &stop),
                    },
                }
            }
        });
    }

    /// Updates the containers of a sandbox if the revision is new. After an event without a change, the agent would
    /// repeat a SIGKILL at once, until the process has ended.
    pub(super) fn update(&self, uid: &str, revision: u64, containers: Vec<ContainerState>) {
        {
            let mut sandboxes = self.sandboxes();
            let Some(entry) = sandboxes.get_mut(uid) else { return };
            if entry.revision.is_some_and(|known| revision <= known) {
                return;
            }
            entry.revision = Some(revision);
            entry.sandbox.containers = containers;
        }
        self.notify(uid);
    }

    /// Reconnects after the end of a connection, as long as the shim's process is alive.
    async fn reconnect_watch(&self, uid: &str, stop: &CancellationToken) -> Option<ShimConnection> {
        for _ in 0..MAX_RECONNECTS {
            live_identity(&self.run_dir(uid))?;
            if let Ok((channel, Response::State { revision, containers })) = self.watch(uid).await {
                self.update(uid, revision, containers);
                return Some(channel);
            }
            tokio::select! {
                () = stop.cancelled() => return None,
                () = tokio::time::sleep(RECONNECT_INTERVAL) => {}
            }
        }
        None
    }

    /// Marks a sandbox as dead, unless it was stopped on purpose.
    fn mark_dead(&self, uid: &str, stop: &CancellationToken) {
        if stop.is_cancelled() {
            return;
        }
        tracing::warn!(pod_uid = uid, "the pod's shim is gone");
        if let Some(entry) = self.sandboxes().get_mut(uid) {
            entry.sandbox.alive = false;
        }
        self.notify(uid);
    }

    /// Returns a sandbox, or an error if it does not exist.
    pub(super) fn require_sandbox(&self, uid: &str) -> Result<Sandbox, RuntimeError> {
        self.sandbox(uid).ok_or_else(|| RuntimeError::NoSandbox { pod_uid: uid.to_owned() })
    }
}

/// Whether a shim is of release 0.3.0 or earlier. Only those have the argument `--dir`. The protocol version does not
/// tell, since 0.3.0 and 0.4.0 have the same one.
fn is_outdated_shim(pid: u32) -> bool {
    let command_line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    command_line.split(|byte| *byte == 0).any(|argument| argument == b"--dir")
}

/// The identity of the shim in a directory, if that process is still running.
pub(super) fn live_identity(dir: &Path) -> Option<ShimIdentity> {
    let identity: ShimIdentity = read_json(&dir.join(IDENTITY))?;
    let same = identity.boot_id == boot_id() && start_ticks(identity.pid) == Some(identity.start_ticks);
    same.then_some(identity)
}

/// The uids of all pods that have a directory.
pub(super) fn sandbox_uids(data_dir: &Path, run_dir: &Path) -> Result<BTreeSet<String>, RuntimeError> {
    let mut uids = BTreeSet::new();
    for dir in [run_dir, &data_dir.join("pods")].into_iter().filter(|dir| dir.exists()) {
        uids.extend(folder_names(dir)?);
    }
    Ok(uids)
}

pub(super) fn folder_names(dir: &Path) -> Result<Vec<String>, RuntimeError> {
    let fail = |error| RuntimeError::io_at("reading", dir, error);
    let mut names = Vec::new();
    for entry in fs::read_dir(dir).map_err(fail)? {
        let entry = entry.map_err(fail)?;
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
    }
    Ok(names)
}
