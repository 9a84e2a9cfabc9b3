//! Saves the objects, in the file that `xctl cluster backup` writes: beside the repository, or by the default setting.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use jiff::Timestamp;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use xebec_apimachinery::excerpt::shorten;
use xebec_backup_rules::listing::BackupCondition;
use xebec_backup_rules::retention::{BackupRetention, DatedBackup};
use xebec_cluster_backup::file_names::{file_name, list_times};
use xebec_cluster_backup::{BackupLocation, UnfinishedBackup};
use xebec_files::create_folder;
use xebec_volume_backup::{StorageAccess, StorageFence};

use super::JobContext;
use crate::backups::default_setting::{DefaultPlan, find_founding_time};
use crate::backups::target::BackupTarget;
use crate::master::ObjectParts;
use crate::tasks::MAX_ERROR_BYTES;

/// Where the objects go.
struct ObjectsTarget {
    folder: BackupLocation,
    passphrase: Vec<u8>,
    retention: BackupRetention,
    /// Older files are another cluster's, and never expire.
    own_since: Timestamp,
    fence: StorageFence,
}

impl JobContext {
    /// Returns whether they are saved, and says so in the record.
    pub(super) async fn save_objects(self, retention: BackupRetention, served_requests: u64) -> bool {
        let time = self.master.now();
        let save = async {
            let target = BackupTarget::load(&self.master)?;
            target.storage(StorageAccess::Read).check_exists().await?;
            let fence = target.leader_fence(&self.master, self.writer.term.number);
            let passphrase = target.keys.passphrase.into_bytes();
            let place = ObjectsTarget {
                folder: target.folder,
                passphrase,
                retention,
                own_since: Timestamp::MIN,
                fence,
            };
            self.save_and_expire(place, time).await
        };
        let error = describe_failure(Box::pin(save).await, time);
        let recorded = self.edit_record(|record| {
            record.objects_error = error.clone().unwrap_or_default();
            record.served_objects_requests = served_requests;
            if error.is_none() {
                record.objects_saved_at = Some(time);
            }
        });
        recorded.await.is_ok() && error.is_none()
    }

    /// Returns like [`Self::save_objects`].
    pub(super) async fn save_objects_by_default(
        self,
        plan: Result<DefaultPlan>,
        served_requests: u64,
    ) -> bool {
        let time = self.master.now();
        let save = async {
            let DefaultPlan { folder, passphrase, retention, .. } = plan?;
            if let BackupLocation::Local(path) = &folder {
                create_folder(path).with_context(|| folder.to_string())?;
            }
            let term = self.writer.term.clone();
            let fence: StorageFence = Arc::new(move || {
                let term = term.clone();
                Box::pin(async move { term.master.host.confirm_term(term.number).await })
            });
            let own_since = find_founding_time(&self.master.state()).unwrap_or(time);
            self.save_and_expire(ObjectsTarget { folder, passphrase, retention, own_since, fence }, time)
                .await
        };
        let error = describe_failure(Box::pin(save).await, time);
        let recorded = self.edit_record(|record| {
            record.default_error = error.clone().unwrap_or_default();
            record.served_objects_requests = served_requests;
            if error.is_none() {
                record.default_saved_at = Some(time);
            }
        });
        recorded.await.is_ok() && error.is_none()
    }

    async fn save_and_expire(&self, target: ObjectsTarget, time: Timestamp) -> Result<()> {
        let ObjectsTarget { folder, passphrase, retention, own_since, fence } = target;
        fence().await?;
        let parts = self.master.host.export_objects().await?;
        let file = folder.join(&file_name(time));
        let runtime = Handle::current();
        // Deriving the key is slow by design, and a folder may be on a slow disk.
        spawn_blocking(move || {
            runtime.block_on(save(parts, &passphrase, &file)).with_context(|| file.to_string())
        })
        .await??;

        let mut times = list_times(&folder).await?;
        times.retain(|time| *time >= own_since);
        let dated =
            |&time| DatedBackup { series: (), time, condition: BackupCondition::Sound, is_live: true };
        for index in retention.find_expired(&Vec::from_iter(times.iter().map(dated)), time) {
            let file = folder.join(&file_name(times[index]));
            fence().await?;
            file.remove().await.with_context(|| format!("cannot remove {file}"))?;
        }
        Ok(())
    }
}

/// Also logs the outcome.
fn describe_failure(outcome: Result<()>, time: Timestamp) -> Option<String> {
    let error = outcome.err().map(|error| shorten(format!("{error:#}"), MAX_ERROR_BYTES));
    match &error {
        Some(error) => tracing::warn!(error, "failed to back up the objects"),
        None => tracing::info!(name = file_name(time), "backed up the objects"),
    }
    error
}

async fn save(parts: ObjectParts, passphrase: &[u8], location: &BackupLocation) -> Result<()> {
    let mut backup = UnfinishedBackup::begin(location).await?;
    let saved = backup.complete(passphrase, parts).await;
    if saved.is_err()
        && let Err(error) = backup.abort().await
    {
        tracing::warn!("{error:#}");
    }
    saved.map(drop)
}
