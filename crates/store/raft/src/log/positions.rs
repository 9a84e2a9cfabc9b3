//! The positions of a log, and the check that they belong to the state beside it.

use std::ops::Range;

use crate::disk::database::DatabaseError;
use crate::log::durable_position::DurablePosition;
use crate::types::{LogId, Vote};

/// Everything in a log except its entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LogPositions {
    pub(crate) vote: Option<Vote>,
    pub(crate) purged: Option<LogId>,
    pub(crate) last: Option<LogId>,
    pub(crate) committed: Option<LogId>,
    /// How often the log was truncated.
    pub(crate) truncations: u64,
}

impl LogPositions {
    /// The indexes of the entries.
    pub(crate) fn indexes(&self) -> Range<u64> {
        let after = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        after(self.purged)..after(self.last)
    }

    /// The position that this log has reached on disk.
    pub(crate) fn durable_position(&self) -> DurablePosition {
        DurablePosition {
            last_index: self.last.map_or(0, |last| last.index),
            term: self.vote.map_or(0, |vote| vote.leader_id.term),
            truncations: self.truncations,
        }
    }

    /// Checks that log and state belong to the same history. The log must still contain the vote
    /// and the entries that were on disk when the state was written.
    ///
    /// # Errors
    /// [`DatabaseError::Missing`] if data was lost.
    pub(crate) fn check_against_state(
        &self,
        applied: Option<LogId>,
        durable_position: DurablePosition,
    ) -> Result<(), DatabaseError> {
        let missing = |what: String| Err(DatabaseError::Missing { what });
        let newest = self.last.max(applied);
        // The first entry is written before any vote.
        let newest_term = newest.filter(|newest| newest.index > 0).map_or(0, |newest| newest.leader_id.term);
        let expected = newest_term.max(durable_position.term);
        let found = self.durable_position();
        if found.term < expected {
            return missing(format!("the vote of term {expected} is lost"));
        }
        if found.truncations < durable_position.truncations {
            return missing("the end of the log is lost".to_owned());
        }
        if found.truncations == durable_position.truncations && found.last_index < durable_position.last_index
        {
            let last = found.last_index;
            let reached = durable_position.last_index;
            return missing(format!("the log ends with entry {last}, but had reached {reached}"));
        }
        if applied.map(|id| id.index) < self.purged.map(|id| id.index) {
            let purged = self.purged.map_or(0, |purged| purged.index);
            let applied = applied.map_or("no entry".to_owned(), |id| format!("entry {}", id.index));
            return missing(format!(
                "the log begins after entry {purged}, but the state ends with {applied}"
            ));
        }
        Ok(())
    }
}
