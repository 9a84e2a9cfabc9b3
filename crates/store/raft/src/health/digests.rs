//! A digest of the state after each of the last entries.
//!
//! Busy masters are never at the same entry. But of any two, one has already applied the entry that the other
//! reports, and can compare.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};

use crate::state::store::AppliedState;

/// By how many entries a master may be behind and still be compared.
const MAX_DIGESTS: usize = 8192;

/// The index of an entry, and the digest of the state after it.
#[derive(Clone, Copy)]
pub(super) struct StateDigest {
    pub(super) index: u64,
    pub(super) digest: u64,
}

/// The digests, oldest first.
#[derive(Default)]
pub(crate) struct DigestHistory(Mutex<VecDeque<StateDigest>>);

impl DigestHistory {
    pub(crate) fn record(&self, applied: &AppliedState) {
        let Some(last) = applied.last else { return };
        let digest = applied.state.hash() ^ applied.state.revision() ^ last.leader_id.term.reverse_bits();
        let mut digests = self.lock();
        if digests.len() == MAX_DIGESTS {
            digests.pop_front();
        }
        digests.push_back(StateDigest { index: last.index, digest });
    }

    pub(super) fn newest(&self) -> Option<StateDigest> {
        self.lock().back().copied()
    }

    /// Whether another master's digest differs from this one's. `None` if the entry is not known here.
    pub(super) fn differs(&self, other: StateDigest) -> Option<bool> {
        let digests = self.lock();
        let position = digests.binary_search_by_key(&other.index, |own| own.index).ok()?;
        Some(digests[position].digest != other.digest)
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<StateDigest>> {
        self.0.lock().expect("lock is not poisoned")
    }
}
