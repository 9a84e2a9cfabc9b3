//! Finds what some trees need, and which of them lack anything. It reads each tree once, however many share it.

use std::collections::{BTreeSet, HashMap, HashSet};

use anyhow::Result;
use rustic_core::Id;
use rustic_core::repofile::BlobType;
use serde::Deserialize;

use super::format::PackedBlob;
use super::pack_index::PackIndex;
use super::store::RepositoryStore;

/// It holds until the blobs of the index are located again.
pub(super) struct TreeSurvey {
    /// By the numbers of the blobs.
    needed: Vec<bool>,
    /// They, or something below them, cannot be read.
    damaged: HashSet<Id>,
    /// The numbers of the packs that have failed to give a tree.
    pub(super) failed_packs: BTreeSet<usize>,
}

#[derive(Deserialize)]
struct TreeLinks {
    nodes: Option<Vec<NodeLinks>>,
}

#[derive(Deserialize)]
struct NodeLinks {
    content: Option<Vec<Id>>,
    subtree: Option<Id>,
}

impl TreeSurvey {
    pub(super) fn take(store: &RepositoryStore, index: &PackIndex, roots: &[Id]) -> Result<Self> {
        let needed = vec![false; index.count_copies()];
        let mut survey = Self { needed, damaged: HashSet::new(), failed_packs: BTreeSet::new() };
        let mut parents: HashMap<Id, Vec<Id>> = roots.iter().map(|root| (*root, Vec::new())).collect();
        let mut level = Vec::from_iter(parents.keys().copied());
        let mut damaged = Vec::new();
        while !level.is_empty() {
            // Neighbours in a pack come with one call.
            level.sort_by_cached_key(|tree| {
                index.find_copies(BlobType::Tree, *tree).next().map(|(pack, blob)| (pack, blob.offset))
            });
            for tree in std::mem::take(&mut level) {
                let nodes = survey.read_tree(store, index, tree)?;
                let mut is_whole = nodes.is_some();
                for node in nodes.into_iter().flatten() {
                    for chunk in node.content.into_iter().flatten() {
                        is_whole &= survey.note_need(index, BlobType::Data, chunk);
                    }
                    let Some(subtree) = node.subtree else { continue };
                    let add_to_level = || {
                        level.push(subtree);
                        Vec::new()
                    };
                    parents.entry(subtree).or_insert_with(add_to_level).push(tree);
                }
                if !is_whole {
                    damaged.push(tree);
                }
            }
        }
        while let Some(tree) = damaged.pop() {
            survey.damaged.insert(tree);
            damaged.extend(parents.remove(&tree).unwrap_or_default());
        }
        Ok(survey)
    }

    pub(super) fn is_whole(&self, root: &Id) -> bool {
        !self.damaged.contains(root)
    }

    pub(super) fn needs(&self, index: &PackIndex, blob: &PackedBlob) -> bool {
        index.find_number(blob.kind, blob.id).is_some_and(|number| self.needed[number])
    }

    /// Returns whether the index has the blob.
    fn note_need(&mut self, index: &PackIndex, kind: BlobType, id: Id) -> bool {
        let Some(number) = index.find_number(kind, id) else { return false };
        self.needed[number] = true;
        true
    }

    /// Reads every copy, since restic and rustic may take any of them.
    fn read_tree(
        &mut self,
        store: &RepositoryStore,
        index: &PackIndex,
        id: Id,
    ) -> Result<Option<Vec<NodeLinks>>> {
        self.note_need(index, BlobType::Tree, id);
        let mut intact = None;
        for (pack, blob) in index.find_copies(BlobType::Tree, id) {
            match store.read_blob(index.packs[pack].file, blob)? {
                Some(json) => intact = Some(json),
                None => drop(self.failed_packs.insert(pack)),
            }
        }
        let links = intact.and_then(|json| serde_json::from_slice::<TreeLinks>(&json).ok());
        Ok(links.map(|links| links.nodes.unwrap_or_default()))
    }
}
