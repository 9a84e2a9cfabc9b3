//! The nodes that were heard from for the first time, or after a silence, until the leader has looked at them.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// A set of names. On a follower nobody takes them, and it holds at most all nodes.
#[derive(Default)]
pub(crate) struct ReturnedNodes {
    names: Mutex<BTreeSet<String>>,
    added: Notify,
}

impl ReturnedNodes {
    pub(super) fn add(&self, node: &str) {
        self.names().insert(node.to_owned());
        self.added.notify_one();
    }

    /// Waits for nodes and takes them. Dropping the future loses none.
    pub(crate) async fn take(&self) -> BTreeSet<String> {
        self.added.notified().await;
        std::mem::take(&mut self.names())
    }

    fn names(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
