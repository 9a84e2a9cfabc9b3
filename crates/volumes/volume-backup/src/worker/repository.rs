//! Opens the repository, and does the jobs that need no volume.

use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use rustic_core::jiff::Span;
use rustic_core::repofile::{Chunker, SnapshotFile, SnapshotId};
use rustic_core::{
    CheckOptions, ConfigOptions, Credentials, KeyOptions, OpenStatus, PruneOptions, ReadSubsetOption,
    Repository, RepositoryBackends, RepositoryOptions, RusticResult,
};
use xebec_node_rpc::v1::{PruneTask, RepositoryKey};
use xebec_rpc::v1::VolumeBackup;

use super::backend::MasterBackend;
use super::parent_link::ParentLink;
use super::record;

/// A worker holds a few packs at a time, and so does the master for it.
const PACK_SIZE: &str = "4MiB";
/// rustic has zstd clear its tables for each file. At the usual level, that takes longer than to compress a small one.
const ZSTD_LEVEL: i32 = 1;

pub(super) struct RepositoryAccess {
    backend: Arc<MasterBackend>,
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

    pub(super) fn open(&self) -> Result<Repository<OpenStatus>> {
        const OTHER: &str = "the target has another repository than before: enable backups again";
        let credentials = Credentials::Masterkey(serde_json::from_str(&self.key.master_key)?);
        let repository = self.locate()?.open(&credentials).plain().context(OTHER)?;
        ensure!(*repository.config().id.to_hex() == self.key.repository_id, OTHER);
        Ok(repository)
    }

    pub(super) fn open_or_create(&self, passphrase: &str) -> Result<RepositoryKey> {
        let credentials = Credentials::password(passphrase);
        let place = self.locate()?;
        let repository = if place.config_id().plain()?.is_some() {
            match place.open(&credentials) {
                Err(error) if error.is_incorrect_password() => {
                    bail!(
                        "the target has a repository with another passphrase: give that one, or another target"
                    )
                }
                opened => opened.plain()?,
            }
        } else {
            place.init(&credentials, &KeyOptions::default(), &new_config()?).plain()?
        };
        Ok(RepositoryKey {
            repository_id: repository.config().id.to_hex().to_string(),
            master_key: serde_json::to_string(&repository.key())?,
        })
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

    pub(super) fn publish(&self, backups: Vec<VolumeBackup>) -> Result<Vec<VolumeBackup>> {
        let repository = self.open()?;
        let publish = |backup: VolumeBackup| {
            repository.save_snapshots(vec![record::write(&backup)?]).plain()?;
            Ok(VolumeBackup { id: self.backend.publish_snapshot()?.to_hex().to_string(), ..backup })
        };
        backups.into_iter().map(publish).collect()
    }

    pub(super) fn prune_and_check(&self, task: &PruneTask) -> Result<()> {
        let repository = self.open()?;
        let expired = task.expired_ids.iter().map(|id| id.parse()).collect::<RusticResult<Vec<SnapshotId>>>();
        repository.delete_snapshots(&expired.plain()?).plain()?;
        let options = PruneOptions::default().keep_delete(Span::new().seconds(task.grace_seconds));
        let plan = repository.prune_plan(&options).plain().context(DAMAGED)?;
        repository.prune(&options, plan).plain()?;

        let part = ReadSubsetOption::IdSubSet((task.checked_part, task.parts.max(1)));
        let findings = repository.check(CheckOptions::default().read_data(true).read_data_subset(part));
        // rustic exports neither the levels nor the kinds of its findings.
        let findings = findings.plain().context(DAMAGED)?.0;
        let mut errors = findings.iter().filter(|(level, _)| format!("{level:?}") == "Error");
        match errors.find(|(_, error)| !is_size_of_unused_pack(&format!("{error:?}"))) {
            Some((_, error)) => Err(anyhow!("{error}").context(DAMAGED)),
            None => Ok(()),
        }
    }

    fn locate(&self) -> Result<Repository<()>> {
        let backends = RepositoryBackends::new(self.backend.clone(), None);
        Repository::new(&RepositoryOptions::default().no_cache(true), &backends).plain()
    }
}

const DAMAGED: &str = "the repository is damaged (run `restic check --read-data`)";

/// An interrupted backup leaves packs that are in no index. One pruning marks them for removal, and the next forgets
/// their sizes. They are removed all the same.
fn is_size_of_unused_pack(finding: &str) -> bool {
    finding.starts_with("PackSizeMismatchIndex") && finding.contains("to_delete: true")
}

/// Databases and disks change in place, so chunks of a fixed size find as much of them again as those that follow the
/// content. They also spare a rolling hash, whose tables rustic computes for each file.
fn new_config() -> Result<ConfigOptions> {
    let mut config = ConfigOptions::default();
    config.set_chunker = Some(Chunker::FixedSize);
    config.set_compression = Some(ZSTD_LEVEL);
    config.set_datapack_size = Some(PACK_SIZE.parse().map_err(anyhow::Error::msg)?);
    config.set_datapack_growfactor = Some(0);
    config.set_treepack_growfactor = Some(0);
    Ok(config)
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
