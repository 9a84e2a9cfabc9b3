//! Opens the repository with its stored key, and reads, saves and removes its snapshots.

use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, ensure};
use rustic_core::repofile::{SnapshotFile, SnapshotId};
use rustic_core::{
    Credentials, IndexedIdsStatus, OpenStatus, Repository, RepositoryBackends, RepositoryOptions,
    RusticResult,
};
use xebec_node_rpc::v1::RepositoryKey;
use xebec_rpc::v1::VolumeBackup;

use super::backend::MasterBackend;
use super::format::RepositoryCipher;
use super::parent_link::ParentLink;
use super::record;
use super::store::RepositoryStore;
use crate::node_job::derive_node_key;

pub(super) struct RepositoryAccess {
    pub(super) backend: Arc<MasterBackend>,
    key: RepositoryKey,
}

impl RepositoryAccess {
    pub(super) fn new(parent: Arc<ParentLink>, key: RepositoryKey) -> Self {
        Self { backend: Arc::new(MasterBackend::new(parent)), key }
    }

    /// The same in each job, and unknown to pods.
    pub(super) fn secret(&self) -> u64 {
        xxhash_rust::xxh3::xxh3_64(self.key.master_key.as_bytes())
    }

    pub(super) fn open_store(&self) -> Result<RepositoryStore> {
        self.store_of(&self.open()?)
    }

    pub(super) fn store_of(&self, repository: &Repository<OpenStatus>) -> Result<RepositoryStore> {
        Ok(RepositoryStore {
            backend: self.backend.clone(),
            cipher: RepositoryCipher::new(&repository.key())?,
            may_compress: repository.config().version > 1,
        })
    }

    pub(super) fn node_cipher(&self) -> Result<RepositoryCipher> {
        RepositoryCipher::new(&derive_node_key(&self.key))
    }

    pub(super) fn open_for_upload(&self) -> Result<Repository<IndexedIdsStatus>> {
        self.open()?.to_indexed_ids().plain()
    }

    /// A snapshot that cannot be read must not hide the others. The check reports it.
    pub(super) fn describe(&self, ids: &[String]) -> Result<Vec<VolumeBackup>> {
        let repository = self.open()?;
        let describe = |id: &String| {
            let snapshot = id.parse().ok().and_then(|id| repository.get_file::<SnapshotFile>(&id).ok());
            VolumeBackup { id: id.clone(), ..snapshot.as_ref().and_then(record::read).unwrap_or_default() }
        };
        Ok(ids.iter().map(describe).collect())
    }

    /// The gateway of their job has checked their trees.
    pub(super) fn publish(&self, backups: Vec<VolumeBackup>) -> Result<Vec<VolumeBackup>> {
        let repository = self.open()?;
        let publish = |backup: VolumeBackup| {
            repository.save_snapshots(vec![record::write(&backup)?]).plain()?;
            Ok(VolumeBackup { id: self.backend.publish_snapshot()?.to_hex().to_string(), ..backup })
        };
        backups.into_iter().map(publish).collect()
    }

    pub(super) fn remove_snapshots(&self, ids: &[String]) -> Result<()> {
        let ids = ids.iter().map(|id| id.parse()).collect::<RusticResult<Vec<SnapshotId>>>().plain()?;
        self.open()?.delete_snapshots(&ids).plain()
    }

    pub(super) fn locate(&self) -> Result<Repository<()>> {
        let backends = RepositoryBackends::new(self.backend.clone(), None);
        Repository::new(&RepositoryOptions::default().no_cache(true), &backends).plain()
    }

    fn open(&self) -> Result<Repository<OpenStatus>> {
        const OTHER: &str = "the target has another repository than before: enable backups again";
        let credentials = Credentials::Masterkey(serde_json::from_str(&self.key.master_key)?);
        let repository = self.locate()?.open(&credentials).plain().context(OTHER)?;
        ensure!(*repository.config().id.to_hex() == self.key.repository_id, OTHER);
        Ok(repository)
    }
}

/// Makes one line of rustic's errors, which are reports of several paragraphs.
pub(super) trait PlainError<T> {
    fn plain(self) -> Result<T>;
}

impl<T> PlainError<T> for RusticResult<T> {
    fn plain(self) -> Result<T> {
        self.map_err(|error| {
            let line = error.display_log().replace('\n', " ");
            let line = line.strip_prefix("Error: ").unwrap_or(&line);
            let Some((guidance, details)) = line.split_once(" (kind: ") else { return anyhow!("{line}") };
            let cause = details.split_once("): caused by").map_or("", |(_, cause)| cause);
            anyhow!("{guidance}{cause}")
        })
    }
}
