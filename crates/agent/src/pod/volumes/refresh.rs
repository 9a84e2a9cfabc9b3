//! Keeps the volumes of a running pod up to date. Changes in the API reach the files within seconds, and
//! tokens are renewed before they expire. If a source is missing, the files stay as they are. Also reports a
//! pod whose `emptyDir` exceeds its limit.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};

use super::{VolumeStore, empty_dir_usage, service_account};
use crate::pod::api_status::has_final_phase;
use crate::pod::model::{BoundPod, DesiredPod, WorkerMessage};
use crate::pod::priority::is_critical;
use crate::pod::references::config_sources::SourceFreshness;

/// How often the volumes are refreshed.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

impl VolumeStore {
    /// Runs until the pod's worker ends or the pod has finished.
    pub(crate) async fn keep_updated(
        self: Arc<Self>,
        mut desired: watch::Receiver<DesiredPod>,
        messages: mpsc::Sender<WorkerMessage>,
    ) {
        let mut parsed: Option<BoundPod> = None;
        loop {
            let DesiredPod::Bound(object) = desired.borrow_and_update().clone() else { return };
            let unchanged = parsed.take().filter(|bound| Arc::ptr_eq(&bound.object, &object));
            let Some(bound) = unchanged.or_else(|| BoundPod::parse(&object)) else { return };
            let bound = &*parsed.insert(bound);
            if has_final_phase(&bound.pod) {
                return;
            }
            self.refresh(bound).await;
            // Critical pods are never evicted.
            if !is_critical(&bound.object)
                && let Some(message) = empty_dir_usage::exceeded_limit(&self.data_dir, bound).await
            {
                // One message is enough. The worker may have ended.
                let _ = messages.send(WorkerMessage::Evict { message, is_disruption: false }).await;
                return;
            }
            tokio::select! {
                () = tokio::time::sleep(REFRESH_INTERVAL) => {}
                // Volumes may contain fields of the pod.
                changed = desired.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Refreshes only volumes that a container has mounted. The others are written when a container starts.
    async fn refresh(&self, bound: &BoundPod) {
        let is_written = |name: &str| self.writer.is_written(bound, name);
        for volume in bound.volumes().filter(|volume| is_written(&volume.name)) {
            let outcome = match self.contents.volume_files(bound, volume, SourceFreshness::Recent).await {
                Ok(Some(files)) => self.writer.update(bound, &volume.name, &files),
                Ok(None) => Ok(()),
                Err(error) => Err(error),
            };
            if let Err(error) = outcome {
                tracing::debug!(
                    pod = bound.object.name(),
                    volume = volume.name,
                    error,
                    "failed to refresh volume"
                );
            }
        }
        if is_written(service_account::VOLUME_NAME)
            && let Err(error) = self.service_account.write(bound).await
        {
            tracing::debug!(pod = bound.object.name(), error, "failed to refresh the token volume");
        }
    }
}
