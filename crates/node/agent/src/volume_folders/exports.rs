//! Exports the files that a volume has at one instant, as a tar archive.
//!
//! A client may read for hours, and pods cannot wait for it. So the files of running pods are first copied on this node,
//! the last changes during a pause. Other volumes are read in place, and their export fails if they change.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tokio_util::sync::CancellationToken;
use xebec_file_tree::{OnChange, TreeCopy, write_archive};
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_runtime::{Runtime, disk_usage};
use xebec_volume_records::pause_limit::{BACKUP_PAUSE_SECONDS, pause_limit};

use super::writer_pause::{WriterPause, find_running_writers};
use super::{VolumeFolders, blocking};
use crate::pod::volumes::VolumeError;
use crate::pod::volumes::holds::{HoldAccess, VolumeHold};

const PART_BYTES: usize = 256 << 10;
/// After a pass of this length, that in the pause is short too.
const SHORT_PASS: Duration = Duration::from_millis(500);
/// Before the pause. The pods may write faster than the passes copy.
const MAX_PASSES: usize = 3;

impl VolumeFolders {
    /// Must run to its end, which comes soon after a cancellation.
    pub(crate) async fn export(
        &self,
        volume: &str,
        runtime: &dyn Runtime,
        output: impl Write + Send + 'static,
        cancel: &CancellationToken,
    ) -> Result<(), VolumeError> {
        let holds = [Box::pin(self.pod_volumes.hold(volume, HoldAccess::Shared)).await?.with_files()?];
        let [hold] = &holds;
        tracing::info!(volume, "exporting a volume");
        let write = |files: PathBuf, on_change| {
            blocking(move || write_archive(&files, on_change, BufWriter::with_capacity(PART_BYTES, output)))
        };
        if find_running_writers(&self.pod_volumes, runtime, &holds)?.is_empty() {
            return Ok(write(hold.files.clone(), OnChange::Fail).await?);
        }
        let namespace = claim_ref::NAMESPACE.get(&hold.volume);
        let claim = self.client.get(CLAIMS, namespace, claim_ref::NAME.get(&hold.volume)).await?;
        let limit = pause_limit(&claim).map_err(io::Error::other)?;
        if limit.is_zero() {
            return Ok(write(hold.files.clone(), OnChange::Continue).await?);
        }
        let export_copy = async |scratch: PathBuf| {
            let copy = Box::pin(self.copy_instant(&holds, runtime, limit, &scratch, cancel)).await;
            let copy = copy.map_err(|error| {
                io::Error::other(format!(
                    "cannot copy the files of its running pods at one instant: {error:#}; stop the pods, or export the \
                     files as they change by annotating the claim with {BACKUP_PAUSE_SECONDS}=0"
                ))
            })?;
            Ok(write(copy, OnChange::Continue).await?)
        };
        self.with_scratch(export_copy).await
    }

    /// Returns the root of the copy. No kept folder makes way for it.
    async fn copy_instant(
        &self,
        holds: &[VolumeHold; 1],
        runtime: &dyn Runtime,
        limit: Duration,
        scratch: &Path,
        cancel: &CancellationToken,
    ) -> anyhow::Result<PathBuf> {
        let files = holds[0].files.clone();
        let scratch = scratch.to_owned();
        let eviction = self.eviction.clone();
        let root = self.root().to_owned();
        let cancel = cancel.clone();
        let check_room = move |bytes| match cancel.is_cancelled() {
            true => Err(io::ErrorKind::BrokenPipe.into()),
            false => eviction.check_disk_room(&root, bytes),
        };
        let prepare = {
            let check_room = check_room.clone();
            move || copy_while_pods_run(&files, &scratch, &check_room)
        };
        let mut copy = blocking(prepare).await?;
        let pause = WriterPause::begin(&self.pod_volumes, runtime, holds, limit).await?;
        let deadline = Instant::now() + limit;
        let check = move || {
            if Instant::now() >= deadline {
                return Err(io::Error::other(format!("the pause has reached its limit of {limit:?}")));
            }
            check_room(0)
        };
        let copy = blocking(move || copy.update(&check).map(|()| copy)).await?;
        pause.end().await?;
        Ok(blocking(move || copy.finish()).await?)
    }
}

fn copy_while_pods_run(
    files: &Path,
    scratch: &Path,
    check_room: &dyn Fn(u64) -> io::Result<()>,
) -> io::Result<TreeCopy> {
    let total_bytes = disk_usage(files).bytes;
    check_room(total_bytes)?;
    let mut copy = TreeCopy::new(files, total_bytes, scratch)?;
    for _ in 0..MAX_PASSES {
        copy.sync()?;
        let started_at = Instant::now();
        copy.update(&|| check_room(0))?;
        if started_at.elapsed() <= SHORT_PASS {
            break;
        }
    }
    Ok(copy)
}
