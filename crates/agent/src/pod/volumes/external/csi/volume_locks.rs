//! One lock for each volume, so that one pod never unstages what another is about to publish.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

/// The locks that are held or awaited.
#[derive(Default)]
pub(super) struct VolumeLocks(Mutex<BTreeMap<String, Arc<AsyncMutex<()>>>>);

impl VolumeLocks {
    pub(super) async fn lock(&self, volume: String) -> OwnedMutexGuard<()> {
        self.find(volume).lock_owned().await
    }

    fn find(&self, volume: String) -> Arc<AsyncMutex<()>> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        locks.entry(volume).or_default().clone()
    }
}
