//! Keeps secret volumes in memory: Secrets, projections and tokens.
//!
//! The memory is mounted only inside the pod's sandbox and ends with it. It survives a restart of the agent,
//! and leaves nothing on the host. The agent writes the files through the root of the sandbox. In a sandbox
//! that an older agent created, this path leads to the folder on the disk that the pod has mounted.

use std::path::PathBuf;
use std::{fs, io};

use k8s_openapi::api::core::v1::Volume;

use super::service_account;
use crate::data_dir::DataDir;
use crate::host_mounts;
use crate::pod::model::BoundPod;

pub(super) fn is_secret(volume: &Volume) -> bool {
    volume.secret.is_some() || volume.projected.is_some()
}

/// The folders that the sandbox replaces with memory.
pub(crate) fn memory_dirs(data_dir: &DataDir, bound: &BoundPod) -> Vec<PathBuf> {
    let wants_token =
        bound.pod.spec.as_ref().is_none_or(|spec| spec.automount_service_account_token != Some(false));
    let token = wants_token.then_some(service_account::VOLUME_NAME);
    let names = bound.volumes().filter(|volume| is_secret(volume)).map(|volume| volume.name.as_str());
    names.chain(token).map(|name| data_dir.volume(bound.object.uid(), name)).collect()
}

/// Creates the folders, and removes files that an older agent left on the disk.
pub(super) fn create_dirs(data_dir: &DataDir, bound: &BoundPod) -> io::Result<()> {
    for dir in memory_dirs(data_dir, bound) {
        host_mounts::unmount_and_remove(&dir)?;
        fs::create_dir_all(&dir)?;
    }
    Ok(())
}
