//! A pod's volumes: folders and files in the data folder, which are mounted into its containers. Each kind of
//! volume has its own file. [`refresh`] updates those whose contents come from the API.

mod api_contents;
mod atomic_writer;
mod empty_dir;
mod empty_dir_usage;
mod fs_group;
mod host_path;
mod mounts;
mod refresh;
mod sandbox_writer;
mod secret_memory;
mod service_account;
mod token;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container, Volume};
use xebec_api::well_known::TOKEN_MOUNT_PATH;
use xebec_client::Client;
use xebec_runtime::{Mount, Runtime};

use self::api_contents::ApiContents;
use self::sandbox_writer::SandboxWriter;
pub(crate) use self::secret_memory::memory_dirs;
use self::service_account::ServiceAccountVolume;
use self::token::TokenCache;
use super::model::BoundPod;
use super::references::config_sources::{SourceCache, SourceFreshness};
use crate::clock::Clock;
use crate::data_dir::DataDir;
use crate::host_mounts;
use crate::node::capacity::CapacityReader;

/// Creates, updates and removes the volumes of this node's pods.
pub(crate) struct VolumeStore {
    data_dir: DataDir,
    contents: ApiContents,
    service_account: ServiceAccountVolume,
    writer: Arc<SandboxWriter>,
}

impl VolumeStore {
    pub(crate) fn new(
        data_dir: DataDir,
        client: Client,
        runtime: Arc<dyn Runtime>,
        clock: Clock,
        sources: Arc<SourceCache>,
        resources: CapacityReader,
    ) -> Self {
        let tokens = Arc::new(TokenCache::new(client.clone(), clock.clone()));
        let writer = Arc::new(SandboxWriter::new(data_dir.clone(), runtime, clock));
        let service_account =
            ServiceAccountVolume::new(client, data_dir.ca_certificate(), tokens.clone(), writer.clone());
        let contents = ApiContents { sources, tokens, resources, ca_certificate: data_dir.ca_certificate() };
        Self { data_dir, contents, service_account, writer }
    }

    /// Creates what must exist before the sandbox.
    ///
    /// # Errors
    /// A folder or a mount cannot be created.
    pub(crate) fn prepare_sandbox(&self, bound: &BoundPod) -> std::io::Result<()> {
        secret_memory::create_dirs(&self.data_dir, bound)?;
        for volume in bound.volumes() {
            if let Some(source) = volume.empty_dir.as_ref().filter(|source| empty_dir::is_memory(source)) {
                let path = self.data_dir.volume(bound.object.uid(), &volume.name);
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
        &self,
        bound: &BoundPod,
        container: &Container,
    ) -> Result<(), String> {
        for mount in container.volume_mounts.iter().flatten() {
            let volume = bound.volumes().find(|volume| volume.name == mount.name);
            let volume =
                volume.ok_or_else(|| format!("volume {:?} is not in the pod's volumes", mount.name))?;
            let outcome = self.set_up_volume(bound, volume).await;
            outcome.map_err(|cause| {
                format!("MountVolume.SetUp failed for volume {:?} : {cause}", volume.name)
            })?;
        }
        if self.service_account.should_mount(bound, container).await? {
            self.service_account.write(bound).await?;
        }
        Ok(())
    }

    async fn set_up_volume(&self, bound: &BoundPod, volume: &Volume) -> Result<(), String> {
        if let Some(source) = &volume.empty_dir {
            // Volumes in memory are mounted before the sandbox is created.
            let created = if empty_dir::is_memory(source) {
                Ok(())
            } else {
                let path = self.data_dir.volume(bound.object.uid(), &volume.name);
                empty_dir::create_folder(&path)
                    .and_then(|()| fs_group::assign_folder(&path, fs_group::fs_group(&bound.pod)))
            };
            return created.map_err(|error| error.to_string());
        }
        if let Some(host) = &volume.host_path {
            return host_path::set_up(&host.path, host.type_.as_deref().unwrap_or_default());
        }
        match self.contents.volume_files(bound, volume, SourceFreshness::Fresh).await? {
            Some(files) => self.writer.write(bound, &volume.name, &files),
            None => Err("this volume type is not supported yet".to_owned()),
        }
    }

    /// The mounts of a container: its own, then the ServiceAccount folder. The volumes must be set up.
    ///
    /// # Errors
    /// A mount names a volume that the pod does not have.
    pub(crate) fn mounts(
        &self,
        bound: &BoundPod,
        container: &Container,
        env: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Vec<Mount>, String> {
        let mut mounts = mounts::volume_mounts(&self.data_dir, bound, container, env)?;
        if self.service_account.is_mounted(bound, container) {
            let source = self.data_dir.volume(bound.object.uid(), service_account::VOLUME_NAME);
            mounts.push(Mount::bind(source, TOKEN_MOUNT_PATH, true));
        }
        Ok(mounts)
    }

    /// Removes a pod's volumes and logs from the node's disk.
    pub(crate) fn remove_pod_files(&self, uid: &str) {
        self.remove_volumes(uid);
        remove_folder(&self.data_dir.pod_logs(uid));
    }

    /// Removes a pod's volumes. No container of the pod may start again.
    pub(crate) fn remove_volumes(&self, uid: &str) {
        self.contents.tokens.forget(uid);
        self.service_account.forget(uid);
        remove_folder(&self.data_dir.pod_volumes(uid));
    }
}

fn remove_folder(folder: &Path) {
    if let Err(error) = host_mounts::unmount_and_remove(folder) {
        tracing::warn!(folder = %folder.display(), %error, "failed to remove folder");
    }
}

/// The folders of a pod's volumes on the node's disk, without `hostPath` volumes.
pub(crate) fn disk_folders(data_dir: &DataDir, bound: &BoundPod) -> Vec<PathBuf> {
    let is_memory = |volume: &Volume| {
        secret_memory::is_secret(volume) || volume.empty_dir.as_ref().is_some_and(empty_dir::is_memory)
    };
    let on_disk = bound.volumes().filter(|volume| volume.host_path.is_none() && !is_memory(volume));
    on_disk.map(|volume| data_dir.volume(bound.object.uid(), &volume.name)).collect()
}
