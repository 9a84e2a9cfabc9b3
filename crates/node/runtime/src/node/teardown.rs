//! Stops and removes sandboxes in any state.

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_file_tree::remove_tree;

use super::client::ShimConnection;
use super::image_leases::lease_owner;
use super::sandboxes::{READY, live_identity};
use super::{NodeRuntime, run_blocking};
use crate::RuntimeError;
use crate::cgroup::{CgroupHierarchies, former_shim_cgroup, pod_cgroup, shim_cgroup};
use crate::error::if_found;
use crate::shim::protocol::{CONFIG, Request, STATE};
use crate::shim::start_ticks;

/// How long a shim may take to kill its containers before it is killed itself.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

impl NodeRuntime {
    /// Stops the shim and releases the sandbox's resources, but keeps its record. The caller holds
    /// the pod's lock.
    pub(super) async fn stop_and_release(&self, uid: &str) -> Result<(), RuntimeError> {
        let mut errors = self.release_resources(uid).await;
        let dir = self.run_dir(uid);
        errors.extend(run_blocking(move || remove_all_but_record(&dir)).await.err());
        first_error(errors)?;
        if let Some(entry) = self.sandboxes().get_mut(uid) {
            entry.sandbox.alive = false;
            entry.sandbox.stopped = true;
            entry.sandbox.pid = 0;
        }
        self.notify(uid);
        Ok(())
    }

    /// Like [`Self::stop_and_release`], and removes the record.
    pub(super) async fn tear_down(&self, uid: &str) -> Result<(), RuntimeError> {
        let mut errors = self.release_resources(uid).await;
        let dir = self.run_dir(uid);
        errors.extend(run_blocking(move || remove_dir(&dir)).await.err());
        first_error(errors)?;
        // After a failed launch nothing has changed, and an event would make the caller retry without a pause.
        let removed = self.sandboxes().remove(uid);
        if removed.is_some() {
            self.notify(uid);
        }
        Ok(())
    }

    pub(super) async fn kill_processes(&self, uid: &str) -> Result<(), RuntimeError> {
        let shared = self.shared.clone();
        let dir = self.run_dir(uid);
        let uid = uid.to_owned();
        run_blocking(move || {
            kill_processes(&shared.hierarchies, &shared.config.cgroup_root, &uid, &dir);
            Ok(())
        })
        .await
    }

    /// Executes every step even if others fail. Returns all errors.
    async fn release_resources(&self, uid: &str) -> Vec<RuntimeError> {
        if let Some(entry) = self.sandboxes().get(uid) {
            entry.watch.cancel();
        }
        shut_down_shim(uid, &self.run_dir(uid)).await;
        let shared = self.shared.clone();
        let pod_uid = uid.to_owned();
        let killed =
            run_blocking(move || remove_cgroups(&shared.hierarchies, &shared.config.cgroup_root, &pod_uid));
        let mut errors = Vec::from_iter(killed.await.err());
        if errors.is_empty() {
            self.id_ranges().remove(uid);
            self.selinux_levels().remove(uid);
        }
        errors.extend(self.shared.network.detach(uid).await.err());
        let store = self.shared.store.clone();
        let prefix = lease_owner(uid, "");
        let work = self.work_dir(uid);
        let cleared = run_blocking(move || {
            store.release(&prefix)?;
            remove_dir(&work)
        });
        errors.extend(cleared.await.err());
        errors
    }
}

/// The shim goes first, so that it starts nothing after the kill.
pub(super) fn kill_processes(hierarchies: &CgroupHierarchies, node_cgroup: &str, uid: &str, dir: &Path) {
    if let Some(identity) = live_identity(dir) {
        // The process may have exited already.
        let _ = kill(Pid::from_raw(identity.pid), Signal::SIGKILL);
    }
    hierarchies.kill(&shim_cgroup(node_cgroup, uid));
    hierarchies.kill(&pod_cgroup(node_cgroup, uid));
}

/// Asks the shim to shut down, and kills it if it does not.
pub(super) async fn shut_down_shim(uid: &str, dir: &Path) {
    let Some(identity) = live_identity(dir) else { return };
    let result = async {
        let mut channel = ShimConnection::open(uid, dir).await?;
        channel.call(&Request::Shutdown).await
    };
    let gone = tokio::time::timeout(SHUTDOWN_TIMEOUT, result).await;
    if !matches!(gone, Ok(Ok(_))) {
        // The process may have exited already.
        let _ = kill(Pid::from_raw(identity.pid), Signal::SIGKILL);
    }
    // The kernel removes its mounts when it exits. Only then can the directories below them be
    // removed.
    for _ in 0..1000 {
        if start_ticks(identity.pid) != Some(identity.start_ticks) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let _ = kill(Pid::from_raw(identity.pid), Signal::SIGKILL);
}

/// Kills what is left of a pod and its shim, and removes their cgroups.
pub(super) fn remove_cgroups(
    hierarchies: &CgroupHierarchies,
    node_cgroup: &str,
    uid: &str,
) -> Result<(), RuntimeError> {
    let pod = pod_cgroup(node_cgroup, uid);
    hierarchies.kill(&pod);
    let remove_shim = |shim: String| hierarchies.tracking().remove(&shim).and(hierarchies.remove(&shim));
    let shim_removed =
        remove_shim(shim_cgroup(node_cgroup, uid)).and(remove_shim(former_shim_cgroup(node_cgroup, uid)));
    hierarchies.remove(&pod).and(shim_removed).map_err(|error| RuntimeError::io("removing the cgroup", error))
}

pub(super) fn first_error(errors: Vec<RuntimeError>) -> Result<(), RuntimeError> {
    errors.into_iter().next().map_or(Ok(()), Err)
}

/// Removes everything from a sandbox's directory except its record.
fn remove_all_but_record(dir: &Path) -> Result<(), RuntimeError> {
    let fail = |error| RuntimeError::io_at("clearing", dir, error);
    let Some(entries) = if_found("clearing", dir, fs::read_dir(dir))? else { return Ok(()) };
    for entry in entries {
        let entry = entry.map_err(fail)?;
        if [CONFIG, STATE, READY].iter().any(|kept| entry.file_name() == **kept) {
            continue;
        }
        if entry.file_type().map_err(fail)?.is_dir() {
            remove_dir(&entry.path())?;
        } else {
            fs::remove_file(entry.path()).map_err(fail)?;
        }
    }
    Ok(())
}

pub(super) fn remove_dir(dir: &Path) -> Result<(), RuntimeError> {
    if_found("removing", dir, remove_tree(dir)).map(drop)
}
