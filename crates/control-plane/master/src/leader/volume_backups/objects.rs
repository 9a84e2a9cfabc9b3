//! Saves the objects beside the repository, in the file that `xctl cluster backup` writes.

use anyhow::{Context as _, Result, anyhow};
use futures::StreamExt as _;
use jiff::Timestamp;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use xebec_apimachinery::excerpt::shorten;
use xebec_backup_rules::listing::BackupCondition;
use xebec_backup_rules::retention::{BackupRetention, DatedBackup};
use xebec_cluster_backup::file_names::{file_name, list_times};
use xebec_cluster_backup::{BackupLocation, UnfinishedBackup};
use xebec_volume_backup::StorageAccess;

use super::JobContext;
use crate::backups::target::BackupTarget;
use crate::leader::volume_tasks::MAX_ERROR_BYTES;
use crate::services::cluster::backup::{BackupStream, open_stream};

impl JobContext {
    /// Returns whether they are saved, and says so in the record.
    pub(super) async fn save_objects(self, retention: BackupRetention, served_requests: u64) -> bool {
        let time = self.master.now();
        let outcome = Box::pin(self.save_and_expire(time, retention)).await;
        let error = outcome.as_ref().err().map(|error| shorten(format!("{error:#}"), MAX_ERROR_BYTES));
        match &error {
            Some(error) => tracing::warn!(error, "failed to back up the objects"),
            None => tracing::info!(name = file_name(time), "backed up the objects"),
        }
        let recorded = self.edit_record(|record| {
            record.objects_error = error.clone().unwrap_or_default();
            record.served_objects_requests = served_requests;
            if error.is_none() {
                record.objects_saved_at = Some(time);
            }
        });
        recorded.await.and(outcome).is_ok()
    }

    async fn save_and_expire(&self, time: Timestamp, retention: BackupRetention) -> Result<()> {
        let target = BackupTarget::load(&self.master)?;
        target.storage(StorageAccess::Read).check_exists().await?;
        let fence = target.leader_fence(&self.master, self.writer.term.number);
        fence().await?;
        let parts = open_stream(&self.master).await?;
        let file = target.folder.join(&file_name(time));
        let passphrase = target.keys.passphrase.clone();
        let runtime = Handle::current();
        // Deriving the key is slow by design, and a folder may be on a slow disk.
        spawn_blocking(move || {
            runtime.block_on(save(parts, &passphrase, &file)).with_context(|| file.to_string())
        })
        .await??;

        let times = list_times(&target.folder).await?;
        let dated =
            |&time| DatedBackup { series: (), time, condition: BackupCondition::Sound, is_live: true };
        for index in retention.find_expired(&Vec::from_iter(times.iter().map(dated)), time) {
            let file = target.folder.join(&file_name(times[index]));
            fence().await?;
            file.remove().await.with_context(|| format!("cannot remove {file}"))?;
        }
        Ok(())
    }
}

async fn save(parts: BackupStream, passphrase: &str, location: &BackupLocation) -> Result<()> {
    let parts = parts.map(|response| {
        response.map_err(|status| anyhow!("{}", status.message()))?.part.context("a part is empty")
    });
    let mut backup = UnfinishedBackup::begin(location).await?;
    let saved = backup.complete(passphrase.as_bytes(), parts).await;
    if saved.is_err()
        && let Err(error) = backup.abort().await
    {
        tracing::warn!("{error:#}");
    }
    saved.map(drop)
}
