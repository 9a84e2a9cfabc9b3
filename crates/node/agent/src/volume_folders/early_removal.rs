//! Removes kept folders before their time: when the disk is short, and when a copy of a volume needs their room.
//! [`choose_removals`] decides which ones.

use std::collections::HashSet;

use tokio::time::timeout;
use xebec_files::create_folder;
use xebec_runtime::{DiskUsage, disk_usage};

use super::plan::FolderStep;
use super::removal_choice::choose_removals;
use super::store::{FolderOwner, VolumeFolder};
use super::{RETRY_INTERVAL, VolumeFolders};
use crate::pod::volumes::VolumeError;

impl VolumeFolders {
    /// For a copy whose size is known. Nothing goes for one that would not fit anyway.
    pub(crate) async fn make_room_for(&self, size_bytes: u64) -> Result<(), VolumeError> {
        create_folder(self.root())?;
        // A copy fits only if something is left.
        let needed_bytes = size_bytes.saturating_add(1);
        let lacking = || self.eviction.lacking_disk_bytes(self.root(), needed_bytes).unwrap_or_default();
        self.make_room(|| DiskUsage::from_bytes(lacking())).await
    }

    /// What a copy could take if all kept folders went.
    pub(super) async fn room_without_kept(&self) -> Result<u64, VolumeError> {
        let kept: DiskUsage = self.measure_dispensable().await?.into_iter().map(|(_, size)| size).sum();
        let deficit_bytes = self.eviction.lacking_disk_bytes(self.root(), 0)?;
        Ok((self.eviction.usable_disk_bytes(self.root())? + kept.bytes).saturating_sub(deficit_bytes))
    }

    pub(crate) async fn has_kept_folders(&self) -> Result<bool, VolumeError> {
        Ok(self.list().await?.iter().any(|folder| folder.is_kept))
    }

    /// Removes kept folders for as long as they can free what is `lacking`. Needs no master, since a full disk may have
    /// stopped it.
    pub(crate) async fn make_room(&self, lacking: impl Fn() -> DiskUsage) -> Result<(), VolumeError> {
        if lacking() == DiskUsage::default() || !self.has_kept_folders().await? {
            return Ok(());
        }
        // An undo may have happened while the agent was down.
        let _ = timeout(RETRY_INTERVAL, self.volumes.synced()).await;
        let mut tried = HashSet::new();
        let mut outcome = Ok(());
        loop {
            let mut kept = self.measure_dispensable().await?;
            // A measurement or a removal can take minutes, in which an undo may ask for the next folder.
            let _turn = self.turn.lock().await;
            let inventory = self.take_inventory(self.cached_volumes()).await?;
            let dispensable = HashSet::<&VolumeFolder>::from_iter(inventory.dispensable());
            kept.retain(|(folder, _)| dispensable.contains(folder) && !tried.contains(&folder.volume));
            let sizes = Vec::from_iter(kept.iter().map(|(_, size)| *size));
            let Some(&first) = choose_removals(lacking(), &sizes).first() else { return outcome };
            let (folder, _) = kept.swap_remove(first);
            tried.insert(folder.volume.clone());
            self.report_early_removal(&folder);
            outcome = outcome.and(self.execute(FolderStep::Remove(folder)).await);
        }
    }

    /// The folders that may go, the oldest first, each with what its removal frees.
    async fn measure_dispensable(&self) -> Result<Vec<(VolumeFolder, DiskUsage)>, VolumeError> {
        let mut known = self.kept_sizes.lock().await;
        let inventory = self.take_inventory(self.cached_volumes()).await?;
        let mut measured = Vec::new();
        for folder in inventory.dispensable() {
            let path = self.store.path(folder);
            let size = match known.get(folder) {
                Some(size) => *size,
                // Only the link would go.
                None if path.is_symlink() => DiskUsage::default(),
                None => self.on_disk(move |_| Ok(disk_usage(&path))).await?,
            };
            measured.push((folder.clone(), size));
        }
        *known = measured.iter().cloned().collect();
        Ok(measured)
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
