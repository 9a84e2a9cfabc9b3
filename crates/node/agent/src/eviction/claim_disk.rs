//! The disk that has the folders of claims. While it is short, those of deleted claims go if that ends the shortage.

use std::sync::Arc;

use xebec_runtime::{DiskUsage, lacking_headroom};

use super::monitor::PressureMonitor;
use crate::clock::Clock;
use crate::config::eviction_signal::EvictionSignal;
use crate::data_dir::DataDir;
use crate::node::host_resources::{HostMonitor, disk_levels, is_on_other_disk};
use crate::volume_folders::VolumeFolders;

pub(super) struct ClaimDisk {
    pub(super) folders: Arc<VolumeFolders>,
    pub(super) data_dir: DataDir,
    pub(super) host: HostMonitor,
    pub(super) monitor: PressureMonitor,
    pub(super) clock: Clock,
}

impl ClaimDisk {
    /// Folders that do not reach the thresholds may still let a full disk work again.
    pub(super) async fn make_room(self) {
        let to_thresholds = self.folders.make_room(|| self.lacking_to_thresholds()).await;
        let to_headroom =
            self.folders.make_room(|| lacking_headroom(self.folders.root()).unwrap_or_default()).await;
        if let Err(error) = to_thresholds.and(to_headroom) {
            tracing::warn!(%error, "failed to remove the folder of a deleted claim");
        }
    }

    /// Whether images and the files of pods are on it too.
    pub(super) fn is_shared(&self) -> bool {
        !is_on_other_disk(self.folders.root(), self.data_dir.root())
    }

    /// Claims on a disk of their own get the thresholds of the data folder's disk.
    fn lacking_to_thresholds(&self) -> DiskUsage {
        let levels = if self.is_shared() {
            self.host.measure()
        } else {
            let root = self.folders.root();
            disk_levels(root, EvictionSignal::NodeFs, EvictionSignal::NodeFsInodes).into_iter().collect()
        };
        self.monitor.lacking_disk(&levels, self.clock.now())
    }
}
