//! Hands over a cache's content, and then its changes, in batches.

use std::sync::Arc;

use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;
use xebec_client::{Cache, Change};

pub(super) struct ChangeFeed<T> {
    changes: Receiver<Change<T>>,
    /// The changes that were received and not yet taken. `None` once one was missed.
    batch: Option<Vec<Change<T>>>,
}

impl<T: PartialEq + Send + Sync + 'static> ChangeFeed<T> {
    pub(super) fn new(cache: &Cache<T>) -> Self {
        let changes = cache.changes();
        Self { changes, batch: Some(cache.list().into_iter().map(Change::Applied).collect()) }
    }

    /// Waits for a change, and keeps it for [`Self::take`]. Cancel safe.
    pub(super) async fn changed(&mut self) {
        match (self.changes.recv().await, &mut self.batch) {
            (Ok(change), Some(batch)) => batch.push(change),
            _ => self.batch = None,
        }
    }

    /// All changes since the last call. `None` if some were missed.
    pub(super) fn take(&mut self) -> Option<Vec<Change<T>>> {
        let mut batch = self.batch.take()?;
        loop {
            match self.changes.try_recv() {
                Ok(change) => batch.push(change),
                Err(TryRecvError::Empty) => break,
                Err(_) => return None,
            }
        }
        self.batch = Some(Vec::new());
        Some(batch)
    }
}

/// Replays a batch on `state`.
pub(super) fn apply<S, T>(
    batch: &[Change<T>],
    state: &mut S,
    set: fn(&mut S, Arc<T>),
    remove: fn(&mut S, &T),
) {
    for change in batch {
        match change {
            Change::Applied(object) => set(state, object.clone()),
            Change::Deleted(object) => remove(state, object),
        }
    }
}
