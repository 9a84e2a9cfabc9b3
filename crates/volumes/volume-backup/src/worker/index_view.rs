//! The repository as rustic sees it during a backup: its index has only what the target really has.
//!
//! rustic stores no blob that its index lists. So it gets index files from here, and stores again what is lost.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use rustic_core::repofile::BlobType;
use rustic_core::{BytesList, FileType, Id, ReadBackend, RusticResult, WriteBackend};

use super::backend::to_rustic;
use super::format::{IndexFile, IndexedPack};
use super::pack_index::{PackIndex, StoredPack};
use super::store::RepositoryStore;
use super::tree_survey::TreeSurvey;

/// The name of such a file begins with its number.
const PACKS_PER_FILE: usize = 8;

pub(super) struct IndexView {
    store: RepositoryStore,
    /// As it was when the job began, and what the job has added.
    index: Mutex<PackIndex>,
}

impl IndexView {
    pub(super) fn load(store: RepositoryStore) -> Result<Arc<Self>> {
        Ok(Arc::new(Self { index: Mutex::new(PackIndex::load_for_backups(&store)?), store }))
    }

    /// Whether each list below `root` can be read, and each chunk is there. Lists that are altered leave the view.
    pub(super) fn has_whole_tree(&self, root: Id) -> Result<bool> {
        let mut index = self.index();
        index.locate_blobs();
        let survey = TreeSurvey::take(&self.store, &index, &[root])?;
        if !survey.failed_packs.is_empty() {
            // An altered list hides those below it, which may be altered too.
            index.packs.iter_mut().try_for_each(|pack| self.forget_altered_trees(pack))?;
        }
        Ok(survey.is_whole(&root))
    }

    fn forget_altered_trees(&self, pack: &mut StoredPack) -> Result<()> {
        for blob in std::mem::take(&mut pack.blobs) {
            if blob.kind == BlobType::Data || self.store.read_blob(pack.file, &blob)?.is_some() {
                pack.blobs.push(blob);
            }
        }
        Ok(())
    }

    fn make_file(&self, number: usize) -> Result<Bytes> {
        let to_entry =
            |pack: &StoredPack| IndexedPack { id: pack.file.id, blobs: pack.blobs.clone(), time: None };
        let packs = self
            .index()
            .packs
            .chunks(PACKS_PER_FILE)
            .nth(number)
            .into_iter()
            .flatten()
            .map(to_entry)
            .collect();
        Ok(self.store.cipher.seal_file(&IndexFile { packs, ..IndexFile::default() }, false)?.into())
    }

    fn add_file(&self, id: &Id, content: &[u8]) -> Result<()> {
        let file: IndexFile =
            self.store.cipher.unseal_file(id, content).context("a new index file cannot be read")?;
        let mut index = self.index();
        file.packs.into_iter().try_for_each(|pack| index.add_pack(pack.id, pack.blobs))
    }

    fn index(&self) -> MutexGuard<'_, PackIndex> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ReadBackend for IndexView {
    fn location(&self) -> String {
        self.store.backend.location()
    }

    fn list_with_size(&self, file_type: FileType) -> RusticResult<Vec<(Id, u32)>> {
        if file_type != FileType::Index {
            return self.store.backend.list_with_size(file_type);
        }
        let name = |number: u32| {
            let mut id = [0; 32];
            id[..size_of::<u32>()].copy_from_slice(&number.to_le_bytes());
            (Id::new(id), 0)
        };
        Ok((0..).take(self.index().packs.len().div_ceil(PACKS_PER_FILE)).map(name).collect())
    }

    fn read_full(&self, file_type: FileType, id: &Id) -> RusticResult<Bytes> {
        if file_type != FileType::Index {
            return self.store.backend.read_full(file_type, id);
        }
        self.make_file(id.as_u32() as usize).map_err(to_rustic)
    }

    fn read_partial(
        &self,
        file_type: FileType,
        id: &Id,
        is_cacheable: bool,
        offset: u32,
        length: u32,
    ) -> RusticResult<Bytes> {
        self.store.backend.read_partial(file_type, id, is_cacheable, offset, length)
    }

    fn warmup_path(&self, file_type: FileType, id: &Id) -> String {
        self.store.backend.warmup_path(file_type, id)
    }
}

impl WriteBackend for IndexView {
    fn write_bytes(
        &self,
        file_type: FileType,
        id: &Id,
        is_cacheable: bool,
        content: BytesList,
    ) -> RusticResult<()> {
        if file_type != FileType::Index {
            return self.store.backend.write_bytes(file_type, id, is_cacheable, content);
        }
        let content = content.into_vec().concat();
        self.add_file(id, &content).map_err(to_rustic)?;
        self.store.backend.write_bytes(file_type, id, is_cacheable, content.into())
    }

    fn remove(&self, file_type: FileType, id: &Id, is_cacheable: bool) -> RusticResult<()> {
        self.store.backend.remove(file_type, id, is_cacheable)
    }
}
