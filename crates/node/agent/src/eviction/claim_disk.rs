//! The disk that has the folders of claims. While it is short, those of deleted claims go, before any pod does.

use std::io;
use std::sync::Arc;

use xebec_runtime::check_disk_headroom;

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
    pub(super) async fn make_room(self) {
        if let Err(error) = self.folders.make_room(|| self.is_short()).await {
            tracing::warn!(%error, "failed to remove the folder of a deleted claim");
        }
    }

    /// Claims on a disk of their own get the thresholds of the data folder's disk.
    fn is_short(&self) -> bool {
        let root = self.folders.root();
        if let Err(error) = check_disk_headroom(root, 0) {
            return error.kind() == io::ErrorKind::StorageFull;
        }
        let levels = if is_on_other_disk(root, self.data_dir.root()) {
            disk_levels(root, EvictionSignal::NodeFs, EvictionSignal::NodeFsInodes).into_iter().collect()
        } else {
            self.host.measure()
        };
        self.monitor.is_disk_short(&levels, self.clock.now())
    }
}
