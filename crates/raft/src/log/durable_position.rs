//! How much of the log is known to be on disk. The log writer advances the position after each sync.
//! The state writer stores it in the other database, so that a log which is shorter at the next start
//! is recognized as damaged.

use std::sync::{Arc, Mutex, MutexGuard};

/// The minimum that the log on disk contains.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct DurablePosition {
    /// The index of the last entry. Comparable only while `truncations` is equal.
    #[prost(uint64, tag = "1")]
    pub(crate) last_index: u64,
    /// The term of the vote.
    #[prost(uint64, tag = "2")]
    pub(crate) term: u64,
    /// The number of truncations so far.
    #[prost(uint64, tag = "3")]
    pub(crate) truncations: u64,
}

/// How a write advances the position once it is on disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DurableProgress {
    pub(crate) last_index: Option<u64>,
    pub(crate) term: Option<u64>,
    pub(crate) truncations: Option<u64>,
    /// Entries before this index are purged and can be deleted.
    pub(crate) purged_end: Option<u64>,
}

/// The position, shared by the log writer and the state writer.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedDurablePosition(Arc<Mutex<DurablePosition>>);

impl SharedDurablePosition {
    pub(crate) fn get(&self) -> DurablePosition {
        *self.lock()
    }

    pub(crate) fn set(&self, durable_position: DurablePosition) {
        *self.lock() = durable_position;
    }

    pub(crate) fn advance(&self, reached: impl Iterator<Item = DurableProgress>) {
        let mut durable_position = self.lock();
        for DurableProgress { last_index, term, truncations, .. } in reached {
            durable_position.last_index = last_index.unwrap_or(durable_position.last_index);
            durable_position.term = term.unwrap_or(durable_position.term);
            durable_position.truncations = truncations.unwrap_or(durable_position.truncations);
        }
    }

    fn lock(&self) -> MutexGuard<'_, DurablePosition> {
        self.0.lock().expect("lock is not poisoned")
    }
}
