//! Saves the objects beside the repository, in the file that `xctl cluster backup` writes.

use std::io::Write;

use anyhow::{Context as _, Result, anyhow};
use futures::TryStreamExt as _;
use jiff::Timestamp;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use xebec_api::excerpt::shorten;
use xebec_backup::file_names::{file_name, list_times};
use xebec_backup::{BackupLocation, BackupWriter};
use xebec_files::{AtomicFile, PRIVATE_MODE};
use xebec_rpc::v1::backup_response::Part;
use xebec_volume_backup::StorageAccess;

use super::JobContext;
use super::claims::MAX_ERROR_BYTES;
use crate::backups::retention::{BackupRetention, DatedBackup};
use crate::backups::target::BackupTarget;
use crate::services::cluster::backup::{BackupStream, open_stream};

impl JobContext {
    /// Returns whether they are saved, and says so in the record.
    pub(super) async fn save_objects(self, retention: BackupRetention) -> bool {
        let time = self.master.now();
        let outcome = Box::pin(self.save_and_expire(time, retention)).await;
        let error = outcome.as_ref().err().map(|error| shorten(format!("{error:#}"), MAX_ERROR_BYTES));
        match &error {
            Some(error) => tracing::warn!(error, "failed to back up the objects"),
            None => tracing::info!(name = file_name(time), "backed up the objects"),
        }
        let recorded = self.edit_record(|record| {
            record.objects_error = error.clone().unwrap_or_default();
            if error.is_none() {
                record.objects_saved_at = Some(time);
            }
        });
        recorded.await.and(outcome).is_ok()
    }

    async fn save_and_expire(&self, time: Timestamp, retention: BackupRetention) -> Result<()> {
        let target = BackupTarget::load(&self.master)?;
        target.storage(StorageAccess::Read).check_exists().await?;
        let parts = open_stream(&self.master).await?;
        let file = target.folder.join(&file_name(time));
        let passphrase = target.keys.passphrase.clone();
        let runtime = Handle::current();
        // Deriving the key is slow by design, and a folder may be on a slow disk.
        spawn_blocking(move || save(&runtime, parts, &passphrase, &file).with_context(|| file.to_string()))
            .await??;

        let times = list_times(&target.folder).await?;
        let dated = |&time| DatedBackup { series: String::new(), time, is_consistent: true, has_claim: true };
        for index in retention.find_expired(&Vec::from_iter(times.iter().map(dated)), time) {
            let file = target.folder.join(&file_name(times[index]));
            file.remove().await.with_context(|| format!("cannot remove {file}"))?;
        }
        Ok(())
    }
}

fn save(runtime: &Handle, parts: BackupStream, passphrase: &str, location: &BackupLocation) -> Result<()> {
    match location {
        BackupLocation::Local(path) => {
            let mut file = AtomicFile::create_hidden(path, PRIVATE_MODE)?;
            encrypt(runtime, parts, passphrase, &mut file, |_| Ok(()))?;
            Ok(file.commit()?)
        }
        BackupLocation::Remote { bucket, key } => {
            let mut upload = runtime.block_on(bucket.begin_upload(key))?;
            let sent =
                encrypt(runtime, parts, passphrase, &mut upload, |it| runtime.block_on(it.send_full_parts()));
            let sent = sent.and_then(|()| runtime.block_on(upload.finish()));
            if sent.is_err()
                && let Err(error) = runtime.block_on(upload.abort())
            {
                tracing::warn!("parts of an unfinished upload stay in the bucket: {error:#}");
            }
            sent
        }
    }
}

/// Calls `drain` after each part, so that the sink need not hold the whole backup.
fn encrypt<W: Write>(
    runtime: &Handle,
    mut parts: BackupStream,
    passphrase: &str,
    sink: &mut W,
    drain: impl Fn(&mut W) -> Result<()>,
) -> Result<()> {
    let mut writer = BackupWriter::new(sink, passphrase.as_bytes())?;
    loop {
        let response =
            runtime.block_on(parts.try_next()).map_err(|status| anyhow!("{}", status.message()))?;
        match response.and_then(|response| response.part).context("the master is stopping")? {
            Part::Data(chunk) => writer.add(&chunk)?,
            Part::Summary(_) => return Ok(writer.finish().map(drop)?),
        }
        drain(writer.get_mut())?;
    }
}
