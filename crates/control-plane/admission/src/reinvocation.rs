//! Decides which mutating webhooks and policies run a second time.
//!
//! All run in the first round. The second is for those with `reinvocationPolicy: IfNeeded` whose result
//! was changed afterwards. There is no third.

use std::collections::BTreeMap;

/// The changes to one object, and who has seen them.
#[derive(Debug, Default)]
pub struct ReinvocationTracker {
    round: usize,
    changes: usize,
    changes_before_round: usize,
    /// The number of changes that each mutator with `IfNeeded` has seen, including its own.
    seen: BTreeMap<String, usize>,
}

impl ReinvocationTracker {
    /// The current round: 0 or 1.
    #[must_use]
    pub fn round(&self) -> usize {
        self.round
    }

    /// Whether a mutator runs in this round.
    #[must_use]
    pub fn is_due(&self, mutator: &str) -> bool {
        self.round == 0 || self.seen.get(mutator).is_some_and(|seen| *seen < self.changes)
    }

    /// Records that the object has changed.
    pub fn record_change(&mut self) {
        self.changes += 1;
    }

    /// Records that a mutator with `IfNeeded` has run.
    pub fn record_run(&mut self, mutator: &str) {
        self.seen.insert(mutator.to_owned(), self.changes);
    }

    /// Whether the object has changed in this round.
    #[must_use]
    pub fn has_changes(&self) -> bool {
        self.changes > self.changes_before_round
    }

    /// Starts the next round. Returns false if nobody would run in it.
    pub fn start_next_round(&mut self) -> bool {
        self.round += 1;
        self.changes_before_round = self.changes;
        self.round == 1 && self.seen.values().any(|seen| *seen < self.changes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_by_others_cause_one_more_run() {
        let mut tracker = ReinvocationTracker::default();
        for mutator in ["first", "last"] {
            tracker.record_change();
            tracker.record_run(mutator);
        }
        assert!(tracker.start_next_round());
        assert_eq!(["first", "last", "never"].map(|mutator| tracker.is_due(mutator)), [true, false, false]);
        tracker.record_change();
        assert!(tracker.is_due("last"));
        assert!(!tracker.start_next_round());
    }
}
