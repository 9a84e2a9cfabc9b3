//! The peer addresses that other masters have announced to this one.
//!
//! They take precedence over those in the membership, which cannot change until a majority has found
//! each other. They are not stored: every master repeats its announcement.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use crate::types::{Member, Membership};

/// Announced peer addresses by Raft id. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct AddressBook(Arc<Mutex<BTreeMap<u64, String>>>);

impl AddressBook {
    /// The address at which to call a member.
    pub(crate) fn resolve(&self, id: u64, recorded: &Member) -> String {
        self.0.lock().expect("lock is not poisoned").get(&id).unwrap_or(&recorded.peer_address).clone()
    }

    /// Stores a member's address, and forgets those of former members.
    pub(crate) fn insert(&self, id: u64, address: &str, membership: &Membership) {
        let mut addresses = self.0.lock().expect("lock is not poisoned");
        addresses.insert(id, address.to_owned());
        addresses.retain(|id, _| membership.get_node(id).is_some());
    }
}
