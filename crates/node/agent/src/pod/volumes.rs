//! A pod's volumes: folders and files in the data folder, which are mounted into its containers. Each kind of
//! volume has its own file. [`refresh`] updates those whose contents come from the API, and [`external`] has
//! those whose data outlives the pod.

mod api_contents;
mod atomic_writer;
mod bounded_files;
mod certificate_request;
mod empty_dir;
mod empty_dir_usage;
mod error;
mod external;
mod file_access;
mod fs_group;
mod host_path;
mod kubelet_paths;
mod mounts;
mod ownership;
mod pod_certificates;
mod refresh;
mod restart_records;
mod sandbox_writer;
mod secret_memory;
mod service_account;
mod token;
mod trust_bundles;
mod unsupported;
mod visible_files;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use xebec_client::{Cache, Client};
use xebec_model::well_known::TOKEN_MOUNT_PATH;
use xebec_model::{Container, Volume, container, volume, volume_device, volume_mount};
use xebec_runtime::{BlockDevice, Mount, Runtime};

use self::api_contents::ApiContents;
use self::bounded_files::ContentsError;
pub(crate) use self::error::VolumeError;
pub(crate) use self::external::{CsiDrivers, ExternalVolumes, holds, host_program, local_disk};
use self::mounts::ContainerVolumes;
pub(crate) use self::mounts::is_recursively_read_only;
pub(crate) use self::restart_records::RestartRecords;
use self::sandbox_writer::SandboxWriter;
use self::secret_memory::TOKEN_VOLUME;
pub(crate) use self::secret_memory::memory_dirs;
use self::service_account::ServiceAccountVolume;
use super::model::BoundPod;
use super::references::config_sources::{SourceCache, SourceError};
use super::references::expansion::ContainerEnvironment;
use super::references::source_reader::SourceReader;
use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::data_dir::DataDir;
use crate::host_mounts;
use crate::logs::kubelet_layout::KubeletLogLayout;
use crate::node::capacity::CapacityReader;

/// How long a start waits for new contents of volumes that have files already.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(3);

/// Creates, updates and removes the volumes of this node's pods.
pub(crate) struct VolumeStore {
    data_dir: DataDir,
    sources: Arc<SourceCache>,
    contents: ApiContents,
    service_account: ServiceAccountVolume,
    writer: Arc<SandboxWriter>,
    pub(crate) external: Arc<ExternalVolumes>,
    pub(crate) restart_records: RestartRecords,
}

impl VolumeStore {
    pub(crate) fn new(
        config: &AgentConfig,
        client: Client,
        pods: Arc<Cache>,
        runtime: Arc<dyn Runtime>,
        clock: Clock,
        sources: Arc<SourceCache>,
        resources: CapacityReader,
    ) -> Self {
        let data_dir = DataDir::new(&config.data_dir);
        let contents = ApiContents::new(&client, &clock, resources, data_dir.ca_certificate());
        let tokens = contents.tokens.clone();
        let restart_records = RestartRecords { data_dir: data_dir.clone(), runtime: runtime.clone() };
        let writer = Arc::new(SandboxWriter::new(data_dir.clone(), runtime, clock));
        let external =
            Arc::new(ExternalVolumes::new(config, &data_dir, client.clone(), tokens.clone(), pods));
        let service_account =
            ServiceAccountVolume::new(client, data_dir.ca_certificate(), tokens, writer.clone());
        Self { data_dir, sources, contents, service_account, writer, external, restart_records }
    }

    /// Creates what must exist before the sandbox.
    ///
    /// # Errors
    /// A folder or a mount cannot be created.
    pub(crate) fn prepare_sandbox(&self, bound: &BoundPod) -> std::io::Result<()> {
        secret_memory::create_dirs(&self.data_dir, bound)?;
        if has_external_volumes(bound) {
            // The host may have restarted since they were set up.
            self.external.records.clear_ready(bound.object.uid()).map_err(std::io::Error::other)?;
        }
        let kubelet_dir = self.data_dir.kubelet_dir();
        let mut host_paths = bound.volumes().filter_map(|volume| volume::host_path::PATH.find(volume));
        if host_paths.any(|path| kubelet_dir.to_host(Path::new(path)).is_some()) {
            // The sandbox copies the host's mounts, and follows only those that are shared by then.
            kubelet_dir.prepare()?;
        }
        for volume in bound.volumes() {
            if empty_dir::is_memory(volume) {
                let path = self.data_dir.volume(bound.object.uid(), volume::NAME.get(volume));
                empty_dir::mount_memory(&path, volume, &bound.object)?;
                fs_group::assign_folder(&path, fs_group::fs_group(&bound.object))?;
            }
        }
        Ok(())
    }

    /// Creates the volumes that a container mounts. One that has files already keeps them if no master answers.
    ///
    /// # Errors
    /// Which volume is not available, and why.
    pub(crate) async fn set_up_container(
        &self,
        bound: &BoundPod,
        container: &Container,
        sources: &mut SourceReader<'_>,
    ) -> Result<(), VolumeError> {
        let deadline = Instant::now() + UPDATE_TIMEOUT;
        self.set_up_volumes(bound, find_volumes(bound, container)?, sources, deadline).await?;
        self.container_volumes(bound, container).check_modes()?;
        self.external.kubelet_paths.update(&bound.object);
        self.set_up_service_account(bound, container, deadline).await
    }

    /// Like [`Self::set_up_container`], but only for the volumes that end with the pod, and those of the host.
    ///
    /// # Errors
    /// Which volume is not available, and why.
    pub(crate) async fn set_up_own_volumes(
        &self,
        bound: &BoundPod,
        container: &Container,
        sources: &mut SourceReader<'_>,
    ) -> Result<(), VolumeError> {
        let mut volumes = find_volumes(bound, container)?;
        volumes.retain(|volume| !external::is_external(volume));
        self.set_up_volumes(bound, volumes, sources, Instant::now() + UPDATE_TIMEOUT).await
    }

    async fn set_up_volumes(
        &self,
        bound: &BoundPod,
        volumes: Vec<&Volume>,
        sources: &mut SourceReader<'_>,
        deadline: Instant,
    ) -> Result<(), VolumeError> {
        for volume in volumes {
            let name = volume::NAME.get(volume);
            let outcome = self.set_up_volume(bound, volume, sources, deadline).await;
            outcome.map_err(|cause| VolumeError::SetUp { name: name.to_owned(), source: Box::new(cause) })?;
        }
        Ok(())
    }

    async fn set_up_service_account(
        &self,
        bound: &BoundPod,
        container: &Container,
        deadline: Instant,
    ) -> Result<(), VolumeError> {
        if !self.service_account.should_mount(bound, container).await? {
            return Ok(());
        }
        let write = self.service_account.write(bound);
        if self.writer.is_written(bound, TOKEN_VOLUME) {
            timeout_at(deadline, write).await.unwrap_or(Ok(()))
        } else {
            write.await
        }
    }

    async fn set_up_volume(
        &self,
        bound: &BoundPod,
        volume: &Volume,
        sources: &mut SourceReader<'_>,
        deadline: Instant,
    ) -> Result<(), VolumeError> {
        let name = volume::NAME.get(volume);
        if volume::EMPTY_DIR.is_set(volume) {
            // Volumes in memory are mounted before the sandbox is created.
            if !empty_dir::is_memory(volume) {
                let path = self.data_dir.volume(bound.object.uid(), name);
                empty_dir::create_folder(&path, volume)?;
                fs_group::assign_folder(&path, fs_group::fs_group(&bound.object))?;
            }
            return Ok(());
        }
        if volume::HOST_PATH.is_set(volume) {
            return self
                .set_up_host_path(volume::host_path::PATH.get(volume), volume::host_path::TYPE.get(volume));
        }
        if volume::IMAGE.is_set(volume) {
            // The worker pulls it with the container's image.
            return Ok(());
        }
        if external::is_external(volume) {
            // Boxed, so that the workers of pods without such volumes stay small.
            return Box::pin(self.external.set_up(bound, name)).await;
        }
        let read = self.contents.volume_files(bound, volume, sources, self.writer.room_for(bound, volume));
        let files = if self.writer.is_written(bound, name) {
            match timeout_at(deadline, read).await {
                // The refresh tries again, and reports contents that have outgrown a limit.
                Err(_)
                | Ok(Err(ContentsError::TooLarge(_) | ContentsError::Source(SourceError::NoMaster(_)))) => {
                    return Ok(());
                }
                Ok(files) => files,
            }
        } else {
            read.await
        };
        match files? {
            Some(files) => self.writer.write(bound, name, &files),
            None => Err(unsupported::explain(volume)),
        }
    }

    fn set_up_host_path(&self, path: &str, kind: &str) -> Result<(), VolumeError> {
        let kubelet_dir = self.data_dir.kubelet_dir();
        let Some(moved) = kubelet_dir.to_host(Path::new(path)) else { return host_path::set_up(path, kind) };
        kubelet_dir.prepare()?;
        host_path::set_up(&moved.to_string_lossy(), kind)
    }

    /// The mounts of a container: its own, then the ServiceAccount folder. The volumes must be set up.
    ///
    /// # Errors
    /// A mount names a volume that the pod does not have.
    pub(crate) fn mounts(
        &self,
        bound: &BoundPod,
        container: &Container,
        env: &mut ContainerEnvironment,
    ) -> Result<Vec<Mount>, VolumeError> {
        let mut mounts = self.container_volumes(bound, container).mounts(env)?;
        if self.service_account.is_mounted(bound, container) {
            let source = self.data_dir.volume(bound.object.uid(), TOKEN_VOLUME);
            mounts.push(Mount { takes_mount_points: true, ..Mount::bind(source, TOKEN_MOUNT_PATH, true) });
        }
        Ok(mounts)
    }

    /// Marks the mounts whose files the runtime gives the container's SELinux label. The mounts after the
    /// container's own are files that the node writes for this pod, and they always get it.
    ///
    /// # Errors
    /// A volume or its record is missing.
    pub(crate) fn mark_for_relabeling(
        &self,
        bound: &BoundPod,
        container: &Container,
        mounts: &mut [Mount],
    ) -> Result<(), VolumeError> {
        let volumes = self.container_volumes(bound, container);
        let mut own = container::VOLUME_MOUNTS.get(container);
        for mount in mounts {
            mount.relabel = own.next().map_or(Ok(true), |own| volumes.is_relabeled(own))?;
        }
        Ok(())
    }

    /// The block devices of a container. The volumes must be set up.
    ///
    /// # Errors
    /// A device names a volume that is no block volume.
    pub(crate) fn devices(
        &self,
        bound: &BoundPod,
        container: &Container,
    ) -> Result<Vec<BlockDevice>, VolumeError> {
        self.container_volumes(bound, container).devices()
    }

    fn container_volumes<'a>(
        &'a self,
        bound: &'a BoundPod,
        container: &'a Container,
    ) -> ContainerVolumes<'a> {
        ContainerVolumes { data_dir: &self.data_dir, records: &self.external.records, bound, container }
    }

    /// Whether external volumes of a pod may be mounted.
    pub(crate) fn must_release(&self, uid: &str) -> bool {
        !self.external.records.list_pod(uid).is_ok_and(|records| records.is_empty())
    }

    /// Unmounts the external volumes of a pod that has no sandbox. Their data stays.
    ///
    /// # Errors
    /// Which volume is still mounted, and why. The call can be repeated.
    pub(crate) async fn release(&self, uid: &str) -> Result<(), VolumeError> {
        Box::pin(self.external.release(uid)).await
    }

    /// Removes a pod's volumes and logs from the node's disk.
    pub(crate) fn remove_pod_files(&self, uid: &str) {
        self.remove_volumes(uid);
        if let Err(error) = KubeletLogLayout::new(&self.data_dir).remove_pod(uid) {
            tracing::warn!(%error, "failed to remove the pod's logs");
        }
    }

    /// Removes a pod's volumes. No container of the pod may start again.
    pub(crate) fn remove_volumes(&self, uid: &str) {
        self.sources.forget(uid);
        self.contents.forget(uid);
        self.service_account.forget(uid);
        self.writer.forget(uid);
        remove_folder(&self.data_dir.pod_volumes(uid));
        if let Err(error) = self.external.kubelet_paths.hide_pod(uid) {
            tracing::warn!(%error, "failed to unmount a pod's volumes in /var/lib/kubelet");
        }
    }
}

/// The volumes that a container mounts or has as devices, each once.
pub(crate) fn find_volumes<'a>(
    bound: &'a BoundPod,
    container: &Container,
) -> Result<Vec<&'a Volume>, VolumeError> {
    let mounted = container::VOLUME_MOUNTS.get(container).map(|mount| volume_mount::NAME.get(mount));
    let devices = container::VOLUME_DEVICES.get(container).map(|device| volume_device::NAME.get(device));
    let mut seen = BTreeSet::new();
    let names = mounted.chain(devices).filter(|name| seen.insert(*name));
    names.map(|name| mounts::find_volume(bound, name)).collect()
}

fn remove_folder(folder: &Path) {
    if let Err(error) = host_mounts::unmount_and_remove(folder) {
        tracing::warn!(folder = %folder.display(), %error, "failed to remove folder");
    }
}

/// Whether a pod has a claim, an NFS share or a volume of a CSI driver.
pub(crate) fn has_external_volumes(bound: &BoundPod) -> bool {
    bound.volumes().any(external::is_external)
}

/// The folders of a pod's volumes on the node's disk, without `hostPath` and external volumes.
pub(crate) fn disk_folders(data_dir: &DataDir, bound: &BoundPod) -> Vec<PathBuf> {
    let is_memory = |volume: &Volume| secret_memory::is_secret(volume) || empty_dir::is_memory(volume);
    let is_own = |volume: &Volume| !volume::HOST_PATH.is_set(volume) && !external::is_external(volume);
    let on_disk = bound.volumes().filter(|volume| is_own(volume) && !is_memory(volume));
    on_disk.map(|volume| data_dir.volume(bound.object.uid(), volume::NAME.get(volume))).collect()
}
