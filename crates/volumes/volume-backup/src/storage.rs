//! The files of a repository at its target, in restic's layout, and what a worker may do to them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::time::timeout;
use xebec_cluster_backup::BackupLocation;
use xebec_node_rpc::v1::storage_call::Action;
use xebec_node_rpc::v1::{RepositoryFileKind as FileKind, StorageAnswer, StorageCall};

use crate::worker_channel::MAX_MESSAGE_BYTES;

/// An attempt at a change that has passed the fence is given up after this long.
pub const FENCED_TIME: Duration = Duration::from_secs(15);
const MAX_FENCED_ATTEMPTS: u32 = 20;
/// The answer fits into a message.
const MAX_READ_BYTES: u64 = MAX_MESSAGE_BYTES as u64 - 1024;
const CONFIG: &str = "config";
const ID_DIGITS: usize = 64;

/// Fails unless this master may still change the repository.
pub type StorageFence = Arc<dyn Fn() -> BoxFuture<'static, Result<()>> + Send + Sync>;

/// What a worker may do.
#[derive(Clone)]
pub enum StorageAccess {
    /// Read all but the keys.
    Read,
    /// Also add packs and indexes.
    Append,
    /// Also add snapshots and remove files, while the fence allows it.
    Lead(StorageFence),
    /// Read everything, and add the key and the configuration of a new repository.
    Open,
}

/// A repository, as one worker may use it.
pub struct RepositoryStorage {
    /// Its folder.
    pub root: BackupLocation,
    /// What the worker may do.
    pub access: StorageAccess,
}

impl RepositoryStorage {
    /// A disk that is not mounted looks like an empty folder.
    ///
    /// # Errors
    /// If the target cannot be read, or has no repository.
    pub async fn check_exists(&self) -> Result<()> {
        let root = &self.root;
        let config = root.join(CONFIG).read(0..1).await.with_context(|| root.to_string())?;
        ensure!(
            config.is_some(),
            "{root} has no repository: mount its disk, on every master, or enable backups again"
        );
        Ok(())
    }

    /// The size of each snapshot's file, by its ID.
    ///
    /// # Errors
    /// If the target cannot be read.
    pub async fn list_snapshots(&self) -> Result<HashMap<String, u32>> {
        self.check_exists().await?;
        self.list(FileKind::Snapshot).await.with_context(|| self.root.to_string())
    }

    pub(crate) async fn answer(&self, call: StorageCall) -> Result<StorageAnswer> {
        let kind = FileKind::try_from(call.kind)?;
        let is_open = matches!(self.access, StorageAccess::Open);
        ensure!(kind != FileKind::Key || is_open, "the worker may not use the repository's keys");
        let mut answer = StorageAnswer { number: call.number, ..StorageAnswer::default() };
        let action = call.action.context("the worker is newer than this master: upgrade it")?;
        if let Action::List(_) = action {
            answer.sizes = self.list(kind).await.with_context(|| self.root.to_string())?;
            // A disk that is unmounted during a job must not look like one that has lost its files.
            if !is_open {
                self.check_exists().await?;
            }
            return Ok(answer);
        }
        let file = self.locate(kind, &call.id)?;
        let is_read = matches!(action, Action::Read(_));
        let outcome = match action {
            Action::Read(range) => {
                let start = u64::from(range.offset);
                let length = u64::from(range.length).min(MAX_READ_BYTES);
                file.read(start..start + length).await.map(|content| answer.content = content)
            }
            Action::Write(content) => self.write(kind, &file, content).await,
            Action::Remove(_) => self.remove(kind, &file).await,
            Action::List(_) => unreachable!("it was answered above"),
        };
        match outcome.with_context(|| self.root.to_string()) {
            Err(error) if call.may_fail => answer.failure = format!("{error:#}"),
            outcome => outcome?,
        }
        if is_read && answer.content.is_none() && !is_open {
            self.check_exists().await?;
        }
        Ok(answer)
    }

    async fn list(&self, kind: FileKind) -> Result<HashMap<String, u32>> {
        let Some(folder) = folder_name(kind) else {
            let config = self.root.join(CONFIG).read(0..1).await?;
            return Ok(config.into_iter().map(|_| ("0".repeat(ID_DIGITS), 0)).collect());
        };
        let depth = usize::from(kind == FileKind::Pack);
        let files = self.root.join(&format!("{folder}/")).list("", depth).await?;
        let sizes = files.iter().filter_map(|file| {
            let id = file.name.rsplit('/').next().filter(|name| is_id(name))?;
            Some((id.to_owned(), file.size_bytes.try_into().ok()?))
        });
        Ok(sizes.collect())
    }

    async fn write(&self, kind: FileKind, file: &BackupLocation, content: Bytes) -> Result<()> {
        let fence = match (&self.access, kind) {
            (StorageAccess::Open, FileKind::Config) => {
                ensure!(file.read(0..1).await?.is_none(), "the repository has just been created: try again");
                return file.write(content).await;
            }
            (StorageAccess::Open, FileKind::Key) => None,
            (StorageAccess::Append | StorageAccess::Lead(_), FileKind::Pack | FileKind::Index) => None,
            (StorageAccess::Lead(fence), FileKind::Snapshot) => Some(fence),
            _ => bail!("the worker may not write this file"),
        };
        let Some(fence) = fence else { return file.write(content).await };
        self.check_exists().await?;
        behind_fence(fence, || file.write(content.clone())).await
    }

    async fn remove(&self, kind: FileKind, file: &BackupLocation) -> Result<()> {
        match (&self.access, kind) {
            (StorageAccess::Lead(fence), FileKind::Pack | FileKind::Index | FileKind::Snapshot) => {
                behind_fence(fence, || file.remove()).await
            }
            _ => bail!("the worker may not remove this file"),
        }
    }

    fn locate(&self, kind: FileKind, id: &str) -> Result<BackupLocation> {
        let Some(folder) = folder_name(kind) else { return Ok(self.root.join(CONFIG)) };
        ensure!(is_id(id), "the worker names a file by what is no ID");
        let path = if kind == FileKind::Pack {
            format!("{folder}/{}/{id}", &id[..2])
        } else {
            format!("{folder}/{id}")
        };
        Ok(self.root.join(&path))
    }
}

/// A busy target may take minutes. So an attempt that is given up is repeated, behind the fence again.
async fn behind_fence<F: Future<Output = Result<()>>>(
    fence: &StorageFence,
    change: impl Fn() -> F,
) -> Result<()> {
    for _ in 0..MAX_FENCED_ATTEMPTS {
        let fenced = async {
            fence().await?;
            Box::pin(change()).await
        };
        if let Ok(outcome) = timeout(FENCED_TIME, fenced).await {
            return outcome;
        }
    }
    bail!(
        "the target has not taken a change within {} minutes",
        (FENCED_TIME * MAX_FENCED_ATTEMPTS).as_secs() / 60
    )
}

fn folder_name(kind: FileKind) -> Option<&'static str> {
    match kind {
        FileKind::Config => None,
        FileKind::Key => Some("keys"),
        FileKind::Snapshot => Some("snapshots"),
        FileKind::Index => Some("index"),
        FileKind::Pack => Some("data"),
    }
}

fn is_id(text: &str) -> bool {
    text.len() == ID_DIGITS && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}
