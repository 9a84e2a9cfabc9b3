//! Volumes whose data is not the pod's own: claims, NFS shares and the volumes of CSI drivers.
//!
//! A volume is set up once for each sandbox, when the first container needs it. From then on its record says
//! all that is needed, so containers restart without a master. These volumes are never mounted below the
//! pod's own folder, and releasing one removes no file.

mod cleanup;
mod csi;
mod expansion;
pub(crate) mod holds;
pub(crate) mod host_program;
mod host_volume;
pub(crate) mod local_disk;
mod local_path;
mod mount_program;
mod node_fields;
pub(super) mod records;
mod request;
mod selinux_label;
mod use_marks;

use std::sync::{Arc, Mutex, PoisonError};

use xebec_client::{Cache, Client};
use xebec_model::{AccessMode, Volume, persistent_volume, volume};
use xebec_shares::KeyedLocks;

use self::csi::CsiVolumes;
pub(crate) use self::csi::drivers::CsiDrivers;
use self::holds::HeldVolumes;
use self::local_disk::{LocalDisks, SettledSizes};
use self::local_path::LocalPathRoot;
use self::records::{VolumeBackend, VolumeLabel, VolumeRecord, VolumeRecords};
use self::request::VolumeRequest;
use self::use_marks::UseMarks;
use super::error::VolumeError;
use super::kubelet_paths::KubeletPaths;
use super::ownership;
use super::token::TokenCache;
use crate::config::AgentConfig;
use crate::data_dir::DataDir;
use crate::plugins::kubelet_dir::KubeletDir;
use crate::pod::model::BoundPod;
use crate::pod::runtime_spec::selinux::SelinuxPolicy;
use crate::pod::volumes::kubelet_paths::LOCAL_VOLUME;
use crate::replicated_devices::ReplicatedDevices;

pub(super) fn is_external(volume: &Volume) -> bool {
    volume::PERSISTENT_VOLUME_CLAIM.is_set(volume)
        || volume::EPHEMERAL.is_set(volume)
        || volume::NFS.is_set(volume)
        || volume::CSI.is_set(volume)
}

/// Sets up and releases the external volumes of this node's pods.
pub(crate) struct ExternalVolumes {
    node_name: String,
    client: Client,
    kubelet_dir: KubeletDir,
    pub(crate) local_path: LocalPathRoot,
    uses: UseMarks,
    pub(crate) records: Arc<VolumeRecords>,
    pub(super) kubelet_paths: KubeletPaths,
    csi: CsiVolumes,
    disks: LocalDisks,
    /// One lock for each built-in volume, by its UID. It is held while the volume is set up, and while a move or an
    /// import makes sure that no pod has it.
    turns: Arc<KeyedLocks>,
    holds: HeldVolumes,
    /// Whether pods get SELinux labels.
    labels_pods: bool,
    /// Of two pods that set up an exclusive volume at once, only one may finish.
    ready_lock: Mutex<()>,
}

impl ExternalVolumes {
    /// The folder of a pod's volume, once it is set up. A raw device has none.
    pub(crate) fn mounted_folder(&self, uid: &str, name: &str) -> Option<std::path::PathBuf> {
        self.records.get_ready(uid, name).ok()?.filter(|record| !record.is_block).map(|record| record.path)
    }

    pub(super) fn new(
        config: &AgentConfig,
        data_dir: &DataDir,
        client: Client,
        tokens: Arc<TokenCache>,
        pods: Arc<Cache>,
    ) -> Self {
        let node_name = config.name.as_str();
        let records = Arc::new(VolumeRecords::new(data_dir.volume_records()));
        let kubelet_dir = data_dir.kubelet_dir();
        let csi = CsiVolumes::new(node_name, client.clone(), kubelet_dir.clone(), records.clone(), tokens);
        let local_path = LocalPathRoot::new(data_dir);
        let turns = Arc::<KeyedLocks>::default();
        let disks = LocalDisks {
            client: client.clone(),
            kubelet_dir: kubelet_dir.clone(),
            records: records.clone(),
            eviction: config.eviction.clone(),
            turns: turns.clone(),
            settled: SettledSizes::default(),
            devices: ReplicatedDevices::load(&data_dir.local_path_root()),
        };
        Self {
            node_name: node_name.to_owned(),
            client,
            kubelet_dir,
            local_path,
            uses: UseMarks::new(data_dir),
            kubelet_paths: KubeletPaths::new(data_dir.clone(), pods, records.clone()),
            records,
            csi,
            disks,
            turns,
            holds: HeldVolumes::default(),
            labels_pods: config.labels_pods(),
            ready_lock: Mutex::default(),
        }
    }

    /// The CSI drivers that are registered on this node.
    pub(crate) fn csi_drivers(&self) -> Arc<CsiDrivers> {
        self.csi.drivers.clone()
    }

    pub(crate) fn replicated_devices(&self) -> &ReplicatedDevices {
        &self.disks.devices
    }

    /// Unmounts a local disk, whichever pods have it, also from their folders.
    pub(crate) async fn unmount_disk(&self, volume: &str) -> std::io::Result<()> {
        for uid in self.records.pods().map_err(std::io::Error::other)? {
            let shown = self.kubelet_dir.pod_volume(&uid, LOCAL_VOLUME, volume);
            if shown.exists() {
                mount_program::unmount(&shown).await?;
            }
        }
        mount_program::unmount(&self.kubelet_dir.local_disk(volume)).await
    }

    /// Makes a volume available at the path of its record. May be repeated after a failure or a cancellation.
    pub(super) async fn set_up(&self, bound: &BoundPod, name: &str) -> Result<(), VolumeError> {
        let uid = bound.object.uid();
        if self
            .records
            .get_ready(uid, name)?
            .is_some_and(|record| record.is_in_place() && !self.has_lost_disk(&record))
        {
            return Ok(());
        }
        let mut request = VolumeRequest::resolve(&self.client, &bound.object, name).await?;
        let _volume_turn = self.take_turn_if_built_in(&mut request.volume).await?;
        if self.labels_pods {
            let policy = SelinuxPolicy::load().map_err(VolumeError::SelinuxPolicy)?;
            request.label = VolumeLabel::for_request(&request, &policy);
        }
        request.check_node(&self.client, &self.node_name).await?;
        self.check_sole_user(&request)?;
        self.release_if_replaced(&request).await?;
        let (record, gets_group) = match request.csi_driver() {
            Some(_) => self.csi.set_up(&request).await?,
            None => self.set_up_on_host(&request).await?,
        };
        if gets_group && !record.read_only && !record.is_block {
            ownership::assign_volume(&record.path, &bound.object).await?;
        }
        let _turn = self.ready_lock.lock().unwrap_or_else(PoisonError::into_inner);
        self.check_sole_user(&request)?;
        self.records.mark_ready(uid, name)
    }

    /// A disk can also be unmounted between two runs of a container.
    fn has_lost_disk(&self, record: &VolumeRecord) -> bool {
        matches!(record.backend, VolumeBackend::HostPath)
            && self.uses.has_lost_disk(&record.path, &record.volume_uid)
    }

    /// The scheduler does not see pods that name their node, or that were deleted by force and still run.
    fn check_sole_user(&self, request: &VolumeRequest) -> Result<(), VolumeError> {
        let is_exclusive =
            persistent_volume::spec::ACCESS_MODES.get(&request.volume).contains(AccessMode::ReadWriteOncePod);
        if is_exclusive && !self.records.other_users(request.pod.uid(), request.volume.uid())?.is_empty() {
            return Err(VolumeError::UsedByOtherPod);
        }
        Ok(())
    }

    /// A claim whose finalizer was removed by hand can return with another volume.
    async fn release_if_replaced(&self, request: &VolumeRequest) -> Result<(), VolumeError> {
        let uid = request.pod.uid();
        let name = request.name.as_str();
        match self.records.get(uid, name)? {
            Some(record) if record.volume_uid != request.volume.uid() => {
                self.release_volume(uid, name, record).await
            }
            _ => Ok(()),
        }
    }

    /// Unmounts all volumes of a pod whose containers have ended. One failure does not hold up the others.
    pub(super) async fn release(&self, uid: &str) -> Result<(), VolumeError> {
        self.records.clear_ready(uid)?;
        let mut outcome = Ok(());
        for (name, record) in self.records.list_pod(uid)? {
            let released = self.release_volume(uid, &name, record).await;
            let describe = |cause| VolumeError::TearDown { name, source: Box::new(cause) };
            outcome = outcome.and(released.map_err(describe));
        }
        outcome.and_then(|()| self.records.remove_pod(uid))
    }

    async fn release_volume(&self, uid: &str, name: &str, record: VolumeRecord) -> Result<(), VolumeError> {
        self.kubelet_paths.hide_claim(uid, &record)?;
        match &record.backend {
            VolumeBackend::Csi(volume) => return self.csi.release(uid, name, &record.path, volume).await,
            VolumeBackend::LocalDisk { image } => return self.disks.release(uid, name, &record, image).await,
            VolumeBackend::MountProgram { .. } => {
                mount_program::unmount(&record.path).await?;
                self.kubelet_dir.remove_if_empty(&record.path);
            }
            VolumeBackend::HostPath => {}
        }
        self.records.remove(uid, name)
    }
}

#[cfg(test)]
mod tests;
