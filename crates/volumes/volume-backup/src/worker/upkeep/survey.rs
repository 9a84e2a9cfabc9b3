//! Finds out what the snapshots need, and which packs really have it. It changes nothing at the target.

use anyhow::{Result, bail, ensure};
use rustic_core::{FileType, Id};

use crate::worker::format::{self, PackedBlob, hash};
use crate::worker::pack_index::{PackIndex, PackState, StoredPack};
use crate::worker::store::{RepositoryStore, WRONG_RANGES, map_at_once};
use crate::worker::tree_survey::TreeSurvey;

/// The trees are read again after a pack has failed to give one.
const MAX_ROUNDS: usize = 4;

pub(super) struct RepositorySurvey {
    /// Each blob that is needed and intact is in a pack that is indexed or damaged.
    pub(super) index: PackIndex,
    pub(super) trees: TreeSurvey,
    pub(super) damaged_snapshots: Vec<Id>,
    /// A pack is damaged, and only a read of its data shows that.
    pub(super) has_hidden_damage: bool,
}

impl RepositorySurvey {
    /// `choose_packs` gives the numbers of those whose data is read back.
    pub(super) fn take(
        store: &RepositoryStore,
        choose_packs: impl FnOnce(&PackIndex) -> Vec<usize>,
    ) -> Result<Self> {
        store.prove_ranges()?;
        let snapshots = Vec::from_iter(store.backend.list_files(FileType::Snapshot)?);
        let roots = map_at_once(&snapshots, |(id, size_bytes)| {
            Ok(store.find_root(id, &store.read_surely(FileType::Snapshot, id, *size_bytes)?))
        })?;
        let mut index = PackIndex::load(store)?;
        index.read_headers(store)?;
        let chosen = choose_packs(&index);
        let verdicts = map_at_once(&chosen, |number| reads_back(store, &index.packs[*number]))?;
        let mut failed = Vec::new();
        for (number, is_sound) in chosen.into_iter().zip(verdicts) {
            if !is_sound && !index.packs[number].is_suspect {
                index.packs[number].is_suspect = true;
                failed.push(number);
            }
        }
        let trees = survey_trees(store, &mut index, &Vec::from_iter(roots.iter().flatten().copied()))?;
        index_needed_packs(&mut index, &trees);
        let damaged =
            snapshots.iter().zip(roots).filter(|(_, root)| !root.is_some_and(|root| trees.is_whole(&root)));
        let damaged_snapshots = damaged.map(|((id, _), _)| *id).collect();
        let has_hidden_damage = failed.iter().any(|number| index.packs[*number].state == PackState::Damaged);
        Ok(Self { index, trees, damaged_snapshots, has_hidden_damage })
    }
}

/// Reads each blob as a restore does.
fn reads_back(store: &RepositoryStore, pack: &StoredPack) -> Result<bool> {
    for blob in &pack.blobs {
        if store.read_blob(pack.file, blob)?.is_none() {
            return Ok(false);
        }
    }
    Ok(store.read_header(pack.file)?.is_some_and(|blobs| blobs == pack.blobs))
}

fn survey_trees(store: &RepositoryStore, index: &mut PackIndex, roots: &[Id]) -> Result<TreeSurvey> {
    for _ in 0..MAX_ROUNDS {
        for number in index.find_packs(|pack| pack.is_suspect) {
            examine(store, index, number)?;
        }
        index.locate_blobs();
        let trees = TreeSurvey::take(store, index, roots)?;
        if trees.failed_packs.is_empty() {
            return Ok(trees);
        }
        for number in trees.failed_packs {
            index.packs[number].is_suspect = true;
        }
    }
    bail!("the target does not give the same bytes each time: check it, and that nothing else writes there")
}

/// Decides from the whole file whether the fault lies with the pack, with the index or with the way of reading.
fn examine(store: &RepositoryStore, index: &mut PackIndex, number: usize) -> Result<()> {
    let file = index.packs[number].file;
    let content = store.read_surely(FileType::Pack, &file.id, file.size_bytes)?;
    let header = format::read_header(&store.cipher, &content, file.size_bytes);
    ensure!(store.read_header(file)? == header, WRONG_RANGES);
    let is_original = hash(&content) == file.id;
    let listed = if is_original { header.unwrap_or_default() } else { index.packs[number].blobs.clone() };
    let mut intact: Vec<PackedBlob> = Vec::new();
    for blob in &listed {
        let Some(sealed) = blob.cut_from(&content) else { continue };
        if store.cipher.unseal_blob(blob, sealed).is_some() {
            ensure!(store.read_sealed(file, blob)?.as_deref() == Some(sealed), WRONG_RANGES);
            intact.push(*blob);
        }
    }
    if !is_original || intact.len() < listed.len() {
        index.set_state(number, PackState::Damaged);
    } else if listed.is_empty() && index.packs[number].state == PackState::Indexed {
        index.set_state(number, PackState::Unindexed);
    }
    index.set_blobs(number, intact);
    index.packs[number].is_suspect = false;
    Ok(())
}

/// What an interrupted backup has left stays outside the index.
fn index_needed_packs(index: &mut PackIndex, trees: &TreeSurvey) {
    for number in index.find_packs(|pack| matches!(pack.state, PackState::Unindexed | PackState::Marked(_))) {
        let is_missed = |blob: &PackedBlob| trees.needs(index, blob) && index.count_indexed_copies(blob) == 0;
        if index.packs[number].blobs.iter().any(is_missed) {
            index.set_state(number, PackState::Indexed);
        }
    }
}
