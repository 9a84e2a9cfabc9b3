//! Frees the space of forgotten records, by moving the other frames out of their segments.

use std::collections::BTreeMap;
use std::io;

use xebec_history::{HistoryIndex, IndexEntry};

use super::segments::{FrameAge, FrameLocation, SegmentFiles};

/// About how many steps a compaction may take. Each reads the whole index, so a large history takes larger ones.
const MAX_STEPS: usize = 32;
const MIN_SEGMENTS_PER_STEP: usize = 4;

/// Empties some of the segments that hold forgotten records, for the next commit to delete. Returns whether more
/// are left.
pub(super) fn step(files: &mut SegmentFiles, index: &mut HistoryIndex<FrameLocation>) -> io::Result<bool> {
    let mut kept = BTreeMap::<u32, Vec<_>>::new();
    for entry in index.entries_mut() {
        kept.entry(entry.location.segment).or_default().push(entry);
    }
    let mut sparse = Vec::new();
    for (segment, length) in files.lengths.clone() {
        let entries = kept.remove(&segment).unwrap_or_default();
        if entries.iter().map(|entry| entry.bytes).sum::<u32>() == length {
            continue;
        }
        files.close_segment(segment);
        if entries.is_empty() {
            files.lengths.remove(&segment);
        } else {
            sparse.push((segment, entries));
        }
    }
    let count = MIN_SEGMENTS_PER_STEP.max(files.lengths.len() / MAX_STEPS);
    let has_more = sparse.len() > count;
    for (segment, entries) in sparse.into_iter().take(count) {
        move_frames(files, segment, entries)?;
    }
    Ok(has_more)
}

fn move_frames(
    files: &mut SegmentFiles,
    segment: u32,
    mut entries: Vec<&mut IndexEntry<FrameLocation>>,
) -> io::Result<()> {
    entries.sort_by_key(|entry| entry.location.offset);
    let start = entries[0].location;
    let mut frames = files.read(start, files.lengths[&segment] - start.offset)?;
    let mut length = 0;
    for entry in &entries {
        let from = (entry.location.offset - start.offset) as usize;
        let bytes = entry.bytes as usize;
        frames.copy_within(from..from + bytes, length);
        length += bytes;
    }
    let mut location = files.end(FrameAge::Old);
    let newest = entries.iter().map(|entry| entry.revision).max();
    files.append(FrameAge::Old, &frames[..length], newest.unwrap_or(0))?;
    for entry in entries {
        entry.location = location;
        location.offset += entry.bytes;
    }
    files.lengths.remove(&segment);
    Ok(())
}
