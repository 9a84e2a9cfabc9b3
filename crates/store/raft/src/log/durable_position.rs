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

    fn lock(&self) -> MutexGuard<'_, DurablePosition> {
        self.0.lock().expect("lock is not poisoned")
    }
}
