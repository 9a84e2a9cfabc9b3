//! Keeps the volumes of a running pod up to date. Changes in the API reach the files within seconds, and
//! tokens are renewed before they expire. If a source is missing, the files stay as they are. Also reports a
//! pod whose `emptyDir` exceeds its limit.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::sync::{mpsc, watch};
use xebec_apimachinery::object::Object;
use xebec_host::wakeups::next_tick;
use xebec_model::{pod, volume};

use super::bounded_files::ContentsError;
use super::secret_memory::TOKEN_VOLUME;
use super::{VolumeStore, empty_dir_usage};
use crate::pod::model::{BoundPod, DesiredPod, EvictionCause, WorkerMessage};
use crate::pod::priority::is_critical;
use crate::pod::references::config_sources::{SourceError, SourceFreshness};
use crate::pod::references::source_reader::{SourceReader, SourceRef};

/// How often the volumes are refreshed.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

impl VolumeStore {
    /// Runs until the pod's worker ends or the pod has finished.
    pub(crate) async fn keep_updated(
        self: Arc<Self>,
        mut desired: watch::Receiver<DesiredPod>,
        messages: mpsc::Sender<WorkerMessage>,
    ) {
        let mut parsed: Option<(Arc<Object>, BoundPod)> = None;
        let mut last_warning = None;
        // The containers of a pod that an earlier agent has started may have to restart without a master too.
        let mut lacks_start_inputs =
            desired.borrow().object().is_some_and(|pod| pod::status::START_TIME.is_set(pod));
        loop {
            let DesiredPod::Bound(object) = desired.borrow_and_update().clone() else { return };
            let unchanged =
                parsed.take().filter(|(source, _)| Arc::ptr_eq(source, &object)).map(|(_, bound)| bound);
            let Some(bound) = unchanged.or_else(|| BoundPod::parse(&object)) else { return };
            let bound = &parsed.insert((object, bound)).1;
            if pod::is_terminal(&bound.object) {
                return;
            }
            let warning = AssertUnwindSafe(self.refresh(bound)).catch_unwind().await.unwrap_or_else(|_| {
                Some(
                    "The agent failed to update the pod's volumes: report the panic in its log as a bug"
                        .to_owned(),
                )
            });
            if warning != last_warning
                && let Some(message) = warning.clone()
            {
                // The worker may have ended.
                let _ = messages.send(WorkerMessage::VolumesNotUpdated { message }).await;
            }
            last_warning = warning;
            lacks_start_inputs = lacks_start_inputs && !self.read_start_inputs(bound).await;
            // Critical pods are never evicted.
            if !is_critical(&bound.object)
                && let Some(message) = empty_dir_usage::exceeded_limit(&self.data_dir, bound).await
            {
                // One message is enough. The worker may have ended.
                let _ = messages.send(WorkerMessage::Evict { message, cause: EvictionCause::OwnLimit }).await;
                return;
            }
            tokio::select! {
                () = next_tick(REFRESH_INTERVAL) => {}
                // Volumes may contain fields of the pod.
                changed = desired.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Reads what the pod's containers need for a start, so that it is among the last values. Returns whether a
    /// master has answered.
    async fn read_start_inputs(&self, bound: &BoundPod) -> bool {
        let mut sources = SourceReader::new(&self.sources, &bound.object, SourceFreshness::Recent);
        for reference in SourceRef::start_inputs(bound) {
            if matches!(sources.entries(reference).await, Err(SourceError::NoMaster(_))) {
                return false;
            }
        }
        true
    }

    /// Refreshes only volumes that a container has mounted. The others are written when a container starts.
    /// Returns a warning if a volume has outgrown a limit.
    async fn refresh(&self, bound: &BoundPod) -> Option<String> {
        let is_written = |name: &str| self.writer.is_written(bound, name);
        let mut sources = SourceReader::new(&self.sources, &bound.object, SourceFreshness::Recent);
        let mut warning = None;
        for volume in bound.volumes() {
            let name = volume::NAME.get(volume);
            if !is_written(name) {
                continue;
            }
            // Other pods get their turn between two volumes.
            tokio::task::yield_now().await;
            let room = self.writer.room_for(bound, volume);
            let outcome = match self.contents.volume_files(bound, volume, &mut sources, room).await {
                Ok(Some(files)) => self.writer.update(bound, name, &files),
                Ok(None) => Ok(()),
                Err(
                    error @ (ContentsError::TooLarge(_)
                    | ContentsError::Source(SourceError::TooMuchData { .. })),
                ) => {
                    warning.get_or_insert_with(|| format!("Volume {name:?} keeps its old files: {error}"));
                    Ok(())
                }
                Err(error) => Err(error.into()),
            };
            if let Err(error) = outcome {
                tracing::debug!(volume = name, %error, "failed to refresh volume");
            }
        }
        if is_written(TOKEN_VOLUME)
            && let Err(error) = self.service_account.write(bound).await
        {
            tracing::debug!(%error, "failed to refresh the token volume");
        }
        warning
    }
}
