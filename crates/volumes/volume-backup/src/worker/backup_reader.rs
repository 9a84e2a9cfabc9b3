//! Reads the folders and chunks of one backup, and follows a blob that a pruning or a check moves meanwhile.

use anyhow::{Context as _, Result};
use bytes::Bytes;
use rustic_core::Id;
use rustic_core::repofile::{BlobType, Node, Tree};
use xebec_rpc::v1::VolumeBackup;

use super::format::PackedBlob;
use super::pack_index::PackIndex;
use super::repository::PlainError as _;
use super::store::{RepositoryStore, map_at_once};

pub(super) const DAMAGED: &str =
    "the backup is damaged, since the target has lost or altered a part of it: restore another one";

pub(super) struct BackupReader {
    store: RepositoryStore,
    index: PackIndex,
}

impl BackupReader {
    /// Also returns the backup's root folder.
    pub(super) fn open(store: RepositoryStore, backup: &VolumeBackup) -> Result<(Self, Node)> {
        let mut reader = Self { index: PackIndex::load(&store)?, store };
        let mut folder = Node { subtree: Some(backup.tree_id.parse().plain()?), ..Node::default() };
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
        self.try_read(kind, ids)?.context(DAMAGED)
    }

    fn try_read(&self, kind: BlobType, ids: &[Id]) -> Result<Option<Vec<Bytes>>> {
        Ok(map_at_once(ids, |id| self.index.read_blob(&self.store, kind, *id))?.into_iter().collect())
    }
}
