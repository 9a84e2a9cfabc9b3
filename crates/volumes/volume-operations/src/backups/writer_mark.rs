//! The file by which a target's writer names itself. See [`xebec_backup_rules::target_writer`].

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_backup_rules::target_writer::MarkOwner;
use xebec_cluster_backup::BackupLocation;
use xebec_volume_backup::StorageAccess;

use super::target::BackupTarget;
use crate::master::VolumeMaster;

const FILE_NAME: &str = "writer.json";
const MAX_FILE_BYTES: u64 = 4096;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WriterMark {
    pub(crate) cluster_id: String,
    /// It makes each renewal differ from the one before. Nobody compares it with a clock.
    renewed_at: Timestamp,
}

impl WriterMark {
    /// A file that is no mark counts as none, so that the writer replaces it.
    pub(crate) async fn read(folder: &BackupLocation) -> Result<Option<Self>> {
        let file = folder.join(FILE_NAME);
        let content = file.read(0..MAX_FILE_BYTES).await.with_context(|| file.to_string())?;
        Ok(content.and_then(|content| serde_json::from_slice(&content).ok()))
    }

    /// Names this cluster as the writer.
    pub(crate) async fn write(master: &VolumeMaster, target: &BackupTarget) -> Result<()> {
        target.storage(StorageAccess::Read).check_exists().await?;
        let mark = Self { cluster_id: master.cluster_id.clone(), renewed_at: master.now() };
        let file = target.folder.join(FILE_NAME);
        file.write(serde_json::to_vec(&mark)?.into()).await.with_context(|| file.to_string())
    }

    pub(crate) fn find_owner(mark: Option<&Self>, cluster_id: &str) -> MarkOwner {
        match mark {
            Some(mark) if mark.cluster_id == cluster_id => MarkOwner::ThisCluster,
            Some(_) => MarkOwner::OtherCluster,
            None => MarkOwner::Nobody,
        }
    }

    /// Fails if the target has been handed over, which the leader's watch may not have seen yet.
    pub(crate) async fn check_not_taken(folder: &BackupLocation, cluster_id: &str) -> Result<()> {
        let owner = Self::find_owner(Self::read(folder).await?.as_ref(), cluster_id);
        ensure!(owner != MarkOwner::OtherCluster, "another cluster has taken the target over");
        Ok(())
    }
}
