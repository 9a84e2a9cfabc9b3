//! One lock for each key, such as a tenant or a volume, so that one key's queue delays no other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::OwnedMutexGuard;

/// A key's lock is forgotten once nobody holds or awaits it.
#[derive(Default)]
pub struct KeyedLocks(Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<()>>>>);

impl KeyedLocks {
    /// Waits for the lock, in the order of arrival.
    pub async fn acquire(&self, key: &str) -> OwnedMutexGuard<()> {
        let lock = {
            let mut by_key = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            by_key.retain(|_, lock| Arc::strong_count(lock) > 1);
            by_key.entry(key.to_owned()).or_default().clone()
        };
        lock.lock_owned().await
    }
}
