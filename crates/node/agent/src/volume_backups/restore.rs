//! Builds a new folder for a volume from a backup, while its pods run, and then has it put in place.
//!
//! The copy outlives an attempt that is interrupted, and the next one fetches only the rest.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use xebec_apimachinery::object::Object;
use xebec_file_tree::TreeReceiver;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{JobResult, JobStep, MeasureTask, RestoreTask, WorkerJob};
use xebec_rpc::v1::VolumeBackup;
use xebec_runtime::DiskUsage;
use xebec_volume_backup::WorkerChannel;
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE};

use super::BackupJobs;
use super::leader_link::{LeaderLink, WorkerEvent};
use crate::pod::volumes::local_disk::{self, NewImage};

impl BackupJobs {
    pub(super) async fn restore(
        &self,
        leader: &mut LeaderLink,
        job: WorkerJob,
        task: RestoreTask,
    ) -> Result<()> {
        let name = task.volume.as_str();
        let order_id = task.order_id.as_str();
        let backup = task.backup.as_ref().context("the restore names no backup")?;
        let attempt = self.folders.arrivals.begin(name).await;
        leader.end_on(attempt.outdated.clone());
        let Some(volume) = Box::pin(self.folders.prepare_restore(name, order_id)).await? else {
            return Ok(());
        };
        tracing::info!(volume = name, order_id, "restoring a volume");
        let place = self.folders.prepare_place(&attempt, &backup.id).await?;
        let restore = async {
            let copy = Box::pin(self.build_folder(leader, &job, &volume, backup, &place)).await?;
            leader.take_step(JobStep::CloseVolume).await?;
            leader.while_present(Box::pin(self.folders.wait_for_closed(name, order_id))).await??;
            let permission = leader.take_step(JobStep::ReplaceVolume);
            Box::pin(self.folders.adopt_restored(name, order_id, &copy, permission)).await
        };
        let outcome = restore.await;
        self.folders.leave_place(&attempt, outcome.is_err()).await;
        outcome
    }

    async fn build_folder(
        &self,
        leader: &mut LeaderLink,
        job: &WorkerJob,
        volume: &Object,
        backup: &VolumeBackup,
        place: &Path,
    ) -> Result<PathBuf> {
        let eviction = &self.folders.eviction;
        let disk_bytes = local_disk::size_bytes(volume);
        match FolderContent::from_volume(volume).unwrap_or_default() {
            FolderContent::Files => {
                let room = measure(leader, job, backup).await?;
                Box::pin(self.folders.make_room_for_rest(room.bytes, place)).await?;
                copy_files(leader, job, backup, place, eviction.min_free_bytes(place)?).await
            }
            FolderContent::RawImage => {
                Box::pin(self.folders.make_room_for_rest(disk_bytes, place)).await?;
                let copy = copy_files(leader, job, backup, place, eviction.min_free_bytes(place)?).await?;
                let image = copy.join(IMAGE_FILE);
                let is_file = fs::symlink_metadata(&image).is_ok_and(|it| it.is_file());
                ensure!(is_file, "the backup has no {IMAGE_FILE}");
                local_disk::reserve(&image, disk_bytes, eviction).await?;
                Ok(copy)
            }
            FolderContent::Ext4Image | FolderContent::ReplicatedImage => {
                let room = measure(leader, job, backup).await?;
                Box::pin(self.folders.make_room_for_rest(disk_bytes, place)).await?;
                let image = Box::pin(NewImage::mount(volume, place, room, eviction)).await?;
                let copy = copy_files(leader, job, backup, &image.mount_point, 0).await?;
                Ok(image.finish(copy).await?)
            }
        }
    }
}

/// What the files of a backup take on a disk.
async fn measure(leader: &mut LeaderLink, job: &WorkerJob, backup: &VolumeBackup) -> Result<DiskUsage> {
    let task = Some(Task::Measure(MeasureTask { backup: Some(backup.clone()) }));
    let room = run_worker(leader, WorkerJob { task, ..job.clone() }).await?.room.unwrap_or_default();
    Ok(DiskUsage { bytes: room.data_bytes, inodes: room.inodes })
}

/// Returns the folder with the files.
async fn copy_files(
    leader: &mut LeaderLink,
    job: &WorkerJob,
    backup: &VolumeBackup,
    place: &Path,
    min_free_bytes: u64,
) -> Result<PathBuf> {
    let task = Some(Task::Restore(RestoreTask { backup: Some(backup.clone()), ..RestoreTask::default() }));
    let scratch = place.display().to_string();
    run_worker(leader, WorkerJob { task, scratch, min_free_bytes, ..job.clone() }).await?;
    Ok(TreeReceiver::root_in(place))
}

async fn run_worker(leader: &mut LeaderLink, job: WorkerJob) -> Result<JobResult> {
    match leader.relay(&mut WorkerChannel::spawn(job)?).await? {
        WorkerEvent::Done(result) => Ok(result),
        WorkerEvent::Step(step) => bail!("a restore has no step {step:?}"),
    }
}
