//! The regular comparison of a volume's copies. The secondary's node runs it while both are current.
//!
//! It only reports, because nothing tells which copy is right. DRBD marks the blocks that differ, and copies them from
//! the primary when the two connect anew.

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

const INTERVAL: SignedDuration = SignedDuration::from_hours(7 * 24);

/// What the last comparison has found, and what a user asks for. No decision about data depends on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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
            |comparison: CopyComparison, today| comparison.find_due_task(day(10), day(today)).is_some();
        let new = CopyComparison::default();
        assert_eq!([2, 10, 16, 17].map(|today| is_due(new, today)), [true, false, false, true]);
        let asked = CopyComparison { request: Some(ComparisonTask::Compare), ..new };
        assert!(is_due(asked, 10) && !is_due(asked.with_result(0, day(12)), 18));
    }

    #[test]
    fn a_difference_is_reported_until_it_is_repaired() {
        let differing = CopyComparison::default().with_result(4096, day(1));
        assert_eq!(differing.with_result(0, day(2)).differing_bytes, 4096);
        assert_eq!(differing.with_repair_done().with_result(0, day(2)).differing_bytes, 0);
    }
}
