//! A pod's volumes: folders and files in the data folder, which are mounted into its containers. Each kind of
//! volume has its own file. [`refresh`] updates those whose contents come from the API.

mod api_contents;
mod atomic_writer;
mod empty_dir;
mod empty_dir_usage;
mod fs_group;
mod host_path;
pub(crate) mod mounts;
mod refresh;
mod secret_memory;
mod service_account;
mod token;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use k8s_openapi::api::core::v1::{Container, Volume};

pub(crate) use self::mounts::mounts;
pub(crate) use self::refresh::keep_updated;
pub(crate) use self::secret_memory::memory_dirs;
use super::model::BoundPod;
use super::references::config_sources::Freshness;
use crate::run::Agent;

/// State that the volumes of all pods share.
#[derive(Default)]
pub(crate) struct VolumeState {
    tokens: token::TokenCache,
    automounts: service_account::AutomountSettings,
    /// Prevents a start and a refresh from writing the same volume at once.
    writing: Mutex<()>,
}

/// Creates what must exist before the sandbox.
///
/// # Errors
/// A folder or a mount cannot be created.
pub(crate) fn prepare_sandbox(agent: &Agent, bound: &BoundPod) -> std::io::Result<()> {
    secret_memory::make_dirs(agent, bound)?;
    for volume in bound.volumes() {
        if let Some(source) = volume.empty_dir.as_ref().filter(|source| empty_dir::is_memory(source)) {
            let path = path(agent, bound, &volume.name);
            empty_dir::mount_memory(&path, source)?;
            fs_group::assign_folder(&path, fs_group::fs_group(&bound.pod))?;
        }
    }
    Ok(())
}

/// Creates the volumes that a container mounts.
///
/// # Errors
/// Which volume is not available, and why.
pub(crate) async fn set_up_container(
    agent: &Agent,
    bound: &BoundPod,
    container: &Container,
) -> Result<(), String> {
    for mount in container.volume_mounts.iter().flatten() {
        let volume = bound.volumes().find(|volume| volume.name == mount.name);
        let volume = volume.ok_or_else(|| format!("volume {:?} is not in the pod's volumes", mount.name))?;
        let done = set_up_volume(agent, bound, volume).await;
        done.map_err(|why| format!("MountVolume.SetUp failed for volume {:?} : {why}", volume.name))?;
    }
    if service_account::is_wanted(agent, bound, container).await? {
        let files = service_account::files(agent, bound).await?;
        write(agent, bound, service_account::VOLUME, &files)?;
    }
    Ok(())
}

async fn set_up_volume(agent: &Agent, bound: &BoundPod, volume: &Volume) -> Result<(), String> {
    if let Some(source) = &volume.empty_dir {
        // Volumes in memory are mounted before the sandbox is created.
        let made = if empty_dir::is_memory(source) {
            Ok(())
        } else {
            let path = path(agent, bound, &volume.name);
            empty_dir::create_folder(&path)
                .and_then(|()| fs_group::assign_folder(&path, fs_group::fs_group(&bound.pod)))
        };
        return made.map_err(|error| error.to_string());
    }
    if let Some(host) = &volume.host_path {
        return host_path::set_up(&host.path, host.type_.as_deref().unwrap_or_default());
    }
    match api_contents::volume_files(agent, bound, volume, Freshness::Fresh).await? {
        Some(files) => write(agent, bound, &volume.name, &files),
        None => Err("it is of a kind that is not supported yet".to_owned()),
    }
}

fn write(
    agent: &Agent,
    bound: &BoundPod,
    name: &str,
    files: &atomic_writer::VolumeFiles,
) -> Result<(), String> {
    let path = secret_memory::filled_path(agent, bound, name)?;
    let _writing = agent.volumes.writing.lock().unwrap_or_else(PoisonError::into_inner);
    let group = fs_group::fs_group(&bound.pod);
    let written = atomic_writer::write(&path, &fs_group::readable(files, group), group, agent.clock.now());
    written.map(drop).map_err(|error| format!("{}: {error}", path.display()))
}

/// Removes a pod's volumes and logs from the node's disk.
pub(crate) fn remove_pod_files(agent: &Agent, uid: &str) {
    remove_volumes(agent, uid);
    remove_folder(&agent.config.data_dir.join("logs").join(uid));
}

/// Removes a pod's volumes. No container of the pod may start again.
pub(crate) fn remove_volumes(agent: &Agent, uid: &str) {
    agent.volumes.tokens.forget(uid);
    agent.volumes.automounts.forget(uid);
    let volumes = folder(&agent.config.data_dir, uid);
    for entry in fs::read_dir(&volumes).into_iter().flatten().filter_map(Result::ok) {
        if let Err(error) = empty_dir::unmount(&entry.path()) {
            tracing::warn!(folder = %entry.path().display(), %error, "not unmounted");
        }
    }
    remove_folder(&volumes);
}

fn remove_folder(folder: &Path) {
    if let Err(error) = fs::remove_dir_all(folder)
        && error.kind() != std::io::ErrorKind::NotFound
    {
        tracing::warn!(folder = %folder.display(), %error, "not removed");
    }
}

fn folder(data_dir: &Path, uid: &str) -> PathBuf {
    data_dir.join("volumes").join(uid)
}

/// The folders of a pod's volumes on the node's disk, without `hostPath` volumes.
pub(crate) fn disk_folders(agent: &Agent, bound: &BoundPod) -> Vec<PathBuf> {
    let is_memory = |volume: &Volume| {
        secret_memory::is_secret(volume) || volume.empty_dir.as_ref().is_some_and(empty_dir::is_memory)
    };
    let own = bound.volumes().filter(|volume| volume.host_path.is_none() && !is_memory(volume));
    own.map(|volume| path(agent, bound, &volume.name)).collect()
}

fn path(agent: &Agent, bound: &BoundPod, name: &str) -> PathBuf {
    folder(&agent.config.data_dir, bound.object.uid()).join(name)
}
