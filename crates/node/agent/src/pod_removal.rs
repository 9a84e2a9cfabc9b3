//! Removes the pods of a node whose agent has stopped, so that its data folder can be deleted.

use std::path::Path;
use std::{fs, io};

use futures::future::BoxFuture;
use xebec_files::if_found;
use xebec_runtime::{kill_sandboxes, purge_sandboxes};

use crate::data_dir::lock::DataDirLock;
use crate::data_dir::{DataDir, KUBELET_DIR};
use crate::error::AgentError;
use crate::fencing::disarm_recorded_watchdog;
use crate::logs::kubelet_layout::{HOST_LOGS, KubeletLogLayout};
use crate::pod::volumes::local_disk;
use crate::runtime::{CGROUP_PARENT, RUN_DIR};
use crate::{host_mounts, replication};

/// The folders that have an entry for each pod. Other mounts, such as a disk for images, are the
/// administrator's.
const POD_FOLDERS: [&str; 4] = ["logs", "pods", RUN_DIR, "volumes"];

/// Kills all pods of a data folder without grace, and removes their shims, mounts, cgroups, links and
/// run-time files. The data of claims stays. Succeeds if the folder does not exist.
///
/// # Errors
/// [`AgentError::InUse`] if an agent runs; nothing has changed then. After any error, the folder is not
/// safe to delete, and the call can be repeated.
pub fn remove_pods(data_dir: &Path) -> BoxFuture<'_, Result<(), AgentError>> {
    Box::pin(remove_pods_below(data_dir, CGROUP_PARENT))
}

async fn remove_pods_below(data_dir: &Path, cgroup_parent: &str) -> Result<(), AgentError> {
    let Some(data_dir) = if_found(fs::canonicalize(data_dir)).map_err(AgentError::at(data_dir))? else {
        return Ok(());
    };
    let _lock = DataDirLock::acquire(&data_dir).await?;
    let kill_pods =
        || kill_sandboxes(&data_dir, &data_dir.join(RUN_DIR), cgroup_parent).map_err(io::Error::other);
    replication::end_stalls(&DataDir::new(&data_dir), kill_pods).await.map_err(AgentError::at(&data_dir))?;
    // Mounts go first, so that no removal of files can descend into one.
    let folders = POD_FOLDERS.map(|name| data_dir.join(name));
    let is_of_pods = |path: &Path| folders.iter().any(|folder| path.starts_with(folder) && path != folder);
    host_mounts::unmount_all(|path| is_of_pods(path) || path.starts_with(data_dir.join(KUBELET_DIR)))
        .map_err(AgentError::at(&data_dir))?;
    purge_sandboxes(&data_dir, &data_dir.join(RUN_DIR), cgroup_parent).await?;
    local_disk::detach_raw_devices(&DataDir::new(&data_dir)).await.map_err(AgentError::at(&data_dir))?;
    replication::remove_devices(&DataDir::new(&data_dir)).await.map_err(AgentError::at(&data_dir))?;
    disarm_recorded_watchdog(&DataDir::new(&data_dir).lease_record());
    let host_logs = Path::new(HOST_LOGS);
    KubeletLogLayout::new(&DataDir::new(&data_dir)).unmount(host_logs).map_err(AgentError::at(host_logs))?;
    // Like a reboot, this ends a drain.
    let path = DataDir::new(&data_dir).drain_marker();
    if_found(fs::remove_file(&path)).map(drop).map_err(AgentError::at(&path))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use nix::mount::{MntFlags, MsFlags, mount, umount2};
    use nix::sched::{CloneFlags, unshare};
    use xebec_tests::skips::root_or_skip;

    use super::*;

    const NO_CGROUP: &str = "/xebec-absent";

    #[tokio::test(start_paused = true)]
    async fn running_agent_keeps_its_pods() {
        let dir = tempfile::tempdir().expect("a folder");
        fs::create_dir_all(dir.path().join("run/u1")).expect("mkdir");
        let _agent = DataDirLock::acquire(dir.path()).await.expect("free");
        let refused = remove_pods_below(dir.path(), NO_CGROUP).await;
        assert_matches!(refused, Err(AgentError::InUse { .. }), "{refused:?}");
        assert!(dir.path().join("run/u1").exists());
    }

    /// The test's thread gets its own namespaces, so that no mount is left behind.
    #[tokio::test]
    async fn folder_can_be_deleted_without_touching_mounted_data() {
        if !root_or_skip("a mount") {
            return;
        }
        unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET).expect("root may create namespaces");
        let private = MsFlags::MS_PRIVATE | MsFlags::MS_REC;
        mount(None::<&str>, "/", None::<&str>, private, None::<&str>).expect("its own mounts");
        let dir = tempfile::tempdir().expect("a folder");
        let data_dir = dir.path().join("my node");
        let outside = dir.path().join("outside");
        fs::create_dir_all(outside.join("kept")).expect("mkdir");
        for name in
            ["images", "volumes/u1/a", "volumes/u1/a", "volumes/u1/a/kept", "run/u1/v", "kubelet/pods/u1"]
        {
            let target = data_dir.join(name);
            fs::create_dir_all(&target).expect("mkdir");
            mount(Some(&outside), &target, None::<&str>, MsFlags::MS_BIND, None::<&str>).expect("mounts");
        }
        let claim = DataDir::new(&data_dir).local_path_root().join("pvc-1");
        fs::create_dir_all(&claim).expect("mkdir");
        DataDir::new(&data_dir).kubelet_dir().prepare().expect("shared");
        remove_pods_below(&data_dir, NO_CGROUP).await.expect("removes");
        assert!(!data_dir.join("run/u1").exists() && claim.exists());
        umount2(&data_dir.join("images"), MntFlags::MNT_DETACH).expect("the administrator's mount stays");
        fs::remove_dir_all(&data_dir).expect("nothing is mounted");
        assert!(outside.join("kept").exists());
        remove_pods_below(&data_dir, NO_CGROUP).await.expect("a missing folder has no pods");
    }
}
