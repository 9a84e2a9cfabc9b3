//! Removes kept folders before their time: when the disk is short, and when a copy of a volume needs their room.

use std::collections::HashSet;
use std::io;

use tokio::runtime::Handle;
use tokio::time::timeout;
use xebec_files::create_folder;
use xebec_runtime::disk_usage;

use super::plan::FolderStep;
use super::store::{FolderOwner, VolumeFolder};
use super::{RETRY_INTERVAL, VolumeFolders, blocking};
use crate::pod::volumes::VolumeError;

impl VolumeFolders {
    /// For a copy whose size is known. Nothing goes for one that would not fit anyway.
    pub(crate) async fn make_room_for(&self, size_bytes: u64) -> Result<(), VolumeError> {
        create_folder(self.root())?;
        let usable_bytes = self.eviction.usable_disk_bytes(self.root())?;
        if size_bytes < usable_bytes {
            return Ok(());
        }
        let inventory = self.take_inventory(self.cached_volumes()).await?;
        let paths = Vec::from_iter(inventory.dispensable().into_iter().map(|folder| self.store.path(folder)));
        let kept_bytes: u64 = blocking(move || Ok(paths.iter().map(|it| disk_usage(it).bytes).sum())).await?;
        if size_bytes >= usable_bytes + kept_bytes {
            return Ok(());
        }
        self.make_room(|| self.eviction.check_disk_room(self.root(), size_bytes).is_err()).await
    }

    /// For a blocking thread, before each piece of a copy of unknown size. Fails like a full disk.
    pub(super) fn provide_room_blocking(&self) -> io::Result<()> {
        let check_room = || self.eviction.check_disk_room(self.root(), 0);
        if check_room().is_ok() {
            return Ok(());
        }
        Handle::current().block_on(self.make_room(|| check_room().is_err())).map_err(io::Error::other)?;
        check_room()
    }

    /// Removes kept folders, the oldest first, for as long as the disk `is_short`. Needs no master, since a full disk
    /// may have stopped it.
    pub(crate) async fn make_room(&self, is_short: impl Fn() -> bool) -> Result<(), VolumeError> {
        if !is_short() || !self.list().await?.iter().any(|folder| folder.is_kept) {
            return Ok(());
        }
        // An undo may have happened while the agent was down.
        let _ = timeout(RETRY_INTERVAL, self.volumes.synced()).await;
        let mut tried = HashSet::new();
        let mut outcome = Ok(());
        loop {
            // A removal can take minutes, in which an undo may ask for the next folder.
            let _turn = self.turn.lock().await;
            let inventory = self.take_inventory(self.cached_volumes()).await?;
            let oldest = inventory.dispensable().into_iter().find(|it| !tried.contains(&it.volume));
            let Some(folder) = oldest else { return outcome };
            if !is_short() {
                return outcome;
            }
            tried.insert(folder.volume.clone());
            self.report_early_removal(folder);
            outcome = outcome.and(self.execute(FolderStep::Remove(folder.clone())).await);
        }
    }

    fn report_early_removal(&self, folder: &VolumeFolder) {
        tracing::warn!(?folder, "the disk is short, so the folder of a deleted claim goes early");
        if let Some(FolderOwner { namespace, claim, .. }) = &folder.owner
            && let Some(node) = self.own_node.get("", &self.node_name)
        {
            let message = format!(
                "The disk is short, so the data of the deleted claim {namespace}/{claim} is removed early"
            );
            self.events.warning(&node, "", "DeletedVolumeRemoved", message);
        }
    }
}
