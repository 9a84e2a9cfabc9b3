//! Brings the local disks that are in use to the size of their PersistentVolumes. One without a pod grows when the next
//! pod starts.

use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use xebec_api::object::Object;
use xebec_client::Cache;
use xebec_model::local_disk::is_local_disk;
use xebec_model::storage::capacity_bytes;

use super::loop_device::LoopDevice;
use super::{LocalDisks, disk_image, size_bytes};
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::records::VolumeBackend;
use crate::pod::volumes::external::request::VolumeRequest;
use crate::pod::volumes::external::{ExternalVolumes, expansion};

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The capacity that each disk is known to have, by the UID of its volume.
type KnownSizes = HashMap<String, i128>;

impl ExternalVolumes {
    /// Never returns. `volumes` has the built-in volumes of this node.
    pub(crate) async fn grow_local_disks(self: Arc<Self>, pods: Arc<Cache>, volumes: Arc<Cache>) {
        let mut known = KnownSizes::new();
        let mut records = self.records.subscribe();
        while pods.synced().await && volumes.synced().await {
            let mut changes = volumes.changes();
            records.mark_unchanged();
            let outcome = Box::pin(self.disks.grow_all(&pods, &volumes, &mut known)).await;
            if let Err(error) = outcome {
                tracing::warn!(%error, "failed to expand a local disk; retrying");
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
            tokio::select! {
                _ = changes.recv() => {}
                _ = records.changed() => {}
            }
        }
    }
}

impl LocalDisks {
    async fn grow_all(
        &self,
        pods: &Cache,
        volumes: &Cache,
        known: &mut KnownSizes,
    ) -> Result<(), VolumeError> {
        let disks = volumes.list().into_iter().filter(|volume| is_local_disk(volume));
        let wanted: KnownSizes =
            disks.map(|volume| (volume.uid().to_owned(), capacity_bytes(&volume))).collect();
        known.retain(|uid, bytes| wanted.get(uid) == Some(bytes));
        if known.len() == wanted.len() {
            return Ok(());
        }
        let mut outcome = Ok(());
        for pod in pods.list() {
            for (name, record) in self.records.list_pod(pod.uid())? {
                if let VolumeBackend::LocalDisk { image } = &record.backend
                    && let Some(bytes) = wanted.get(&record.volume_uid)
                    && !known.contains_key(&record.volume_uid)
                {
                    match self.grow_if_open(&pod, &name, &record.volume_uid, image).await {
                        Ok(true) => drop(known.insert(record.volume_uid, *bytes)),
                        Ok(false) => {}
                        Err(error) => outcome = Err(error),
                    }
                }
            }
        }
        outcome
    }

    /// Returns `false` if the pod has not got as far as to open the disk.
    async fn grow_if_open(
        &self,
        pod: &Arc<Object>,
        name: &str,
        volume_uid: &str,
        image: &Path,
    ) -> Result<bool, VolumeError> {
        let _turn = self.turns.acquire(volume_uid).await;
        let Some(record) = self.records.get_ready(pod.uid(), name)? else { return Ok(false) };
        let request = VolumeRequest::resolve(&self.client, pod, name).await?;
        if request.volume.uid() == volume_uid {
            // An agent that was restarted in a mount namespace of its own does not have the mount.
            if let Some(mount_point) = record.disk_mount_point() {
                self.mount(&request.volume, image, mount_point).await?;
            }
            self.expand(&request, image).await?;
        }
        Ok(true)
    }

    /// Grows an open disk, and tells a claim that waits for it. Each step may be repeated.
    pub(super) async fn expand(&self, request: &VolumeRequest, image: &Path) -> Result<(), VolumeError> {
        let outcome = self.grow(request, image).await.map_err(VolumeError::at(image));
        match &request.claim {
            Some(claim) if capacity_bytes(claim) < capacity_bytes(&request.volume) => {
                expansion::report(&self.client, claim, &request.volume, outcome).await
            }
            _ => outcome,
        }
    }

    async fn grow(&self, request: &VolumeRequest, image: &Path) -> io::Result<()> {
        disk_image::reserve(image, size_bytes(&request.volume), &self.eviction).await?;
        let device =
            LoopDevice::find(image).await?.ok_or_else(|| io::Error::other("it has no loop device"))?;
        device.follow_image_size().await?;
        if request.is_block() { Ok(()) } else { disk_image::grow_file_system(&device.path).await }
    }
}
