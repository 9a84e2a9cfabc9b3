//! Reads the folders and chunks of one backup, from any pack that still has them.
//!
//! It needs no index file, and follows a blob that a pruning or a check moves meanwhile.

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use rustic_core::repofile::{BlobType, Node, Tree};
use rustic_core::{FileType, Id};
use xebec_rpc::v1::VolumeBackup;

use super::format::PackedBlob;
use super::pack_index::PackIndex;
use super::repository::PlainError as _;
use super::store::{RepositoryStore, map_at_once};

const DAMAGED: &str =
    "the backup is damaged, since the target has lost or altered a part of it: restore another one";

pub(super) struct BackupReader {
    store: RepositoryStore,
    index: PackIndex,
}

impl BackupReader {
    /// Also returns the backup's root folder.
    pub(super) fn open(store: RepositoryStore, backup: &VolumeBackup) -> Result<(Self, Node)> {
        let id: Id = backup.id.parse().plain()?;
        let snapshot = store.backend.read(FileType::Snapshot, &id, 0, u32::MAX)?;
        let snapshot = snapshot.context("the target no longer has the backup: restore another one")?;
        let top = store.find_root(&id, &snapshot).context(DAMAGED)?;
        let mut reader = Self { index: PackIndex::load(&store)?, store };
        let mut folder = Node { subtree: Some(top.into()), ..Node::default() };
        for name in [&backup.namespace, &backup.claim] {
            let child = reader.list(&folder)?.into_iter().find(|node| node.name == *name);
            folder = child.with_context(|| format!("the backup has no folder {name:?}"))?;
        }
        Ok((reader, folder))
    }

    pub(super) fn list(&mut self, folder: &Node) -> Result<Vec<Node>> {
        let id = folder.subtree.context("a folder has no list of entries")?;
        let json = self.read(BlobType::Tree, &[*id])?.concat();
        Ok(serde_json::from_slice::<Tree>(&json).context(DAMAGED)?.nodes)
    }

    /// `None` if only a read can tell whether it is there.
    pub(super) fn find_chunk(&self, id: Id) -> Option<PackedBlob> {
        self.index.find_copies(BlobType::Data, id).next().map(|(_, blob)| *blob)
    }

    /// All at once.
    pub(super) fn read(&mut self, kind: BlobType, ids: &[Id]) -> Result<Vec<Bytes>> {
        if let Some(blobs) = self.try_read(kind, ids)? {
            return Ok(blobs);
        }
        // Two indexes would take twice the memory.
        self.index = PackIndex::default();
        self.index = PackIndex::load(&self.store)?;
        self.index.read_headers(&self.store)?;
        if let Some(blobs) = self.try_read(kind, ids)? {
            return Ok(blobs);
        }
        self.store.prove_ranges()?;
        bail!(DAMAGED)
    }

    fn try_read(&self, kind: BlobType, ids: &[Id]) -> Result<Option<Vec<Bytes>>> {
        Ok(map_at_once(ids, |id| self.index.read_blob(&self.store, kind, *id))?.into_iter().collect())
    }
}
