//! The node's side of the Container Storage Interface. The controller's side belongs to the leader or to sidecars.
//!
//! ```text
//!   set up    record ─► Node lists it in use ─► attached? ─► NodeStage ─► NodePublish
//!   release   NodeUnpublish ─► NodeUnstage, for the last pod ─► no record ─► Node no longer lists it
//! ```
//!
//! Drivers must accept a call twice, so every attempt starts at the beginning. Calls for one volume never overlap.

mod attachment;
pub(super) mod csi_node;
mod driver_client;
pub(super) mod drivers;
mod expansion;
mod publication;
mod volume_context;
mod volume_limits;

use std::fs;
use std::path::Path;
use std::sync::Arc;

use sha2::{Digest, Sha256};
use tokio::sync::watch;
use xebec_client::Client;
use xebec_model::{csi_driver, persistent_volume};
use xebec_shares::KeyedLocks;

use self::driver_client::DriverCapability;
use self::drivers::CsiDrivers;
use self::publication::{CsiPublication, check_lifecycle};
use super::records::{CsiVolume, VolumeBackend, VolumeRecord, VolumeRecords};
use super::request::VolumeRequest;
use crate::host_mounts;
use crate::plugins::kubelet_dir::KubeletDir;
use crate::plugins::proto::csi::{NodePublishVolumeRequest, NodeStageVolumeRequest};
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::token::TokenCache;

/// Has drivers mount and unmount the volumes of this node's pods.
pub(super) struct CsiVolumes {
    node_name: String,
    client: Client,
    kubelet_dir: KubeletDir,
    records: Arc<VolumeRecords>,
    tokens: Arc<TokenCache>,
    /// One lock for each volume, so that one pod never unstages what another is about to publish.
    locks: KeyedLocks,
    pub(super) drivers: Arc<CsiDrivers>,
    /// The Node's `volumesInUse`, as the API has them.
    pub(super) reported_in_use: watch::Sender<Vec<String>>,
}

impl CsiVolumes {
    pub(super) fn new(
        node_name: &str,
        client: Client,
        kubelet_dir: KubeletDir,
        records: Arc<VolumeRecords>,
        tokens: Arc<TokenCache>,
    ) -> Self {
        Self {
            node_name: node_name.to_owned(),
            client,
            kubelet_dir,
            records,
            tokens,
            locks: Default::default(),
            drivers: Default::default(),
            reported_in_use: Default::default(),
        }
    }

    /// Returns the record, and whether the agent must apply the pod's `fsGroup`.
    pub(super) async fn set_up(&self, request: &VolumeRequest) -> Result<(VolumeRecord, bool), VolumeError> {
        let publication = self.plan_publication(request).await?;
        let _turn = self.locks.acquire(&publication.volume.unique_name()).await;
        let record = publication.record();
        self.check_same_label(request.pod.uid(), &record)?;
        self.records.put(request.pod.uid(), &request.name, &record)?;
        self.publish(&publication, true).await?;
        // The volume works at its old size. The claim shows the error, and the next refresh tries again.
        if let Err(error) = self.expand_if_pending(&publication).await {
            tracing::warn!(volume = request.volume.name(), %error, "failed to expand volume");
        }
        Ok((record, publication.needs_group_from_agent()))
    }

    async fn plan_publication<'a>(
        &self,
        request: &'a VolumeRequest,
    ) -> Result<CsiPublication<'a>, VolumeError> {
        let name = request.csi_driver().unwrap_or_default();
        let is_inline = request.claim.is_none();
        let driver = self.drivers.connect(name).await?;
        let settings = self.client.find(csi_driver::KIND, "", name).await?.unwrap_or_default();
        check_lifecycle(name, &settings, is_inline)?;
        let capabilities = driver.capabilities().await?;
        let has = |capability| !is_inline && capabilities.contains(&capability);
        let (handle, folder) = if is_inline {
            (format!("csi-{}", sha256_hex(&[request.pod.uid(), &request.name])), request.name.as_str())
        } else {
            (
                persistent_volume::spec::csi::VOLUME_HANDLE.get(&request.volume).to_owned(),
                request.volume.name(),
            )
        };
        let volume = CsiVolume {
            driver: name.to_owned(),
            staging_path: has(DriverCapability::StageUnstageVolume)
                .then(|| self.kubelet_dir.csi_staging(name, &sha256_hex(&[&handle]))),
            handle,
            is_attached: !is_inline && csi_driver::spec::ATTACH_REQUIRED.find(&settings).unwrap_or(true),
            needs_refresh: has(DriverCapability::ExpandVolume)
                || csi_driver::spec::REQUIRES_REPUBLISH.get(&settings),
        };
        let target = self.kubelet_dir.pod_volume(request.pod.uid(), "csi", folder).join("mount");
        Ok(CsiPublication { request, volume, target, driver, settings, capabilities })
    }

    /// A file system has one SELinux mount option for all its mounts.
    fn check_same_label(&self, uid: &str, record: &VolumeRecord) -> Result<(), VolumeError> {
        if record.label.is_unchanged() {
            return Ok(());
        }
        let users = self.records.other_users(uid, &record.volume_uid)?;
        if users.iter().all(|other| other.label.mount_option() == record.label.mount_option()) {
            return Ok(());
        }
        Err(VolumeError::ConflictingLabel)
    }

    /// Expands the volume of a running pod, and publishes it again if the driver asks for that.
    pub(super) async fn refresh(&self, request: &VolumeRequest) -> Result<(), VolumeError> {
        let publication = self.plan_publication(request).await?;
        let _turn = self.locks.acquire(&publication.volume.unique_name()).await;
        let record = self.records.get_ready(request.pod.uid(), &request.name)?;
        if record.is_none_or(|record| record.volume_uid != request.volume.uid()) {
            return Ok(());
        }
        if csi_driver::spec::REQUIRES_REPUBLISH.get(&publication.settings) {
            self.publish(&publication, false).await?;
        }
        self.expand_if_pending(&publication).await
    }

    async fn publish(&self, publication: &CsiPublication<'_>, is_first: bool) -> Result<(), VolumeError> {
        let CsiPublication { request, volume, driver, target, .. } = publication;
        let publish_context = self.wait_for_attachment(volume, &publication.settings).await?;
        if is_first && let Some(staging_path) = volume.staging_path.as_ref() {
            create_folder(staging_path)?;
            let stage = NodeStageVolumeRequest {
                volume_id: volume.handle.clone(),
                publish_context: publish_context.clone(),
                staging_target_path: self.staging_path(volume),
                volume_capability: Some(publication.capability()),
                secrets: self.secrets(request, persistent_volume::spec::csi::NODE_STAGE_SECRET_REF).await?,
                volume_context: publication.attributes(),
            };
            driver.stage(stage).await?;
        }
        // The driver creates the target itself.
        target.parent().map_or(Ok(()), create_folder)?;
        let (volume_context, secrets) = self.publish_inputs(publication).await?;
        let publish = NodePublishVolumeRequest {
            volume_id: volume.handle.clone(),
            publish_context,
            staging_target_path: self.staging_path(volume),
            target_path: self.kubelet_dir.to_plugin(target),
            volume_capability: Some(publication.capability()),
            readonly: request.read_only,
            secrets,
            volume_context,
        };
        driver.publish(publish).await?;
        if !publication.record().is_in_place() {
            return Err(VolumeError::InvisibleMount(volume.driver.clone()));
        }
        Ok(())
    }

    /// Unpublishes a pod's volume and removes its record. Needs no master.
    pub(super) async fn release(
        &self,
        uid: &str,
        name: &str,
        target: &Path,
        volume: &CsiVolume,
    ) -> Result<(), VolumeError> {
        let _turn = self.locks.acquire(&volume.unique_name()).await;
        // The pod's worker and the cleanup may both have read the record.
        if self.records.get(uid, name)?.is_none() {
            return Ok(());
        }
        let driver = self.drivers.connect(&volume.driver).await?;
        driver.unpublish(&volume.handle, self.kubelet_dir.to_plugin(target)).await?;
        self.remove_mount_point(target)?;
        let is_user = |record: &&VolumeRecord| matches!(&record.backend, VolumeBackend::Csi(other) if other.unique_name() == volume.unique_name());
        if let Some(staging_path) = &volume.staging_path
            && self.records.list()?.iter().filter(is_user).count() == 1
        {
            driver.unstage(&volume.handle, self.staging_path(volume)).await?;
            self.remove_mount_point(staging_path)?;
        }
        self.records.remove(uid, name)
    }

    /// A volume that is still mounted must stay in use, or it would be detached.
    fn remove_mount_point(&self, path: &Path) -> Result<(), VolumeError> {
        if host_mounts::is_mount_point(path)? {
            return Err(VolumeError::LeftMounted(path.to_owned()));
        }
        self.kubelet_dir.remove_if_empty(path);
        Ok(())
    }

    /// The staging path for a call; empty if the driver does not stage.
    fn staging_path(&self, volume: &CsiVolume) -> String {
        volume.staging_path.as_deref().map(|path| self.kubelet_dir.to_plugin(path)).unwrap_or_default()
    }
}

fn create_folder(path: &Path) -> Result<(), VolumeError> {
    fs::create_dir_all(path).map_err(VolumeError::at(path))
}

/// The hash of the joined parts, from which Kubernetes derives the handles of inline volumes and the staging paths.
fn sha256_hex(parts: &[&str]) -> String {
    hex::encode(Sha256::digest(parts.concat()))
}
