//! Removes all sandboxes of a node without opening its runtime, so that damaged files or a lost
//! configuration cannot prevent it.
//!
//! It finds pods by their uids. Another node on the host keeps its pods, even if it has the same name.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use futures::future::BoxFuture;

use super::image_leases::lease_owner;
use super::run_blocking;
use super::sandboxes::{folder_names, sandbox_uids};
use super::teardown::{first_error, kill_processes, remove_cgroups, remove_dir, shut_down_shim};
use crate::RuntimeError;
use crate::cgroup::{CgroupHierarchies, SHIMS};
use crate::image::ImageStore;
use crate::network::PodNetwork;

/// Kills all pods that have a directory, and removes their shims, cgroups, links, image leases and
/// directories. Continues with the other pods after an error. No runtime may be open on these directories.
/// `cgroup_parent` is the parent of [`crate::RuntimeConfig::cgroup_root`].
pub fn purge_sandboxes<'a>(
    data_dir: &'a Path,
    run_dir: &'a Path,
    cgroup_parent: &'a str,
) -> BoxFuture<'a, Result<(), RuntimeError>> {
    Box::pin(purge(data_dir, run_dir, cgroup_parent))
}

/// Sends SIGKILL to all processes of those pods, and does not wait for their end.
///
/// # Errors
/// If the directories cannot be read.
pub fn kill_sandboxes(data_dir: &Path, run_dir: &Path, cgroup_parent: &str) -> Result<(), RuntimeError> {
    let hierarchies = CgroupHierarchies::detect();
    let nodes = child_cgroups(&hierarchies, cgroup_parent);
    for uid in sandbox_uids(data_dir, run_dir)? {
        nodes.iter().for_each(|node| kill_processes(&hierarchies, node, &uid, &run_dir.join(&uid)));
    }
    Ok(())
}

async fn purge(data_dir: &Path, run_dir: &Path, cgroup_parent: &str) -> Result<(), RuntimeError> {
    let hierarchies = CgroupHierarchies::detect();
    let nodes = child_cgroups(&hierarchies, cgroup_parent);
    // The guard of a pause may have died with the agent. On cgroup v1, a frozen process cannot be killed.
    nodes.iter().for_each(|node| hierarchies.thaw_children(node));
    let network = PodNetwork::open(data_dir);
    let mut errors = Vec::new();
    for uid in sandbox_uids(data_dir, run_dir)? {
        shut_down_shim(&uid, &run_dir.join(&uid)).await;
        let hierarchies = hierarchies.clone();
        let nodes = nodes.clone();
        let pod_uid = uid.clone();
        let dirs = [data_dir.join("pods").join(&uid), run_dir.join(&uid)];
        let removed = run_blocking(move || {
            // If a process survives, the directories stay, and the next attempt finds the pod again.
            nodes.iter().try_for_each(|node| remove_cgroups(&hierarchies, node, &pod_uid))?;
            dirs.iter().try_for_each(|dir| remove_dir(dir))
        });
        errors.extend(removed.await.err());
        errors
            .extend(ImageStore::open(data_dir).and_then(|store| store.release(&lease_owner(&uid, ""))).err());
        errors.extend(network.detach(&uid).await.err());
    }
    for node in &nodes {
        remove_if_empty(&hierarchies, &format!("{node}/{SHIMS}"));
        remove_if_empty(&hierarchies, node);
    }
    remove_if_empty(&hierarchies, cgroup_parent);
    first_error(errors)
}

fn all_folders(hierarchies: &CgroupHierarchies, path: &str) -> impl Iterator<Item = PathBuf> {
    hierarchies.folders(path).into_iter().chain(hierarchies.tracking().folders(path))
}

fn child_cgroups(hierarchies: &CgroupHierarchies, parent: &str) -> BTreeSet<String> {
    let names = all_folders(hierarchies, parent).flat_map(|folder| folder_names(&folder).unwrap_or_default());
    names.map(|name| format!("{parent}/{name}")).collect()
}

fn remove_if_empty(hierarchies: &CgroupHierarchies, path: &str) {
    for folder in all_folders(hierarchies, path) {
        // Fails if another node has pods there. A node without pods creates its cgroup again for its next pod.
        let _ = fs::remove_dir(folder);
    }
}
