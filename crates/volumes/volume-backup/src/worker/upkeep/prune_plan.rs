//! Decides what a pruning does with each pack.
//!
//! A restore that runs meanwhile knows only the places that blobs had when it began. So a pack with a blob that any
//! snapshot needs is first marked, and removed after a grace. Without a grace it stays as it is.

use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::{ALL_BLOB_TYPES, BlobType};

use crate::worker::pack_index::PackState;

/// Packs are rewritten until at most a twentieth of the data is unused.
const UNUSED_SHARE: u64 = 20;
/// One pruning rewrites a tenth of the data, or this much if that is more.
const REWRITTEN_SHARE: u64 = 10;
const MIN_REWRITTEN_BYTES: u64 = 16 << 20;
/// Each backup leaves a small pack of each kind. So many of them are merged.
const SMALL_PACK_BYTES: u64 = 1 << 20;
const MIN_MERGED_PACKS: usize = 10;

#[derive(Clone, Copy)]
pub(super) struct PackUse {
    pub(super) state: PackState,
    pub(super) kind: BlobType,
    /// Of all its blobs.
    pub(super) total_bytes: u64,
    /// Of the blobs that a snapshot needs.
    pub(super) needed_bytes: u64,
    /// Of those among them that no other pack keeps.
    pub(super) kept_bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PackFate {
    Stay,
    Mark,
    /// What it keeps goes into a new pack, and it is marked.
    Rewrite,
    Remove,
}

pub(super) fn plan_pruning(packs: &[PackUse], now: Timestamp, grace: SignedDuration) -> Vec<PackFate> {
    if grace.is_zero() {
        return packs.iter().map(decide_without_grace).collect();
    }
    let decide = |pack: &PackUse| match pack.state {
        PackState::Unindexed => PackFate::Mark,
        PackState::Indexed if pack.kept_bytes == 0 => PackFate::Mark,
        // The clock was ahead.
        PackState::Marked(since) if since > now => PackFate::Mark,
        PackState::Marked(since) if now.duration_since(since) >= grace => PackFate::Remove,
        _ => PackFate::Stay,
    };
    let mut fates = Vec::from_iter(packs.iter().map(decide));
    for number in choose_rewritten(packs) {
        fates[number] = PackFate::Rewrite;
    }
    fates
}

fn decide_without_grace(pack: &PackUse) -> PackFate {
    if pack.state == PackState::Unindexed || pack.needed_bytes == 0 {
        PackFate::Remove
    } else {
        PackFate::Stay
    }
}

fn choose_rewritten(packs: &[PackUse]) -> Vec<usize> {
    let mut used = Vec::from_iter((0..packs.len()).filter(|number| packs[*number].kept_bytes > 0));
    used.sort_by_key(|number| packs[*number].kept_bytes * 1000 / packs[*number].total_bytes);
    let kept_bytes: u64 = packs.iter().map(|pack| pack.kept_bytes).sum();
    let mut unused_bytes = used.iter().map(|number| packs[*number].total_bytes).sum::<u64>() - kept_bytes;
    let mut left_bytes = (kept_bytes / REWRITTEN_SHARE).max(MIN_REWRITTEN_BYTES);
    let is_small = |pack: &PackUse| pack.total_bytes < SMALL_PACK_BYTES;
    let has_many_small = |kind: &BlobType| {
        let small =
            used.iter().map(|number| &packs[*number]).filter(|pack| pack.kind == *kind && is_small(pack));
        small.count() >= MIN_MERGED_PACKS
    };
    let merged_kinds = Vec::from_iter(ALL_BLOB_TYPES.into_iter().filter(has_many_small));
    used.retain(|number| {
        let pack = &packs[*number];
        let is_wasteful = unused_bytes > kept_bytes / UNUSED_SHARE && pack.kept_bytes < pack.total_bytes;
        let is_merged = is_small(pack) && merged_kinds.contains(&pack.kind);
        let is_chosen = left_bytes > 0 && (is_wasteful || is_merged);
        if is_chosen {
            left_bytes = left_bytes.saturating_sub(pack.kept_bytes);
            unused_bytes -= pack.total_bytes - pack.kept_bytes;
        }
        is_chosen
    });
    used
}

#[cfg(test)]
mod tests {
    use super::PackFate::{Mark, Remove, Rewrite, Stay};
    use super::*;

    const HOUR: SignedDuration = SignedDuration::from_hours(1);
    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn pack(state: PackState, needed_percent: u64, kept_percent: u64) -> PackUse {
        let [total_bytes, needed_bytes, kept_bytes] =
            [100, needed_percent, kept_percent].map(|share| share * 40_000);
        PackUse { state, kind: BlobType::Data, total_bytes, needed_bytes, kept_bytes }
    }

    #[test]
    fn a_pack_that_a_restore_may_read_is_removed_only_after_a_grace() {
        let marked = |hours: i32| PackState::Marked(NOW + HOUR * hours);
        for (pack, with_grace, without_grace) in [
            (pack(PackState::Indexed, 100, 100), Stay, Stay),
            (pack(PackState::Indexed, 50, 50), Rewrite, Stay),
            (pack(PackState::Indexed, 100, 0), Mark, Stay),
            (pack(PackState::Indexed, 0, 0), Mark, Remove),
            (pack(PackState::Unindexed, 100, 0), Mark, Remove),
            (pack(marked(0), 0, 0), Stay, Remove),
            (pack(marked(-1), 50, 0), Remove, Stay),
            (pack(marked(9000), 0, 0), Mark, Remove),
        ] {
            let fates = [HOUR, SignedDuration::ZERO].map(|grace| plan_pruning(&[pack], NOW, grace)[0]);
            assert_eq!(fates, [with_grace, without_grace], "{:?}", pack.state);
        }
    }

    #[test]
    fn the_emptiest_packs_are_rewritten_and_many_small_ones_merged() {
        let packs = [95, 10, 100, 60].map(|percent| pack(PackState::Indexed, percent, percent));
        assert_eq!(plan_pruning(&packs, NOW, HOUR), [Stay, Rewrite, Stay, Rewrite]);
        let small = PackUse { total_bytes: 900, needed_bytes: 900, kept_bytes: 900, ..packs[2] };
        assert_eq!(plan_pruning(&[small; 9], NOW, HOUR), [Stay; 9]);
        assert_eq!(plan_pruning(&[small; 10], NOW, HOUR), [Rewrite; 10]);
    }
}
