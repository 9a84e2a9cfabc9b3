//! The peer addresses that other masters have announced to this one.
//!
//! They take precedence over those in the membership, which cannot change until a majority has found
//! each other. They are not stored: every master repeats its announcement.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use crate::types::{Member, Membership};

/// Announced peer addresses and their times, by Raft id. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct AddressBook(Arc<Mutex<BTreeMap<u64, AnnouncedAddress>>>);

struct AnnouncedAddress {
    address: String,
    heard_at: Instant,
}

impl AddressBook {
    /// The address at which to call a member.
    pub(crate) fn resolve(&self, id: u64, recorded: &Member) -> String {
        let addresses = self.0.lock().expect("lock is not poisoned");
        addresses.get(&id).map_or(&recorded.peer_address, |announced| &announced.address).clone()
    }

    /// Whether a member has announced its address within `period`.
    pub(crate) fn has_announced_within(&self, id: u64, period: Duration) -> bool {
        self.0
            .lock()
            .expect("lock is not poisoned")
            .get(&id)
            .is_some_and(|announced| announced.heard_at.elapsed() < period)
    }

    /// Stores a member's address, and forgets those of former members.
    pub(crate) fn insert(&self, id: u64, address: &str, membership: &Membership) {
        let mut addresses = self.0.lock().expect("lock is not poisoned");
        addresses.insert(id, AnnouncedAddress { address: address.to_owned(), heard_at: Instant::now() });
        addresses.retain(|id, _| membership.get_node(id).is_some());
    }
}
