//! Writes what a survey has found to the target: new packs first, then index files, and only then removals.

use std::collections::BTreeMap;

use anyhow::Result;
use rustic_core::FileType;
use rustic_core::repofile::BlobType;

use super::survey::RepositorySurvey;
use crate::worker::format::{BLOBS_PER_INDEX_FILE, IndexFile, IndexedPack, NewPack, PackedBlob};
use crate::worker::pack_index::{PackIndex, PackState};
use crate::worker::store::{RepositoryStore, map_at_once};

/// As large as those of a backup.
const PACK_BYTES: usize = 4 << 20;

/// The number of a pack, and some of its blobs.
pub(super) type PackPart = (usize, Vec<PackedBlob>);

/// A damaged pack is removed once its intact blobs are copied. Otherwise `restic repair index` would take it back, and
/// backups would build on it again.
pub(super) fn repair(store: &RepositoryStore, survey: &mut RepositorySurvey) -> Result<()> {
    let RepositorySurvey { index, trees, .. } = survey;
    let find_rescued = |number: usize| {
        let is_missed = |blob: &PackedBlob| trees.needs(index, blob) && index.count_indexed_copies(blob) == 0;
        (number, Vec::from_iter(index.packs[number].blobs.iter().copied().filter(is_missed)))
    };
    let damaged = index.find_packs(|pack| pack.state == PackState::Damaged);
    let rescued =
        Vec::from_iter(damaged.into_iter().map(find_rescued).filter(|(_, blobs)| !blobs.is_empty()));
    copy_blobs(store, index, &rescued)?;
    save_index(store, index)
}

/// Copies blobs into new packs. A pack that fails to give one is damaged. After an error no new pack is left.
pub(super) fn copy_blobs(store: &RepositoryStore, index: &mut PackIndex, parts: &[PackPart]) -> Result<()> {
    let first_new = index.packs.len();
    let copied = write_packs(store, index, parts);
    if copied.is_err() {
        remove_packs(store, index, &Vec::from_iter(first_new..index.packs.len()))?;
    }
    for number in copied? {
        index.set_state(number, PackState::Damaged);
    }
    Ok(())
}

/// Returns the numbers of the packs that have failed to give a blob.
fn write_packs(store: &RepositoryStore, index: &mut PackIndex, parts: &[PackPart]) -> Result<Vec<usize>> {
    let mut open = BTreeMap::<BlobType, NewPack>::new();
    let mut damaged = Vec::new();
    for (number, blobs) in parts {
        let file = index.packs[*number].file;
        let content = store.read_surely(FileType::Pack, &file.id, file.size_bytes)?;
        for blob in blobs {
            let intact =
                blob.cut_from(&content).filter(|sealed| store.cipher.unseal_blob(blob, sealed).is_some());
            let Some(sealed) = intact else {
                damaged.push(*number);
                continue;
            };
            let pack = open.entry(blob.kind).or_default();
            pack.add(blob, sealed)?;
            if pack.size_bytes() >= PACK_BYTES {
                write_pack(store, index, std::mem::take(pack))?;
            }
        }
    }
    open.into_values()
        .filter(|pack| pack.size_bytes() > 0)
        .try_for_each(|pack| write_pack(store, index, pack))?;
    Ok(damaged)
}

fn write_pack(store: &RepositoryStore, index: &mut PackIndex, pack: NewPack) -> Result<()> {
    let (content, blobs) = pack.finish(&store.cipher)?;
    index.add_pack(store.write(FileType::Pack, content)?, blobs)
}

pub(super) fn remove_packs(store: &RepositoryStore, index: &mut PackIndex, numbers: &[usize]) -> Result<()> {
    map_at_once(numbers, |number| store.backend.remove_file(FileType::Pack, &index.packs[*number].file.id))?;
    for number in numbers {
        index.set_state(*number, PackState::Removed);
    }
    Ok(())
}

/// Replaces the stale index files, and removes the damaged packs.
pub(super) fn save_index(store: &RepositoryStore, index: &mut PackIndex) -> Result<()> {
    let unsaved = index.find_packs(|pack| {
        matches!(pack.state, PackState::Indexed | PackState::Marked(_))
            && pack.index_file.is_none_or(|file| index.stale_files.contains(&file))
    });
    let mut batch = Vec::new();
    let mut blob_count = 0;
    for number in unsaved {
        batch.push(number);
        blob_count += index.packs[number].blobs.len();
        if blob_count >= BLOBS_PER_INDEX_FILE {
            write_index_file(store, index, &std::mem::take(&mut batch))?;
            blob_count = 0;
        }
    }
    if !batch.is_empty() {
        write_index_file(store, index, &batch)?;
    }
    let damaged = index.find_packs(|pack| pack.state == PackState::Damaged);
    remove_packs(store, index, &damaged)?;
    let stale = Vec::from_iter(std::mem::take(&mut index.stale_files));
    map_at_once(&stale, |id| store.backend.remove_file(FileType::Index, id)).map(drop)
}

fn write_index_file(store: &RepositoryStore, index: &mut PackIndex, numbers: &[usize]) -> Result<()> {
    let mut file = IndexFile::default();
    for pack in numbers.iter().map(|number| &index.packs[*number]) {
        let entry = IndexedPack { id: pack.file.id, blobs: pack.blobs.clone(), time: None };
        match pack.state {
            PackState::Marked(time) => file.packs_to_delete.push(IndexedPack { time: Some(time), ..entry }),
            _ => file.packs.push(entry),
        }
    }
    let id = store.write(FileType::Index, store.cipher.seal_file(&file, store.may_compress)?)?;
    for number in numbers {
        index.packs[*number].index_file = Some(id);
    }
    Ok(())
}
