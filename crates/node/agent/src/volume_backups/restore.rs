//! Builds a new folder for a volume from a backup, while its pods run, and then has it put in place.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use xebec_apimachinery::object::Object;
use xebec_file_tree::TreeReceiver;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{JobStep, RestoreTask, WorkerJob};
use xebec_volume_backup::WorkerChannel;
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE, is_local_disk};

use super::BackupJobs;
use super::leader_link::{LeaderLink, WorkerEvent};
use crate::pod::volumes::local_disk::{self, NewImage};

/// A disk with less room than this after a failed copy is taken for its cause.
const FULL_MARGIN_BYTES: u64 = 4 << 20;

/// The failure of a copy that has filled the node's disk.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
struct DiskFilled(anyhow::Error);

impl BackupJobs {
    pub(super) async fn restore(
        &self,
        leader: &mut LeaderLink,
        mut job: WorkerJob,
        task: RestoreTask,
    ) -> Result<()> {
        let name = task.volume.clone();
        let order_id = task.order_id.clone();
        let Some(volume) = Box::pin(self.folders.prepare_restore(&name, &order_id)).await? else {
            return Ok(());
        };
        tracing::info!(volume = name, order_id, "restoring a volume");
        let size_bytes = task.backup.as_ref().map_or(0, |backup| backup.size_bytes);
        job.task = Some(Task::Restore(task));
        if is_local_disk(&volume) {
            Box::pin(self.folders.make_room_for(local_disk::size_bytes(&volume))).await?;
            return Box::pin(self.attempt_restore(leader, job, &volume, &order_id)).await;
        }
        // The size counts holes too. So kept folders go only once the files have not fitted beside them.
        let outcome = Box::pin(self.attempt_restore(leader, job.clone(), &volume, &order_id)).await;
        if !outcome.as_ref().is_err_and(|error| error.is::<DiskFilled>()) {
            return outcome;
        }
        leader.forget_worker().await?;
        Box::pin(self.folders.make_room_for(size_bytes)).await?;
        if self.folders.eviction.check_disk_room(self.folders.root(), size_bytes).is_err() {
            return outcome;
        }
        Box::pin(self.attempt_restore(leader, job, &volume, &order_id)).await
    }

    async fn attempt_restore(
        &self,
        leader: &mut LeaderLink,
        job: WorkerJob,
        volume: &Object,
        order_id: &str,
    ) -> Result<()> {
        let name = volume.name();
        let run = |scratch: PathBuf| async move {
            let copy = Box::pin(self.build_folder(leader, job, volume, &scratch)).await.map_err(|error| {
                let has_room = self.folders.eviction.check_disk_room(&scratch, FULL_MARGIN_BYTES).is_ok();
                if has_room { error } else { DiskFilled(error).into() }
            })?;
            leader.take_step(JobStep::CloseVolume).await?;
            leader.while_present(Box::pin(self.folders.wait_for_closed(name, order_id))).await??;
            let permission = leader.take_step(JobStep::ReplaceVolume);
            Box::pin(self.folders.adopt_restored(name, order_id, &copy, permission)).await
        };
        self.folders.with_scratch(run).await
    }

    async fn build_folder(
        &self,
        leader: &mut LeaderLink,
        mut job: WorkerJob,
        volume: &Object,
        scratch: &Path,
    ) -> Result<PathBuf> {
        let eviction = &self.folders.eviction;
        let content = FolderContent::from_volume(volume).unwrap_or_default();
        if matches!(content, FolderContent::Files | FolderContent::RawImage) {
            job.min_free_bytes = eviction.min_free_bytes(scratch)?;
            let copy = copy_files(leader, job, scratch).await?;
            if content == FolderContent::RawImage {
                let image = copy.join(IMAGE_FILE);
                ensure!(
                    fs::symlink_metadata(&image).is_ok_and(|it| it.is_file()),
                    "the backup has no {IMAGE_FILE}"
                );
                local_disk::reserve(&image, local_disk::size_bytes(volume), eviction).await?;
            }
            return Ok(copy);
        }
        let image = Box::pin(NewImage::mount(volume, scratch, eviction)).await?;
        let copy = copy_files(leader, job, &image.mount_point).await?;
        Ok(image.finish(copy).await?)
    }
}

/// Returns the folder with the files.
async fn copy_files(leader: &mut LeaderLink, mut job: WorkerJob, scratch: &Path) -> Result<PathBuf> {
    job.scratch = scratch.display().to_string();
    match leader.relay(&mut WorkerChannel::spawn(job)?).await? {
        WorkerEvent::Done(_) => Ok(TreeReceiver::root_in(scratch)),
        WorkerEvent::Step(step) => bail!("a restore has no step {step:?}"),
    }
}
