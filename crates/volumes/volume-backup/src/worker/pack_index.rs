//! Which blobs the target really has: what its index files say, less the packs that it does not list.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use anyhow::{Result, bail};
use bytes::Bytes;
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::BlobType;
use rustic_core::{FileType, Id};

use super::format::{IndexFile, IndexedPack, PackedBlob, pack_bytes};
use super::store::{PackFile, RepositoryStore, map_at_once};
use crate::worker_channel::MAX_OPEN_CALLS;

/// A pruning replaces index files while a restore reads them.
const MAX_LOADS: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PackState {
    /// Backups may build on it.
    Indexed,
    /// It waits for its removal, since this time.
    Marked(Timestamp),
    /// Its backup has not finished, or its index file is lost.
    Unindexed,
    /// It is cut or altered. Only the blobs that are intact are listed.
    Damaged,
    Removed,
}

pub(super) struct StoredPack {
    pub(super) file: PackFile,
    pub(super) state: PackState,
    /// In their order in the pack. Empty while they are unknown.
    pub(super) blobs: Vec<PackedBlob>,
    /// Its size is wrong, or a read has failed.
    pub(super) is_suspect: bool,
    /// The index file that says all this.
    pub(super) index_file: Option<Id>,
}

/// One copy of a blob. Copies are ordered by the first bytes of their IDs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BlobPlace {
    id_start: u32,
    pack: u32,
    position: u32,
}

#[derive(Default)]
pub(super) struct PackIndex {
    /// After a change to their blobs, call [`Self::locate_blobs`].
    pub(super) packs: Vec<StoredPack>,
    /// The size of each index file.
    pub(super) files: BTreeMap<Id, u32>,
    /// The index files that cannot be read, or say what is no longer so.
    pub(super) stale_files: BTreeSet<Id>,
    places: Vec<BlobPlace>,
}

impl PackIndex {
    pub(super) fn load(store: &RepositoryStore) -> Result<Self> {
        for _ in 0..MAX_LOADS {
            if let Some(index) = Self::try_load(store)? {
                return Ok(index);
            }
        }
        bail!(
            "the target lists index files that it does not have: check it, and that nothing else writes there"
        )
    }

    /// Only the packs on which a backup may build.
    pub(super) fn load_for_backups(store: &RepositoryStore) -> Result<Self> {
        let mut index = Self::load(store)?;
        index.packs.retain(|pack| pack.state == PackState::Indexed && !pack.is_suspect);
        index.locate_blobs();
        Ok(index)
    }

    /// `None` if an index file is removed meanwhile.
    fn try_load(store: &RepositoryStore) -> Result<Option<Self>> {
        // A pack is written before its index file, so in this order no new pack looks lost.
        let files = store.backend.list_files(FileType::Index)?;
        let to_pack = |(id, size_bytes)| StoredPack {
            file: PackFile { id, size_bytes },
            state: PackState::Unindexed,
            blobs: Vec::new(),
            is_suspect: false,
            index_file: None,
        };
        let packs = store.backend.list_files(FileType::Pack)?.into_iter().map(to_pack).collect();
        let mut index = Self { packs, ..Self::default() };
        let mut disputed = HashMap::new();
        for batch in Vec::from_iter(&files).chunks(MAX_OPEN_CALLS) {
            let contents = map_at_once(batch, |(id, size)| store.read_listed(FileType::Index, id, **size))?;
            for ((id, _), content) in batch.iter().zip(contents) {
                let Some(content) = content else { return Ok(None) };
                match store.cipher.unseal_file(id, &content) {
                    Some(file) => index.add_file(**id, file, &mut disputed),
                    None => drop(index.stale_files.insert(**id)),
                }
            }
        }
        // Where two index files differ, only the pack itself can tell.
        for (number, _) in disputed.into_iter().filter(|(_, differs)| *differs) {
            index.set_state(number, PackState::Unindexed);
            index.packs[number].blobs = Vec::new();
        }
        for pack in &mut index.packs {
            pack.is_suspect =
                !pack.blobs.is_empty() && pack_bytes(&pack.blobs) != u64::from(pack.file.size_bytes);
        }
        index.files = files;
        index.locate_blobs();
        Ok(Some(index))
    }

    /// `repeated` gets each pack that has several entries, and whether their blobs differ.
    fn add_file(&mut self, id: Id, file: IndexFile, repeated: &mut HashMap<usize, bool>) {
        let indexed = file.packs.into_iter().map(|entry| (PackState::Indexed, entry));
        let mark = |entry: IndexedPack| (PackState::Marked(entry.time.unwrap_or(Timestamp::MAX)), entry);
        for (state, IndexedPack { id: pack_id, mut blobs, .. }) in
            indexed.chain(file.packs_to_delete.into_iter().map(mark))
        {
            let Ok(number) = self.packs.binary_search_by_key(&pack_id, |pack| pack.file.id) else {
                self.stale_files.insert(id);
                continue;
            };
            let pack = &mut self.packs[number];
            blobs.sort_unstable_by_key(|blob| blob.offset);
            blobs.shrink_to_fit();
            if let Some(other) = pack.index_file.replace(id) {
                self.stale_files.extend([id, other]);
                *repeated.entry(number).or_default() |=
                    !pack.blobs.is_empty() && !blobs.is_empty() && pack.blobs != blobs;
            }
            if pack.state != PackState::Indexed {
                pack.state = state;
            }
            if pack.blobs.is_empty() {
                pack.blobs = blobs;
            }
        }
    }

    /// Asks the packs themselves for the blobs that no index file lists.
    pub(super) fn read_headers(&mut self, store: &RepositoryStore) -> Result<()> {
        let unknown = self.find_packs(|pack| pack.blobs.is_empty());
        let headers = map_at_once(&unknown, |number| store.read_header(self.packs[*number].file))?;
        for (number, header) in unknown.into_iter().zip(headers) {
            match header {
                Some(blobs) => self.set_blobs(number, blobs),
                None => self.packs[number].is_suspect = true,
            }
        }
        self.locate_blobs();
        Ok(())
    }

    /// An index of only some blobs, without the packs that have none of them.
    pub(super) fn select(&self, is_selected: impl Fn(&PackedBlob) -> bool) -> Self {
        let select = |pack: &StoredPack| {
            let blobs = Vec::from_iter(pack.blobs.iter().copied().filter(&is_selected));
            (!blobs.is_empty()).then_some(StoredPack { blobs, ..*pack })
        };
        let mut selected = Self { packs: self.packs.iter().filter_map(select).collect(), ..Self::default() };
        selected.locate_blobs();
        selected
    }

    /// Adds a pack that this job has written.
    pub(super) fn add_pack(&mut self, id: Id, blobs: Vec<PackedBlob>) -> Result<()> {
        let file = PackFile { id, size_bytes: pack_bytes(&blobs).try_into()? };
        self.packs.push(StoredPack {
            file,
            state: PackState::Indexed,
            blobs,
            is_suspect: false,
            index_file: None,
        });
        Ok(())
    }

    pub(super) fn set_state(&mut self, number: usize, state: PackState) {
        let pack = &mut self.packs[number];
        pack.state = state;
        self.stale_files.extend(pack.index_file.take());
    }

    pub(super) fn set_blobs(&mut self, number: usize, blobs: Vec<PackedBlob>) {
        let pack = &mut self.packs[number];
        if pack.blobs != blobs {
            pack.blobs = blobs;
            self.stale_files.extend(pack.index_file.take());
        }
    }

    pub(super) fn find_packs(&self, is_wanted: impl Fn(&StoredPack) -> bool) -> Vec<usize> {
        (0..self.packs.len()).filter(|number| is_wanted(&self.packs[*number])).collect()
    }

    /// The numbers of blobs change.
    pub(super) fn locate_blobs(&mut self) {
        self.places.clear();
        self.places.reserve_exact(self.packs.iter().map(|pack| pack.blobs.len()).sum());
        for (pack, stored) in (0..).zip(&self.packs) {
            let place = |(position, blob): (u32, &PackedBlob)| BlobPlace {
                id_start: blob.id.as_u32(),
                pack,
                position,
            };
            self.places.extend((0..).zip(&stored.blobs).map(place));
        }
        self.places.sort_unstable();
    }

    /// The number of each blob is less than this.
    pub(super) fn count_copies(&self) -> usize {
        self.places.len()
    }

    /// All copies of a blob have one number. `None` if there is no copy.
    pub(super) fn find_number(&self, kind: BlobType, id: Id) -> Option<usize> {
        self.find_places(kind, id).next()
    }

    /// Each copy of a blob, with the number of its pack.
    pub(super) fn find_copies(&self, kind: BlobType, id: Id) -> impl Iterator<Item = (usize, &PackedBlob)> {
        self.find_places(kind, id).map(|place| self.copy_at(place))
    }

    pub(super) fn count_indexed_copies(&self, blob: &PackedBlob) -> usize {
        let copies = self.find_copies(blob.kind, blob.id);
        copies.filter(|(pack, _)| self.packs[*pack].state == PackState::Indexed).count()
    }

    /// From the first copy that is intact.
    pub(super) fn read_blob(&self, store: &RepositoryStore, kind: BlobType, id: Id) -> Result<Option<Bytes>> {
        let read =
            |(pack, blob): (usize, &PackedBlob)| store.read_blob(self.packs[pack].file, blob).transpose();
        self.find_copies(kind, id).find_map(read).transpose()
    }

    fn find_places(&self, kind: BlobType, id: Id) -> impl Iterator<Item = usize> {
        let first = self.places.partition_point(|place| place.id_start < id.as_u32());
        let alike =
            (first..self.places.len()).take_while(move |place| self.places[*place].id_start == id.as_u32());
        alike.filter(move |place| {
            let (_, blob) = self.copy_at(*place);
            blob.id == id && blob.kind == kind
        })
    }

    fn copy_at(&self, place: usize) -> (usize, &PackedBlob) {
        let BlobPlace { pack, position, .. } = self.places[place];
        (pack as usize, &self.packs[pack as usize].blobs[position as usize])
    }
}
