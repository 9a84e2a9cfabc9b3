//! The regular comparison of a volume's copies. The secondary's node runs it while both are current.
//!
//! It only reports, because nothing tells which copy is right. DRBD marks the blocks that differ, and copies them from
//! the primary when the two connect anew. So the secondary's node saves its own ones.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::record::CopySide;

/// What DRBD marks as a whole.
pub const BLOCK_BYTES: u64 = 4096;
/// More marks than these are no false alarm.
pub const MAX_SUSPECT_BLOCKS: u64 = 256;
const INTERVAL: SignedDuration = SignedDuration::from_hours(7 * 24);

/// What the last comparison has found, and what a user asks for. No decision about data depends on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CopyComparison {
    /// It stays until a comparison has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<ComparisonTask>,
    /// By the clock of the node that has compared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// The most that was found since the last repair. A resync may have made the copies equal, but not right.
    pub differing_bytes: u64,
    /// The comparison ends with this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspicion: Option<BlockSuspicion>,
}

/// Marked blocks that may be a false alarm. A pod can change a buffer while it is being written, so that the copies get
/// different bytes. It then writes the block again, but DRBD never takes a mark back.
///
/// So the comparing node reads each block, then its peer does, and then the first one again. A block differs only if the
/// peer has other bytes, and no write has come in between.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BlockSuspicion {
    raised_by: CopySide,
    is_answered: bool,
    /// As the comparing node has read them first.
    blocks: Vec<SuspectBlock>,
}

/// A block of one copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuspectBlock {
    /// Counted from the start of the device.
    pub number: u64,
    /// Of its content.
    pub digest: u64,
}

impl BlockSuspicion {
    /// From the first reading.
    #[must_use]
    pub fn new(raised_by: CopySide, blocks: Vec<SuspectBlock>) -> Self {
        Self { raised_by, is_answered: false, blocks }
    }

    /// Whether the next reading is the last one.
    #[must_use]
    pub fn is_answered(&self) -> bool {
        self.is_answered
    }

    /// Whose turn it is.
    #[must_use]
    pub fn find_next_reader(&self) -> CopySide {
        if self.is_answered { self.raised_by } else { self.raised_by.peer() }
    }

    /// Those of the blocks that are still suspect.
    #[must_use]
    pub fn list_numbers(&self) -> Vec<u64> {
        self.blocks.iter().map(|block| block.number).collect()
    }

    /// `read` has the blocks as [the next reader](Self::find_next_reader) finds them.
    #[must_use]
    pub fn after_reading(mut self, read: &[SuspectBlock]) -> Self {
        // The peer clears those that it has too, and the first node those that have changed.
        self.blocks.retain(|block| read.contains(block) == self.is_answered);
        Self { is_answered: true, ..self }
    }
}

/// What the nodes do about the differences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ComparisonTask {
    /// The secondary's node reads both copies.
    Compare,
    /// The primary's node overwrites the other copy's differing blocks. A comparison follows.
    Repair,
}

impl CopyComparison {
    /// What is asked for, or else due.
    #[must_use]
    pub fn find_due_task(&self, created_at: Timestamp, now: Timestamp) -> Option<ComparisonTask> {
        // A clock that was set back must not put it off for years.
        let is_old = now.duration_since(self.finished_at.unwrap_or(created_at)).abs() >= INTERVAL;
        self.request.or(is_old.then_some(ComparisonTask::Compare))
    }

    /// After a whole comparison. A repair that was asked for meanwhile is still to come.
    #[must_use]
    pub fn with_result(self, differing_bytes: u64, now: Timestamp) -> Self {
        Self {
            request: self.request.filter(|task| *task == ComparisonTask::Repair),
            finished_at: Some(now),
            differing_bytes: differing_bytes.max(self.differing_bytes),
            suspicion: None,
        }
    }

    /// Once no block is marked any more.
    #[must_use]
    pub fn with_repair_done(self) -> Self {
        Self { request: Some(ComparisonTask::Compare), differing_bytes: 0, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: i64) -> Timestamp {
        Timestamp::UNIX_EPOCH + SignedDuration::from_hours(24 * number)
    }

    #[test]
    fn copies_are_compared_each_week_and_on_request() {
        let is_due =
            |comparison: &CopyComparison, today| comparison.find_due_task(day(10), day(today)).is_some();
        let new = CopyComparison::default();
        assert_eq!([2, 10, 16, 17].map(|today| is_due(&new, today)), [true, false, false, true]);
        let asked = CopyComparison { request: Some(ComparisonTask::Compare), ..new };
        assert!(is_due(&asked, 10) && !is_due(&asked.with_result(0, day(12)), 18));
    }

    #[test]
    fn a_block_differs_only_if_the_peer_has_other_bytes_and_nobody_has_written_it() {
        let read = |digests: [u64; 3]| {
            Vec::from_iter((0..).zip(digests).map(|(number, digest)| SuspectBlock { number, digest }))
        };
        let raised = BlockSuspicion::new(CopySide::Second, read([1, 1, 1]));
        assert_eq!(raised.find_next_reader(), CopySide::First);
        let answered = raised.after_reading(&read([1, 2, 2]));
        assert_eq!(answered.find_next_reader(), CopySide::Second);
        assert_eq!(answered.after_reading(&read([1, 2, 1])).list_numbers(), [2]);
    }

    #[test]
    fn a_difference_is_reported_until_it_is_repaired() {
        let differing = CopyComparison::default().with_result(4096, day(1));
        assert_eq!(differing.clone().with_result(0, day(2)).differing_bytes, 4096);
        assert_eq!(differing.with_repair_done().with_result(0, day(2)).differing_bytes, 0);
    }
}
