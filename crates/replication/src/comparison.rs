//! The regular comparison of a volume's copies. The primary's node runs it while both are current.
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
    /// By the clock of the primary's node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// The size of the blocks that differ.
    pub differing_bytes: u64,
}

/// What the primary's node does about the differences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ComparisonTask {
    /// It reads both copies.
    Compare,
    /// It overwrites the secondary's differing blocks, and then compares.
    Repair,
}

impl CopyComparison {
    /// `marked_bytes` is what DRBD would copy at the next connect.
    #[must_use]
    pub fn find_due_task(
        &self,
        created_at: Timestamp,
        marked_bytes: u64,
        now: Timestamp,
    ) -> Option<ComparisonTask> {
        // A clock that was set back must not put it off for years.
        let is_old = now.duration_since(self.finished_at.unwrap_or(created_at)).abs() >= INTERVAL;
        let is_overwritten = self.differing_bytes > 0 && marked_bytes == 0;
        self.request.or((is_old || is_overwritten).then_some(ComparisonTask::Compare))
    }

    /// After a whole comparison. A repair that was asked for meanwhile is still to come.
    #[must_use]
    pub fn with_result(self, differing_bytes: u64, now: Timestamp) -> Self {
        let request = self.request.filter(|task| *task == ComparisonTask::Repair);
        Self { request, finished_at: Some(now), differing_bytes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_are_compared_each_week_and_after_their_differences_were_overwritten() {
        let day = |number: i64| Timestamp::UNIX_EPOCH + SignedDuration::from_hours(24 * number);
        let is_due = |comparison: CopyComparison, marked_bytes, today| {
            comparison.find_due_task(day(10), marked_bytes, day(today)).is_some()
        };
        let new = CopyComparison::default();
        assert_eq!([2, 10, 16, 17].map(|today| is_due(new, 0, today)), [true, false, false, true]);
        let differing = new.with_result(4096, day(17));
        assert_eq!([4096, 0].map(|marked_bytes| is_due(differing, marked_bytes, 18)), [false, true]);
        let asked = CopyComparison { request: Some(ComparisonTask::Compare), ..new };
        assert!(is_due(asked, 0, 10) && !is_due(asked.with_result(0, day(10)), 0, 10));
    }
}
