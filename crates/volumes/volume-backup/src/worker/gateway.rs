//! Answers the calls of a node's worker from a *view*: a repository under another key, which has only what the job's own
//! snapshots need, and what the job has added.
//!
//! The view lists nothing that the target has lost. So the node stores that again, without knowing of the loss.

mod intake;
mod view;

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::thread;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use rustic_core::Id;
use rustic_core::repofile::BlobType;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::storage_call::Action;
use xebec_node_rpc::v1::{
    GatewayTask, JobResult, RepositoryFileKind as FileKind, StorageAnswer, StorageCall, StorageRange,
};

use self::view::RepositoryView;
use super::format::{PackedBlob, RepositoryCipher};
use super::pack_index::PackIndex;
use super::parent_link::{NodeMessage, ParentLink};
use super::repository::{PlainError as _, RepositoryAccess};
use super::store::RepositoryStore;
use super::tree_survey::TreeSurvey;
use super::without_panic;

struct NodeGateway {
    store: RepositoryStore,
    node_cipher: RepositoryCipher,
    /// The snapshot of a restore. Such a job adds nothing.
    restored: Option<Id>,
    view: RwLock<RepositoryView>,
}

/// Returns the node's result, if each of its backups is whole and has only what the view has.
pub(super) fn run(
    parent: &ParentLink,
    repository: &RepositoryAccess,
    task: GatewayTask,
) -> Result<JobResult> {
    let gateway = &NodeGateway::open(repository, &task)?;
    let result = thread::scope(|scope| {
        loop {
            let call = match parent.receive_from_node()? {
                NodeMessage::Call(call) => call,
                NodeMessage::Result(result) => return anyhow::Ok(result),
            };
            scope.spawn(move || {
                let outcome = without_panic(|| gateway.answer(call));
                // If nobody takes it, the job is over.
                let _ = parent.send(
                    outcome.map_or_else(|error| Message::Failure(format!("{error:#}")), Message::Answer),
                );
            });
        }
    })?;
    let roots = result.backups.iter().map(|backup| backup.tree_id.parse().plain());
    gateway.check_new_trees(&roots.collect::<Result<Vec<Id>>>()?)?;
    Ok(result)
}

impl NodeGateway {
    fn open(repository: &RepositoryAccess, task: &GatewayTask) -> Result<Self> {
        let store = repository.open_store()?;
        let node_cipher = repository.node_cipher()?;
        let restored = task.restored_id.as_deref().map(|id| id.parse().plain()).transpose()?;
        let view = match restored {
            Some(snapshot) => RepositoryView::for_restore(&store, &node_cipher, snapshot, false)?,
            None => {
                let parents = Vec::from_iter(task.parent_ids.iter().filter_map(|id| id.parse().ok()));
                RepositoryView::for_backup(&store, &node_cipher, &parents)?
            }
        };
        Ok(Self { store, node_cipher, restored, view: RwLock::new(view) })
    }

    fn answer(&self, call: StorageCall) -> Result<StorageAnswer> {
        let kind = FileKind::try_from(call.kind)?;
        let id: Id = call.id.parse().plain()?;
        let may_add = self.restored.is_none();
        let mut answer = StorageAnswer { number: call.number, ..StorageAnswer::default() };
        match (call.action.context("the node is newer than this master: upgrade it")?, kind) {
            (Action::List(_), _) => {
                self.renew_stale_view()?;
                answer.sizes = self.view().list(kind);
            }
            (Action::Read(range), FileKind::Pack) => answer.content = self.read_pack(id, range)?,
            (Action::Read(range), _) => answer.content = self.view().read_file(kind, id, range),
            (Action::Write(content), FileKind::Pack) if may_add => self.add_pack(id, &content)?,
            (Action::Write(content), FileKind::Index) if may_add => self.add_index_file(id, content)?,
            _ => bail!("a node may not change this file"),
        }
        Ok(answer)
    }

    /// A restore lists the files again when it misses a blob, which a pruning or a check may have moved.
    fn renew_stale_view(&self) -> Result<()> {
        let Some(snapshot) = self.restored else { return Ok(()) };
        let mut view = self.view_mut();
        if view.is_stale {
            self.store.prove_ranges()?;
            *view = RepositoryView::for_restore(&self.store, &self.node_cipher, snapshot, true)?;
        }
        Ok(())
    }

    /// Only the blobs that lie wholly in the range are filled in. One that the target has lost reads as zeros.
    fn read_pack(&self, id: Id, range: StorageRange) -> Result<Option<Bytes>> {
        let view = self.view();
        let Some((blobs, length)) = view.find_in_pack(id, range) else { return Ok(None) };
        let mut content = vec![0; length];
        let mut is_complete = true;
        for blob in blobs {
            match self.reseal(&view.stored, blob)? {
                Some(sealed) => {
                    content[(blob.offset - range.offset) as usize..][..sealed.len()].copy_from_slice(&sealed);
                }
                None => is_complete = false,
            }
        }
        drop(view);
        if !is_complete {
            self.view_mut().is_stale = true;
        }
        Ok(Some(content.into()))
    }

    /// Encryption keeps the length, but another copy of a blob may be compressed in another way.
    fn reseal(&self, stored: &PackIndex, shown: &PackedBlob) -> Result<Option<Vec<u8>>> {
        let is_alike = |copy: &PackedBlob| {
            (copy.length, copy.uncompressed_length) == (shown.length, shown.uncompressed_length)
        };
        for (pack, copy) in stored.find_copies(shown.kind, shown.id).filter(|(_, copy)| is_alike(copy)) {
            let sealed = self.store.read_sealed(stored.packs[pack].file, copy)?;
            if let Some(plain) = sealed.and_then(|sealed| self.store.cipher.unseal(&sealed)) {
                return self.node_cipher.seal(&plain).map(Some);
            }
        }
        Ok(None)
    }

    /// The target may have lost a pack during the backup. And a tree that named the blobs of another claim would show
    /// them to the next job.
    fn check_new_trees(&self, roots: &[Id]) -> Result<()> {
        if roots.is_empty() {
            return Ok(());
        }
        let shown = std::mem::take(&mut *self.view_mut()).into_blob_names();
        let stored = PackIndex::load_for_backups(&self.store)?;
        let survey = TreeSurvey::take(&self.store, &stored, roots)?;
        ensure!(
            roots.iter().all(|root| survey.is_whole(root)),
            "the target has lost or altered a part of the new backup: run `xctl backups prune`, which finds what to \
             store again"
        );
        let mut needed =
            stored.packs.iter().flat_map(|pack| &pack.blobs).filter(|it| survey.needs(&stored, it));
        ensure!(
            needed.all(|blob| shown.contains(&BlobName::from(blob))),
            "the node has named data that is not that of its claims"
        );
        Ok(())
    }

    fn view(&self) -> RwLockReadGuard<'_, RepositoryView> {
        self.view.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn view_mut(&self) -> RwLockWriteGuard<'_, RepositoryView> {
        self.view.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What all copies of a blob have in common.
#[derive(PartialEq, Eq, Hash)]
struct BlobName {
    kind: BlobType,
    id: Id,
}

impl From<&PackedBlob> for BlobName {
    fn from(blob: &PackedBlob) -> Self {
        Self { kind: blob.kind, id: blob.id }
    }
}
