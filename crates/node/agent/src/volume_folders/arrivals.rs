//! The unfinished copies of the volumes that move to this node, or are restored on it. Each stays for as long as its
//! volume asks for that, also across a restart, so that the next attempt goes on with it.
//!
//! A copy has one writer. A new attempt ends the one before it, which may have older data, and waits for that end.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, OwnedMutexGuard};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::Reason;
use xebec_model::persistent_volume::KIND as VOLUMES;
use xebec_runtime::disk_usage;
use xebec_shares::KeyedLocks;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::operation::VolumeOperation;

use super::store::FolderStore;
use super::{VolumeFolders, blocking};
use crate::pod::volumes::VolumeError;

/// A disk with less room than this after a failed copy is taken for its cause.
const FULL_MARGIN_BYTES: u64 = 4 << 20;

#[derive(Default)]
pub(crate) struct VolumeArrivals {
    /// What ends the newest attempt, by the name of its volume.
    running: Mutex<HashMap<String, CancellationToken>>,
    /// At the copies, by the names of their volumes.
    turns: KeyedLocks,
    /// Tells of the end of an attempt.
    pub(super) ended: Notify,
}

/// One attempt to receive or to restore a volume.
pub(crate) struct ArrivalAttempt<'a> {
    arrivals: &'a VolumeArrivals,
    volume: String,
    /// Canceled by a newer attempt.
    pub(crate) outdated: CancellationToken,
    _turn: OwnedMutexGuard<()>,
}

impl VolumeArrivals {
    /// Returns once the attempt before it has ended.
    pub(crate) async fn begin(&self, volume: &str) -> ArrivalAttempt<'_> {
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
    /// The folder for the copy of a backup. It has what earlier attempts have fetched of that very backup.
    pub(crate) async fn prepare_place(
        &self,
        attempt: &ArrivalAttempt<'_>,
        backup_id: &str,
    ) -> Result<PathBuf, VolumeError> {
        let volume = attempt.volume.clone();
        let backup_id = backup_id.to_owned();
        self.on_disk(move |store| store.prepare_restored(&volume, &backup_id)).await
    }

    /// An unfinished copy stays, unless it has filled the disk.
    pub(crate) async fn leave_place(&self, attempt: &ArrivalAttempt<'_>, is_unfinished: bool) {
        let stays = is_unfinished && self.eviction.check_disk_room(self.root(), FULL_MARGIN_BYTES).is_ok();
        let volume = attempt.volume.clone();
        let leave = move |store: &FolderStore| match stays {
            true => store.unmount_arriving(&volume),
            false => store.remove_arriving(&volume),
        };
        if let Err(error) = self.on_disk(leave).await {
            tracing::warn!(%error, "failed to clear up after a restore");
        }
    }

    /// For a copy of this size, a part of which may be in `place` already. Returns what it still needs.
    pub(crate) async fn make_room_for_rest(&self, size_bytes: u64, place: &Path) -> Result<u64, VolumeError> {
        let place = place.to_owned();
        let missing_bytes = size_bytes.saturating_sub(blocking(move || Ok(disk_usage(&place).bytes)).await?);
        self.make_room_for(missing_bytes).await.map(|()| missing_bytes)
    }

    /// Removes the copies whose moves and restores have ended. Returns whether any copy waits for another attempt.
    pub(super) async fn remove_abandoned_copies(&self) -> Result<bool, VolumeError> {
        let mut has_waiting_copy = false;
        for name in self.on_disk(FolderStore::list_arriving).await? {
            let Ok(_turn) = timeout(Duration::ZERO, self.arrivals.turns.acquire(&name)).await else {
                continue;
            };
            let is_wanted = match self.client.get(VOLUMES, "", &name).await {
                Ok(volume) => self.awaits_copy(&volume),
                // A node may read the volume of another one only while that moves to it.
                Err(error) if matches!(error.reason, Reason::NotFound | Reason::Forbidden) => false,
                Err(error) => return Err(error.into()),
            };
            if is_wanted {
                has_waiting_copy = true;
            } else {
                tracing::info!(volume = name, "removing the copy of a move or a restore that has ended");
                self.on_disk(move |store| store.remove_arriving(&name)).await?;
            }
        }
        Ok(has_waiting_copy)
    }

    fn awaits_copy(&self, volume: &Object) -> bool {
        match VolumeOperation::from_volume(volume) {
            Some(VolumeOperation::Move { target, .. }) => target == self.node_name,
            Some(VolumeOperation::Restore(_)) => folder_node(volume) == Some(self.node_name.as_str()),
            Some(VolumeOperation::Unreadable) | None => false,
        }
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
