//! A limit that each key, such as a namespace, has for itself, so that one cannot use up what the others need.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// `COUNT` slots for each key. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct KeyedSlots<const COUNT: usize>(Arc<Mutex<BTreeMap<String, Arc<Semaphore>>>>);

impl<const COUNT: usize> KeyedSlots<COUNT> {
    /// Waits for a slot, in the order of arrival. Dropping the permit frees it.
    pub(crate) async fn acquire(&self, key: &str) -> OwnedSemaphorePermit {
        self.semaphore(key).acquire_owned().await.expect("the semaphore is never closed")
    }

    /// The free slots of a key. They are forgotten once nobody holds or awaits one.
    pub(crate) fn semaphore(&self, key: &str) -> Arc<Semaphore> {
        let mut by_key = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        by_key.retain(|_, slots| Arc::strong_count(slots) > 1);
        by_key.entry(key.to_owned()).or_insert_with(|| Semaphore::new(COUNT).into()).clone()
    }
}
