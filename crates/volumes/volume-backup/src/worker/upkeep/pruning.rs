//! Frees what no snapshot needs. A damaged snapshot keeps all that can still be reached from it.
//!
//! It removes before it writes, so it also works on a target that is full.

use std::cmp::Reverse;

use anyhow::Result;
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::BlobType;
use xebec_node_rpc::v1::JobResult;

use super::prune_plan::{PackFate, PackUse, plan_pruning};
use super::repair::{PackPart, copy_blobs, remove_packs, repair, save_index};
use super::survey::RepositorySurvey;
use crate::worker::format::PackedBlob;
use crate::worker::pack_index::{PackIndex, PackState, StoredPack};
use crate::worker::store::RepositoryStore;

/// Each backup adds an index file, and each job reads all of them. So the small ones are merged.
const SMALL_INDEX_FILE_BYTES: u32 = 256 << 10;

pub(crate) fn prune(store: &RepositoryStore, grace_seconds: u32) -> Result<JobResult> {
    let grace = SignedDuration::from_secs(grace_seconds.into());
    // Of two copies only one stays, and it must not be an altered one.
    let find_doubled = |index: &PackIndex| {
        let is_doubled =
            |blob: &PackedBlob| blob.kind == BlobType::Data && index.count_indexed_copies(blob) > 1;
        index.find_packs(|pack| {
            !grace.is_zero() && pack.state == PackState::Indexed && pack.blobs.iter().any(is_doubled)
        })
    };
    let mut survey = RepositorySurvey::take(store, find_doubled)?;
    let (uses, kept_positions) = measure_packs(&survey);
    let now = Timestamp::now();
    let mut removed = Vec::new();
    let mut rewritten: Vec<PackPart> = Vec::new();
    for (number, fate) in plan_pruning(&uses, now, grace).into_iter().enumerate() {
        match fate {
            PackFate::Stay => {}
            PackFate::Mark => survey.index.set_state(number, PackState::Marked(now)),
            PackFate::Remove => removed.push(number),
            PackFate::Rewrite => {
                let blobs = survey.index.packs[number].blobs.iter().zip(&kept_positions[number]);
                rewritten
                    .push((number, blobs.filter(|(_, is_kept)| **is_kept).map(|(blob, _)| *blob).collect()));
            }
        }
    }
    remove_packs(store, &mut survey.index, &removed)?;
    let small_files =
        survey.index.files.iter().filter(|(_, size_bytes)| **size_bytes < SMALL_INDEX_FILE_BYTES);
    let small_files = Vec::from_iter(small_files.map(|(id, _)| *id));
    if !grace.is_zero() && small_files.len() > 1 {
        survey.index.stale_files.extend(small_files);
    }
    // The marks are saved first, so that their grace runs even if the new packs find no room.
    repair(store, &mut survey)?;
    let mut index = survey.index;
    if let Err(error) = copy_blobs(store, &mut index, &rewritten) {
        let warning = format!("packs that are partly unused cannot be rewritten: {error:#}");
        return Ok(JobResult { warning, ..JobResult::default() });
    }
    for (number, _) in rewritten {
        if index.packs[number].state == PackState::Indexed {
            index.set_state(number, PackState::Marked(now));
        }
    }
    save_index(store, &mut index)?;
    Ok(JobResult::default())
}

/// Gives each needed blob to one indexed pack, the fullest first. Also returns which of its blobs each pack keeps.
fn measure_packs(RepositorySurvey { index, trees, .. }: &RepositorySurvey) -> (Vec<PackUse>, Vec<Vec<bool>>) {
    let length = |blob: &PackedBlob| u64::from(blob.length);
    let measure = |pack: &StoredPack| PackUse {
        state: pack.state,
        kind: pack.blobs.first().map_or(BlobType::Data, |blob| blob.kind),
        total_bytes: pack.blobs.iter().map(length).sum(),
        needed_bytes: pack.blobs.iter().filter(|blob| trees.needs(index, blob)).map(length).sum(),
        kept_bytes: 0,
    };
    let mut uses = Vec::from_iter(index.packs.iter().map(measure));
    let mut indexed = index.find_packs(|pack| pack.state == PackState::Indexed);
    indexed.sort_by_key(|number| Reverse(uses[*number].needed_bytes));
    let mut has_keeper = vec![false; index.count_copies()];
    let mut kept_positions = vec![Vec::new(); uses.len()];
    for number in indexed {
        for blob in &index.packs[number].blobs {
            let take = |blob_number: usize| !std::mem::replace(&mut has_keeper[blob_number], true);
            let is_kept = trees.needs(index, blob) && index.find_number(blob.kind, blob.id).is_some_and(take);
            if is_kept {
                uses[number].kept_bytes += length(blob);
            }
            kept_positions[number].push(is_kept);
        }
    }
    (uses, kept_positions)
}
