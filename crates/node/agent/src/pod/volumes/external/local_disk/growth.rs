//! Brings the local disks that are in use to the size of their PersistentVolumes. One without a pod grows when the next
//! pod starts.

use std::collections::{HashMap, HashSet};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::storage::{capacity_bytes, uses_volume};
use xebec_volume_records::local_disk::is_local_disk;
use xebec_volume_records::replicated::is_replicated;

use super::loop_device::LoopDevice;
use super::{LocalDisks, disk_image, size_bytes};
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::records::{VolumeBackend, VolumeRecord};
use crate::pod::volumes::external::request::VolumeRequest;
use crate::pod::volumes::external::{ExternalVolumes, expansion};

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The capacity of each disk that needs no growth now, by the UID of its volume.
#[derive(Default)]
pub(crate) struct SettledSizes {
    by_uid: Mutex<HashMap<String, i128>>,
    failures: Notify,
}

impl SettledSizes {
    fn all(&self) -> MutexGuard<'_, HashMap<String, i128>> {
        self.by_uid.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn has(&self, volume: &Object) -> bool {
        self.all().get(volume.uid()) == Some(&capacity_bytes(volume))
    }

    pub(super) fn add(&self, volume: &Object) {
        self.all().insert(volume.uid().to_owned(), capacity_bytes(volume));
    }

    /// Has the loop try again.
    pub(super) fn report_failure(&self, volume: &Object) {
        self.all().remove(volume.uid());
        self.failures.notify_one();
    }
}

impl ExternalVolumes {
    /// Never returns. `volumes` has the built-in volumes of this node.
    pub(crate) async fn grow_local_disks(self: Arc<Self>, pods: Arc<Cache>, volumes: Arc<Cache>) {
        while pods.synced().await && volumes.synced().await {
            let mut changes = volumes.changes();
            if let Err(error) = Box::pin(self.disks.grow_all(&pods, &volumes)).await {
                tracing::warn!(%error, "failed to expand a local disk; retrying");
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
            tokio::select! {
                _ = changes.recv() => {}
                () = self.disks.settled.failures.notified() => {}
            }
        }
    }
}

impl LocalDisks {
    async fn grow_all(&self, pods: &Cache, volumes: &Cache) -> Result<(), VolumeError> {
        let disks = Vec::from_iter(volumes.list().into_iter().filter(|volume| is_local_disk(volume)));
        let uids: HashSet<&str> = disks.iter().map(|disk| disk.uid()).collect();
        self.settled.all().retain(|uid, _| uids.contains(uid.as_str()));
        let mut outcome = Ok(());
        for disk in disks.iter().filter(|disk| !self.settled.has(disk)) {
            outcome = outcome.and(self.grow_if_open(pods, disk).await);
        }
        outcome
    }

    async fn grow_if_open(&self, pods: &Cache, disk: &Object) -> Result<(), VolumeError> {
        let _turn = self.turns.acquire(disk.uid()).await;
        if !self.settled.has(disk)
            && let Some((request, record)) = self.find_user(pods, disk).await?
            && let VolumeBackend::LocalDisk { image } = &record.backend
        {
            // An agent that was restarted in a mount namespace of its own does not have the mount.
            if let Some(mount_point) = record.disk_mount_point() {
                self.mount(&request.volume, image, mount_point).await?;
            }
            self.expand(&request, image).await?;
        }
        self.settled.add(disk);
        Ok(())
    }

    /// The volume of any pod that has the disk open.
    async fn find_user(
        &self,
        pods: &Cache,
        disk: &Object,
    ) -> Result<Option<(VolumeRequest, VolumeRecord)>, VolumeError> {
        for pod in pods.list().iter().filter(|pod| uses_volume(pod, disk)) {
            for (name, record) in self.records.list_pod(pod.uid())? {
                if record.volume_uid == disk.uid() && self.records.get_ready(pod.uid(), &name)?.is_some() {
                    let request = VolumeRequest::resolve(&self.client, pod, &name).await?;
                    return Ok((request.volume.uid() == disk.uid()).then_some((request, record)));
                }
            }
        }
        Ok(None)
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
        if is_replicated(&request.volume) {
            return Box::pin(self.grow_replicated(&request.volume)).await;
        }
        disk_image::reserve(image, size_bytes(&request.volume), &self.eviction).await?;
        let device =
            LoopDevice::find(image).await?.ok_or_else(|| io::Error::other("it has no loop device"))?;
        device.follow_image_size().await?;
        if request.is_block() { Ok(()) } else { disk_image::grow_file_system(&device.path).await }
    }
}
