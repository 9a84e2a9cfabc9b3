//! The files that a gateway shows. A pack of the view has the name of a stored one, and those of its blobs that the job
//! may read.

use std::collections::{HashMap, HashSet};

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use rustic_core::repofile::BlobType;
use rustic_core::{FileType, Id};
use xebec_node_rpc::v1::{RepositoryFileKind as FileKind, StorageRange};

use super::BlobName;
use crate::worker::backup_reader::DAMAGED;
use crate::worker::format::{
    BLOBS_PER_INDEX_FILE, IndexFile, IndexedPack, PackedBlob, RepositoryCipher, hash, pack_bytes,
};
use crate::worker::pack_index::PackIndex;
use crate::worker::store::RepositoryStore;
use crate::worker::tree_survey::TreeSurvey;

#[derive(Default)]
pub(super) struct RepositoryView {
    /// Where the target has the blobs. A backup knows all, so that it stores none twice.
    pub(super) stored: PackIndex,
    /// The packs that this job has stored, and no index file at the target lists yet.
    pub(super) unindexed: Vec<IndexedPack>,
    /// The target has failed to give a blob of the view.
    pub(super) is_stale: bool,
    /// The blobs of each pack, in their order.
    packs: HashMap<Id, Vec<PackedBlob>>,
    /// All but the packs, under the node's key.
    files: HashMap<(FileKind, Id), Bytes>,
}

impl RepositoryView {
    /// rustic takes over an unchanged folder from a parent without a look at what it needs. So if the parents lack
    /// anything, the view has only their chunks, and the node reads all files again.
    pub(super) fn for_backup(
        store: &RepositoryStore,
        node_cipher: &RepositoryCipher,
        parents: &[Id],
    ) -> Result<Self> {
        let stored = PackIndex::load_for_backups(store)?;
        let mut snapshots = Vec::new();
        let mut roots = Vec::new();
        for id in parents {
            if let Some(snapshot) = read_whole(store, FileType::Snapshot, id)?
                && let Some(root) = store.find_root(id, &snapshot)
            {
                snapshots.push((*id, snapshot));
                roots.push(root);
            }
        }
        let survey = TreeSurvey::take(store, &stored, &roots)?;
        let are_parents_sound =
            survey.failed_packs.is_empty() && roots.iter().all(|root| survey.is_whole(root));
        if !are_parents_sound {
            snapshots.clear();
        }
        let shown = stored
            .select(|blob| survey.needs(&stored, blob) && (are_parents_sound || blob.kind == BlobType::Data));
        Ok(Self { stored, ..Self::show(store, node_cipher, &shown, &snapshots)? })
    }

    /// It has each copy of a blob. The packs that no index file lists are searched only if something is missing, or
    /// `has_missed_blob`.
    pub(super) fn for_restore(
        store: &RepositoryStore,
        node_cipher: &RepositoryCipher,
        id: Id,
        has_missed_blob: bool,
    ) -> Result<Self> {
        let snapshot = read_whole(store, FileType::Snapshot, &id)?;
        let snapshot = snapshot.context("the target no longer has the backup: restore another one")?;
        let root = store.find_root(&id, &snapshot).context(DAMAGED)?;
        let mut index = PackIndex::load(store)?;
        let mut survey = TreeSurvey::take(store, &index, &[root])?;
        if has_missed_blob || !survey.is_whole(&root) {
            index.read_headers(store)?;
            survey = TreeSurvey::take(store, &index, &[root])?;
        }
        if !survey.is_whole(&root) {
            store.prove_ranges()?;
            bail!(DAMAGED);
        }
        let stored = index.select(|blob| survey.needs(&index, blob));
        let view = Self::show(store, node_cipher, &stored, &[(id, snapshot)])?;
        Ok(Self { stored, ..view })
    }

    fn show(
        store: &RepositoryStore,
        node_cipher: &RepositoryCipher,
        shown: &PackIndex,
        snapshots: &[(Id, Bytes)],
    ) -> Result<Self> {
        let mut view = Self::default();
        let reseal = |sealed: &[u8]| node_cipher.seal(&store.cipher.unseal(sealed).context(DAMAGED)?);
        let config = read_whole(store, FileType::Config, &Id::default())?;
        let config = config.context("the repository's file config has just vanished")?;
        view.add_file(FileKind::Config, Id::default(), reseal(&config)?.into());
        for (id, snapshot) in snapshots {
            view.add_file(FileKind::Snapshot, *id, reseal(snapshot)?.into());
        }
        let mut index = IndexFile::default();
        let mut blob_count = 0;
        for (number, pack) in shown.packs.iter().enumerate() {
            let blobs = without_gaps(&pack.blobs);
            blob_count += blobs.len();
            view.add_pack(pack.file.id, blobs.clone());
            index.packs.push(IndexedPack { id: pack.file.id, blobs, time: None });
            if blob_count >= BLOBS_PER_INDEX_FILE || number + 1 == shown.packs.len() {
                let content = node_cipher.seal_file(&std::mem::take(&mut index), store.may_compress)?;
                view.add_file(FileKind::Index, hash(&content), content.into());
                blob_count = 0;
            }
        }
        Ok(view)
    }

    pub(super) fn add_pack(&mut self, id: Id, blobs: Vec<PackedBlob>) {
        self.packs.insert(id, blobs);
    }

    pub(super) fn add_file(&mut self, kind: FileKind, id: Id, content: Bytes) {
        self.files.insert((kind, id), content);
    }

    /// The size of each file, by its name.
    pub(super) fn list(&self, kind: FileKind) -> HashMap<String, u32> {
        let entry =
            |id: &Id, size_bytes: u64| (id.to_hex().to_string(), size_bytes.try_into().unwrap_or(u32::MAX));
        if kind == FileKind::Pack {
            return self.packs.iter().map(|(id, blobs)| entry(id, pack_bytes(blobs))).collect();
        }
        let of_kind = self.files.iter().filter(|((its_kind, _), _)| *its_kind == kind);
        of_kind.map(|((_, id), content)| entry(id, content.len() as u64)).collect()
    }

    pub(super) fn read_file(&self, kind: FileKind, id: Id, range: StorageRange) -> Option<Bytes> {
        let content = self.files.get(&(kind, id))?;
        let start = content.len().min(range.offset as usize);
        Some(content.slice(start..content.len().min(start + range.length as usize)))
    }

    /// The blobs that lie wholly in a range of a pack, and how much of the range the pack has.
    pub(super) fn find_in_pack(&self, id: Id, range: StorageRange) -> Option<(&[PackedBlob], usize)> {
        let blobs = self.packs.get(&id)?;
        let start = u64::from(range.offset);
        let end = pack_bytes(blobs).min(start + u64::from(range.length));
        let from_start = &blobs[blobs.partition_point(|blob| blob.offset < range.offset)..];
        let inside = &from_start[..from_start.partition_point(|blob| blob.end() <= end)];
        Some((inside, end.saturating_sub(start) as usize))
    }

    pub(super) fn into_blob_names(self) -> HashSet<BlobName> {
        self.packs.values().flatten().map(BlobName::from).collect()
    }
}

fn read_whole(store: &RepositoryStore, kind: FileType, id: &Id) -> Result<Option<Bytes>> {
    store.backend.read(kind, id, 0, u32::MAX)
}

fn without_gaps(blobs: &[PackedBlob]) -> Vec<PackedBlob> {
    let mut offset = 0_u32;
    let place = |blob: &PackedBlob| {
        let placed = PackedBlob { offset, ..*blob };
        offset = offset.saturating_add(blob.length);
        placed
    };
    blobs.iter().map(place).collect()
}
