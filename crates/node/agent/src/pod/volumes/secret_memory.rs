//! Keeps secret volumes in memory: Secrets, projections, tokens and the restart record.
//!
//! The memory is mounted only inside the pod's sandbox and ends with it. It survives a restart of the agent,
//! and leaves nothing on the host. The agent writes the files through the root of the sandbox.

use std::path::{PathBuf, absolute};
use std::{fs, io};

use xebec_model::{Volume, pod, volume};
use xebec_runtime::Runtime;

use crate::data_dir::DataDir;
use crate::host_mounts;
use crate::pod::model::BoundPod;

// The agent's own volumes. A user's volume cannot have a name that starts with a dot.
pub(super) const TOKEN_VOLUME: &str = ".kube-api-access";
pub(super) const RESTART_RECORD_VOLUME: &str = ".restart-record";

pub(super) fn is_secret(volume: &Volume) -> bool {
    volume::SECRET.is_set(volume) || volume::PROJECTED.is_set(volume)
}

/// The folders that the sandbox replaces with memory.
pub(crate) fn memory_dirs(data_dir: &DataDir, bound: &BoundPod) -> Vec<PathBuf> {
    let wants_token = pod::spec::AUTOMOUNT_SERVICE_ACCOUNT_TOKEN.find(&bound.object).unwrap_or(true);
    let token = wants_token.then_some(TOKEN_VOLUME);
    let names = bound.volumes().filter(|volume| is_secret(volume)).map(|volume| volume::NAME.get(volume));
    let names = names.chain(token).chain([RESTART_RECORD_VOLUME]);
    names.map(|name| data_dir.volume(bound.object.uid(), name)).collect()
}

/// Creates the folders, and removes files that an older agent left on the disk.
pub(super) fn create_dirs(data_dir: &DataDir, bound: &BoundPod) -> io::Result<()> {
    for dir in memory_dirs(data_dir, bound) {
        host_mounts::unmount_and_remove(&dir)?;
        fs::create_dir_all(&dir)?;
    }
    Ok(())
}

/// The path by which the agent reaches a volume as the pod's sandbox sees it. `None` without a sandbox.
pub(super) fn path_in_sandbox(
    runtime: &dyn Runtime,
    data_dir: &DataDir,
    uid: &str,
    name: &str,
) -> Option<PathBuf> {
    let path = absolute(data_dir.volume(uid, name)).ok()?;
    Some(runtime.pod_root(uid)?.join(path.strip_prefix("/").unwrap_or(&path)))
}
