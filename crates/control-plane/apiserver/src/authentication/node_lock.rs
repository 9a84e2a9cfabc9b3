//! [`NodeLock`]: shuts out the host that had a node's name.
//!
//! Certificates cannot be recalled, and a deleted Node no longer names its key. So a lock refuses every
//! certificate for the name, except for the one key that has joined since with a newer token.
//!
//! It is a record of the state and no object of the API. It outlives the Node, and no request of a node
//! reaches it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use xebec_state::{Key, ObjectEntry, State};

pub(super) const RESOURCE: &str = "xebec/node-locks";

/// The lock on one node's name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLock {
    /// The time of the lock, in RFC 3339.
    pub locked_at: String,
    /// The user who set it.
    pub locked_by: String,
    /// The keys that the name is known to have had. None of them may join again, under any name.
    pub keys: BTreeSet<String>,
    /// The ids of the join tokens at that time. The host may have them, so they do not admit a successor.
    pub tokens: BTreeSet<String>,
    /// The key that has joined under the name since.
    pub successor: Option<String>,
}

impl NodeLock {
    /// Where the lock of a node is stored.
    #[must_use]
    pub fn key(node: &str) -> Key {
        Key::new(RESOURCE, "", node)
    }

    /// The lock of a node, if it has one.
    #[must_use]
    pub fn read(state: &State, node: &str) -> Option<Self> {
        state.get(&Self::key(node)).map(Self::decode)
    }

    /// All locks, by the name of their node.
    pub fn list(state: &State) -> impl Iterator<Item = (&str, Self)> {
        state.list(RESOURCE, None).map(|(_, node, entry)| (&**node, Self::decode(entry)))
    }

    /// The value to store.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("plain data serializes")
    }

    /// An unreadable lock has no successor, and so refuses every key.
    fn decode(entry: &ObjectEntry) -> Self {
        serde_json::from_slice(&entry.value).unwrap_or_default()
    }
}

/// The message for an agent that is locked out.
#[must_use]
pub fn locked_out_message(node: &str) -> String {
    format!(
        "this key of node {node:?} is locked out: to join again, delete the Node, remove the folder pki from the \
         host's data_dir, and join with a new token (`xctl token create`); `xctl node unlock {node}` admits \
         the old key again"
    )
}
