//! Checks that an opened log is complete.
//!
//! sled treats a damaged page as the end of its file and drops what follows. These checks tell such a
//! loss from a write that a power failure interrupted before it was acknowledged.

use sled::{IVec, Tree};

use crate::disk::database::{self, DatabaseError};
use crate::disk::record_cipher::RecordCipher;
use crate::log::durable_position::DurablePosition;
use crate::log::layout::{entry_key, entry_range_end, index_from_key, read_entries, sled_error};
use crate::types::{LogId, Vote};

/// The content of an opened log, in brief.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogSummary {
    pub(crate) vote: Option<Vote>,
    pub(crate) purged: Option<LogId>,
    pub(crate) last: Option<LogId>,
    pub(crate) truncations: u64,
}

impl LogSummary {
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
        let (expected, found) = (newest_term.max(durable_position.term), self.durable_position());
        if found.term < expected {
            return missing(format!("the vote of term {expected} is lost"));
        }
        if found.truncations < durable_position.truncations {
            return missing("the end of the log is lost".to_owned());
        }
        if found.truncations == durable_position.truncations && found.last_index < durable_position.last_index
        {
            let (last, reached) = (found.last_index, durable_position.last_index);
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

/// Deletes purged entries, and an incomplete last entry. A power loss leaves both, and neither was
/// acknowledged.
pub(crate) fn remove_interrupted_writes(
    tree: &Tree,
    cipher: &RecordCipher,
    purged: Option<LogId>,
) -> Result<(), DatabaseError> {
    let purged_end = purged.map_or(0, |purged| purged.index + 1);
    let mut stale: Vec<IVec> = Vec::new();
    for key in tree.range(entry_key(0)..entry_key(purged_end)).keys() {
        stale.push(key.map_err(sled_error)?);
    }
    if let Some((key, record)) =
        tree.range(entry_key(0)..entry_range_end(u64::MAX)).next_back().transpose().map_err(sled_error)?
    {
        let index = index_from_key(&key);
        let what = || format!("entry {index} of the log");
        let (count, _) = database::unseal_chunk(cipher, &key, &record, &what)?;
        if key[..] != database::chunk_key(&entry_key(index), count.saturating_sub(1)) {
            for key in tree.range(entry_key(index)..entry_range_end(u64::MAX)).keys() {
                stale.push(key.map_err(sled_error)?);
            }
        }
    }
    for key in stale {
        tree.remove(key).map_err(sled_error)?;
    }
    Ok(())
}

/// Reads the whole log. Checks every checksum, and that no entry is missing after the purged ones.
/// Returns the id of the last entry.
pub(crate) fn verify(
    tree: &Tree,
    cipher: &RecordCipher,
    purged: Option<LogId>,
) -> Result<Option<LogId>, DatabaseError> {
    let mut last = purged;
    loop {
        let next = last.map_or(0, |last| last.index + 1);
        let entries = read_entries(tree, cipher, next, u64::MAX)?;
        if entries.is_empty() {
            return Ok(last);
        }
        for (entry, expected) in entries.iter().zip(next..) {
            let found = entry.log_id.index;
            if found != expected || last > Some(entry.log_id) {
                return Err(DatabaseError::Missing {
                    what: format!("entry {expected} of the log is missing, found entry {found}"),
                });
            }
            last = Some(entry.log_id);
        }
    }
}
