//! The unfinished copies of the volumes that move to this node. Each stays for as long as its volume asks for the move,
//! also across a restart, so that the next attempt goes on with it.
//!
//! A copy has one writer. A new attempt ends the one before it, which may have older data, and waits for that end.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, OwnedMutexGuard};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use xebec_client::Reason;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_shares::KeyedLocks;
use xebec_volume_records::volume_move::MOVE_TO;

use super::VolumeFolders;
use super::store::FolderStore;
use crate::pod::volumes::VolumeError;

#[derive(Default)]
pub(super) struct VolumeArrivals {
    /// What ends the newest attempt, by the name of its volume.
    running: Mutex<HashMap<String, CancellationToken>>,
    /// At the copies, by the names of their volumes.
    turns: KeyedLocks,
    /// Tells of the end of an attempt.
    pub(super) ended: Notify,
}

/// One attempt to receive a volume.
pub(super) struct ArrivalAttempt<'a> {
    arrivals: &'a VolumeArrivals,
    volume: String,
    /// Canceled by a newer attempt.
    pub(super) outdated: CancellationToken,
    _turn: OwnedMutexGuard<()>,
}

impl VolumeArrivals {
    pub(super) async fn begin(&self, volume: &str) -> ArrivalAttempt<'_> {
        let outdated = CancellationToken::new();
        if let Some(earlier) = self.running().insert(volume.to_owned(), outdated.clone()) {
            earlier.cancel();
        }
        let turn = self.turns.acquire(volume).await;
        ArrivalAttempt { arrivals: self, volume: volume.to_owned(), outdated, _turn: turn }
    }

    fn running(&self) -> MutexGuard<'_, HashMap<String, CancellationToken>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ArrivalAttempt<'_> {
    fn drop(&mut self) {
        self.arrivals.running().retain(|volume, newest| *volume != self.volume || *newest != self.outdated);
        self.arrivals.ended.notify_one();
    }
}

impl VolumeFolders {
    /// Removes the copies whose moves have ended. Returns whether any copy waits for another attempt.
    pub(super) async fn remove_abandoned_copies(&self) -> Result<bool, VolumeError> {
        let mut has_waiting_copy = false;
        for name in self.on_disk(FolderStore::list_arriving).await? {
            let Ok(_turn) = timeout(Duration::ZERO, self.arrivals.turns.acquire(&name)).await else {
                continue;
            };
            let is_wanted = match self.client.get(VOLUMES, "", &name).await {
                Ok(volume) => volume.annotation(MOVE_TO) == Some(self.node_name.as_str()),
                // A node may read the volume of another one only while that moves to it.
                Err(error) if matches!(error.reason, Reason::NotFound | Reason::Forbidden) => false,
                Err(error) => return Err(error.into()),
            };
            if is_wanted {
                has_waiting_copy = true;
            } else {
                tracing::info!(volume = name, "removing the copy of a move that has ended");
                self.on_disk(move |store| store.remove_arriving(&name)).await?;
            }
        }
        Ok(has_waiting_copy)
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;

    use super::*;

    #[tokio::test]
    async fn a_new_attempt_ends_the_one_before_it_and_waits_for_that() {
        let arrivals = VolumeArrivals::default();
        let first = arrivals.begin("data").await;
        let other = arrivals.begin("other").await;
        let mut second = Box::pin(arrivals.begin("data"));
        assert!(poll!(&mut second).is_pending());
        assert!(first.outdated.is_cancelled() && !other.outdated.is_cancelled());
        drop(first);
        let second = second.await;
        assert!(!second.outdated.is_cancelled());
        assert!(poll!(Box::pin(arrivals.begin("data"))).is_pending());
        assert!(second.outdated.is_cancelled());
    }
}
