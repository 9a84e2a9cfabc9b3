//! Backs up volumes as they are at one instant.
//!
//! ```text
//!   upload ─► pre hooks ─► scans ─► pause: last scan ─► post hooks ─► upload what has changed
//!                            ╰── nothing has changed ──╯
//! ```
//!
//! If no instant can be had, the volumes are uploaded once more as they change, and their backups say why.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow};
use rustic_core::repofile::SnapshotFile;
use xebec_node_rpc::v1::{BackupSource, BackupTask, JobResult, JobStep};
use xebec_rpc::v1::VolumeBackup;

use super::instant::VolumeInstant;
use super::parent_link::ParentLink;
use super::repository::{PlainError as _, RepositoryAccess};
use super::tree_pass::{self, SavedVersions};
use super::upload::upload;
use super::{LOWEST_PRIORITY, ScratchFolder, record, set_priority};

/// After a longer upload, another one follows if much has changed, so that little is left to copy to the node's disk.
const SHORT_UPLOAD: Duration = Duration::from_secs(60);
const SMALL_CHANGE_BYTES: u64 = 256 << 20;
const MAX_UPLOADS: usize = 3;
/// After a longer scan, another one follows, so that little is left for the pause.
const SHORT_SCAN: Duration = Duration::from_millis(200);
const MAX_SCANS: usize = 3;

struct VolumeUpload {
    source: BackupSource,
    backup: VolumeBackup,
    /// The newest of this job, and what it has.
    snapshot: Option<SnapshotFile>,
    versions: SavedVersions,
}

struct BackupJob<'a> {
    parent: &'a Arc<ParentLink>,
    repository: &'a RepositoryAccess,
    scratch: &'a ScratchFolder,
    volumes: Vec<VolumeUpload>,
    pause: Duration,
}

pub(super) fn run(
    parent: &Arc<ParentLink>,
    repository: &RepositoryAccess,
    scratch: &ScratchFolder,
    task: BackupTask,
) -> Result<JobResult> {
    let volumes = task.sources.into_iter().map(VolumeUpload::new).collect();
    let mut job = BackupJob { parent, repository, scratch, volumes, pause: Duration::ZERO };
    let may_pause = task.pause_limit_millis > 0;
    if may_pause {
        job.upload_until_short()?;
    }
    let pre_hooks = parent.take_step(JobStep::RunPreHooks);
    let instants = if may_pause { job.capture_instant() } else { Err(anyhow!("its pods were not paused")) };
    if instants.is_err() {
        job.remove_copies()?;
        job.upload_as_they_change()?;
    }
    let post_hooks = parent.take_step(JobStep::RunPostHooks);
    for (volume, instant) in job.volumes.iter_mut().zip(instants.iter().flatten()) {
        volume.upload_instant(parent, repository, instant)?;
    }
    let describe =
        |error: Option<&anyhow::Error>| error.map(|error| format!("{error:#}")).unwrap_or_default();
    let inconsistency = describe(pre_hooks.as_ref().err().or(instants.as_ref().err()));
    // Without a pause every backup is inconsistent, so that mark does not report a hook.
    let warning = describe(pre_hooks.and(post_hooks).err().as_ref());
    let pause_millis = job.pause.as_micros().div_ceil(1000).try_into()?;
    let complete = |volume: VolumeUpload| VolumeBackup {
        inconsistency: inconsistency.clone(),
        pause_millis,
        ..volume.backup
    };
    let backups = job.volumes.into_iter().map(complete).collect();
    Ok(JobResult { backups, warning, ..JobResult::default() })
}

impl<'a> BackupJob<'a> {
    fn upload_until_short(&mut self) -> Result<()> {
        for count in 1.. {
            let started_at = Instant::now();
            self.upload_as_they_change()?;
            if count == MAX_UPLOADS || started_at.elapsed() <= SHORT_UPLOAD || !self.has_changed_much()? {
                break;
            }
        }
        Ok(())
    }

    fn has_changed_much(&self) -> Result<bool> {
        for volume in &self.volumes {
            if volume.versions.lags_by(Path::new(&volume.source.folder), SMALL_CHANGE_BYTES)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn upload_as_they_change(&mut self) -> Result<()> {
        self.volumes
            .iter_mut()
            .try_for_each(|volume| volume.upload_as_it_changes(self.parent, self.repository))
    }

    fn capture_instant(&mut self) -> Result<Vec<VolumeInstant<'a>>> {
        let mut instants = Vec::new();
        for (index, volume) in self.volumes.iter_mut().enumerate() {
            let versions = std::mem::take(&mut volume.versions);
            let copies = self.scratch.path.join(index.to_string());
            let name = OsStr::new(&volume.backup.claim);
            instants.push(VolumeInstant::new(
                Path::new(&volume.source.folder),
                name,
                versions,
                self.scratch,
                copies,
            )?);
        }
        // The writes to a raw device reach its image only in the pause.
        let has_raw_device = self.volumes.iter().any(|volume| volume.backup.is_block);
        for round in 0..MAX_SCANS {
            if round > 0 {
                instants.iter_mut().try_for_each(VolumeInstant::sync)?;
            }
            let started_at = Instant::now();
            if !scan_all(&mut instants)? && !has_raw_device {
                return Ok(instants);
            }
            if started_at.elapsed() <= SHORT_SCAN {
                break;
            }
        }
        // The pods wait for this thread now.
        set_priority(0);
        let paused_at = Instant::now();
        let scanned = self.parent.take_step(JobStep::PausePods).and_then(|()| scan_all(&mut instants));
        let resumed = self.parent.take_step(JobStep::ResumePods);
        self.pause = paused_at.elapsed();
        set_priority(LOWEST_PRIORITY);
        scanned.and(resumed).map(|()| instants)
    }

    /// They may have filled the disk.
    fn remove_copies(&self) -> Result<()> {
        for folder in fs::read_dir(&self.scratch.path)? {
            fs::remove_dir_all(folder?.path())?;
        }
        Ok(())
    }
}

/// Returns whether any volume may have changed.
fn scan_all(instants: &mut [VolumeInstant<'_>]) -> Result<bool> {
    instants.iter_mut().try_fold(false, |has_changed, instant| Ok(instant.scan()? || has_changed))
}

impl VolumeUpload {
    fn new(mut source: BackupSource) -> Self {
        let backup = source.backup.take().unwrap_or_default();
        Self { source, backup, snapshot: None, versions: SavedVersions::default() }
    }

    fn upload_as_it_changes(
        &mut self,
        parent: &Arc<ParentLink>,
        repository: &RepositoryAccess,
    ) -> Result<()> {
        let secret = repository.secret();
        let repository = repository.open_for_upload()?;
        let root = record::root_path(&self.backup);
        let snapshot = upload(&repository, parent, &root, &self.earlier_id(), |sink| {
            self.versions = tree_pass::add_volume(
                Path::new(&self.source.folder),
                OsStr::new(&self.backup.claim),
                secret,
                sink,
            )?;
            Ok(())
        })?;
        self.keep(snapshot);
        Ok(())
    }

    fn upload_instant(
        &mut self,
        parent: &Arc<ParentLink>,
        repository: &RepositoryAccess,
        instant: &VolumeInstant<'_>,
    ) -> Result<()> {
        if !instant.differs_from_snapshot() {
            return Ok(());
        }
        let repository = repository.open_for_upload()?;
        let root = record::root_path(&self.backup);
        let earlier = self.snapshot.as_ref().context("an instant follows an upload")?;
        let saved_root = repository.node_from_path(earlier.tree, &root).plain()?;
        let snapshot = upload(&repository, parent, &root, &self.earlier_id(), |sink| {
            instant.add_entries(&repository, saved_root, sink)
        });
        self.keep(snapshot?);
        Ok(())
    }

    fn earlier_id(&self) -> String {
        self.snapshot.as_ref().map_or_else(|| self.source.parent_id.clone(), |it| it.id.to_hex().to_string())
    }

    fn keep(&mut self, snapshot: SnapshotFile) {
        let summary = snapshot.summary.clone().unwrap_or_default();
        self.backup.added_bytes += summary.data_added_packed;
        self.backup.size_bytes = summary.total_bytes_processed;
        self.backup.tree_id = snapshot.tree.to_hex().to_string();
        self.snapshot = Some(snapshot);
    }
}
