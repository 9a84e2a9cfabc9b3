//! What a watcher still has to read.
//!
//! A watcher of one node or name skips most events of its resource. It keeps the few revisions that concern
//! it, or else a thousand agents would each look through every burst of pods.

/// A watcher that is further behind keeps only a position, so that a slow one costs no more memory.
const MAX_LISTED_REVISIONS: usize = 128;

pub(super) enum UnreadEvents {
    None,
    /// The events with these revisions, oldest first.
    Listed(Vec<u64>),
    /// All events of the resource after this revision.
    After(u64),
}

impl UnreadEvents {
    /// The revision before the first unread event.
    pub(super) fn position(&self) -> Option<u64> {
        match self {
            Self::None => None,
            Self::Listed(revisions) => revisions.first().map(|first| first - 1),
            Self::After(position) => Some(*position),
        }
    }

    /// Adds one event, which is no older than the others.
    pub(super) fn add(&mut self, revision: u64) {
        match self {
            Self::None => *self = Self::Listed(vec![revision]),
            Self::Listed(revisions) if revisions.last() == Some(&revision) => {}
            Self::Listed(revisions) if revisions.len() < MAX_LISTED_REVISIONS => revisions.push(revision),
            Self::Listed(_) | Self::After(_) => self.add_all_after(revision - 1),
        }
    }

    /// Adds all events after a revision.
    pub(super) fn add_all_after(&mut self, revision: u64) {
        *self = Self::After(self.position().unwrap_or(revision));
    }

    /// Removes the events up to the revision `read`. `newest` is that of the resource's last event.
    pub(super) fn mark_read(&mut self, read: u64, newest: u64) {
        match self {
            Self::Listed(revisions) if revisions.last().is_some_and(|last| read < *last) => {
                revisions.retain(|revision| read < *revision);
            }
            Self::After(position) if read < newest => *position = read,
            _ => *self = Self::None,
        }
    }
}
