//! Deletes this node's local-path volumes that are released and have the policy `Delete`: first the folder,
//! then the PersistentVolume. This is the only place where the agent removes the data of a claim.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use xebec_api::object::Object;
use xebec_client::{Cache, CacheSelection, DeleteParams, ListParams, Reason};
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_model::storage::{LOCAL_PATH_NODE, local_path_node_label};

use super::ExternalVolumes;
use super::local_path::is_to_be_deleted;
use super::records::{VolumeBackend, VolumeRecord};
use crate::pod::volumes::error::VolumeError;

/// The pause before the next attempt at a volume that is still there.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

impl ExternalVolumes {
    /// Never returns.
    pub(crate) async fn reclaim_local_paths(self: Arc<Self>) {
        if let Err(error) = self.local_path.marks_complete_since() {
            tracing::warn!(%error, "failed to date the marks of local-path volumes");
        }
        let selector = format!("{LOCAL_PATH_NODE}={}", local_path_node_label(&self.node_name));
        let selection = CacheSelection { label_selector: selector.clone(), ..CacheSelection::all(VOLUMES) };
        let extract = |volume: Object| is_to_be_deleted(&volume).then_some(volume);
        let (cache, mut changes) = Cache::start_with(self.client.clone(), selection, extract);
        let is_due =
            |volume: &Option<Object>| volume.iter().any(|volume| self.local_path.folder(volume).is_some());
        loop {
            if cache.list().iter().any(|volume| is_due(volume))
                && let Err(error) = self.reclaim_released(&selector).await
            {
                tracing::warn!(error, "failed to delete a released volume; retrying");
            }
            // A change, missed changes and the end of the pause all lead to another look.
            let _ = timeout(RETRY_INTERVAL, changes.recv()).await;
            changes = changes.resubscribe();
        }
    }

    /// Reads the volumes anew, since the cache may have missed that a user has changed a policy to `Retain`.
    async fn reclaim_released(&self, selector: &str) -> Result<(), String> {
        let params = ListParams { label_selector: selector.to_owned(), ..ListParams::default() };
        let volumes = self.client.list(VOLUMES, "", &params).await.map_err(|error| error.message)?;
        let mut outcome = Ok(());
        for volume in volumes.items.into_iter().filter(is_to_be_deleted) {
            let name = volume.name().to_owned();
            outcome = outcome.and(self.reclaim(volume).await.map_err(|cause| format!("{name}: {cause}")));
        }
        outcome
    }

    async fn reclaim(&self, volume: Object) -> Result<(), VolumeError> {
        let Some(folder) = self.local_path.folder(&volume) else { return Ok(()) };
        // A pod that was deleted by force may outlive its claim.
        if self.records.list()?.iter().any(|record| uses_folder(record, &folder)) {
            return Ok(());
        }
        let name = volume.name().to_owned();
        let uid = volume.uid().to_owned();
        let root = self.local_path.clone();
        let is_terminating = volume.is_terminating();
        let removed = tokio::task::spawn_blocking(move || root.remove(&volume)).await;
        removed.map_err(io::Error::other)??;
        if is_terminating {
            // It only waits for its finalizer, and a node may not delete a volume that is gone.
            return Ok(());
        }
        match self.client.delete(VOLUMES, "", &name, &DeleteParams { uid, ..DeleteParams::default() }).await {
            Err(error) if error.reason != Reason::NotFound => return Err(error.into()),
            _ => tracing::info!(volume = name, "deleted a released volume and its folder"),
        }
        Ok(())
    }
}

fn uses_folder(record: &VolumeRecord, folder: &Path) -> bool {
    match &record.backend {
        VolumeBackend::MountProgram { source } => Path::new(source).starts_with(folder),
        VolumeBackend::HostPath | VolumeBackend::Csi(_) => record.path.starts_with(folder),
    }
}
