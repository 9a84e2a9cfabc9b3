//! Stops all writes to some volumes for a moment, so that a backup or an export is that of one instant.

use std::time::Duration;

use tokio::fs::File;
use tokio::sync::OwnedMutexGuard;
use xebec_runtime::{PodPause, Runtime};

use crate::pod::volumes::holds::VolumeHold;
use crate::pod::volumes::{ExternalVolumes, VolumeError};

/// Dropping it ends the pause.
pub(crate) struct WriterPause {
    /// `None` if no pod may write.
    pods: Option<PodPause>,
    /// No pod gets the volumes during the pause.
    _turns: Vec<OwnedMutexGuard<()>>,
}

impl WriterPause {
    pub(crate) async fn begin(
        volumes: &ExternalVolumes,
        runtime: &dyn Runtime,
        holds: &[VolumeHold],
        limit: Duration,
    ) -> anyhow::Result<Self> {
        let turns = volumes.take_turns(holds).await;
        let writers = find_running_writers(volumes, runtime, holds)?;
        let pods = if writers.is_empty() { None } else { Some(runtime.pause_pods(writers, limit).await?) };
        for device in holds.iter().filter_map(|hold| hold.raw_device.as_ref()) {
            File::open(device).await?.sync_all().await?;
        }
        Ok(Self { pods, _turns: turns })
    }

    /// Lets the pods go on without the process that guards the pause. [`Self::end`] then fails.
    pub(crate) fn thaw(&self) {
        self.pods.iter().for_each(PodPause::thaw);
    }

    /// Fails unless the pods have been stopped for the whole time.
    pub(crate) async fn end(self) -> std::io::Result<()> {
        match self.pods {
            Some(pods) => pods.end().await,
            None => Ok(()),
        }
    }
}

/// The UIDs of the pods that run, and may write to any of the volumes.
pub(super) fn find_running_writers(
    volumes: &ExternalVolumes,
    runtime: &dyn Runtime,
    holds: &[VolumeHold],
) -> Result<Vec<String>, VolumeError> {
    let mut writers = volumes.find_writers(holds)?;
    writers.retain(|uid| runtime.sandbox(uid).is_some_and(|sandbox| !sandbox.stopped));
    Ok(writers)
}
