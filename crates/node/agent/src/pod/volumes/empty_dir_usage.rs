//! Checks `emptyDir` volumes on the disk against their `sizeLimit`. The kernel enforces the limit of volumes
//! in memory.

use xebec_messages::eviction::empty_dir_over_limit;
use xebec_model::{Volume, volume};
use xebec_runtime::disk_usage;

use super::empty_dir;
use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;

/// Why the pod must be evicted, in the words of Kubernetes.
pub(super) async fn exceeded_limit(data_dir: &DataDir, bound: &BoundPod) -> Option<String> {
    for volume in bound.volumes() {
        let Some((text, limit)) = size_limit(volume) else { continue };
        let name = volume::NAME.get(volume);
        let path = data_dir.volume(bound.object.uid(), name);
        // The walk over the files blocks on the disk.
        let used = tokio::task::spawn_blocking(move || disk_usage(&path)).await.unwrap_or_default();
        if used.bytes > limit {
            return Some(empty_dir_over_limit(name, text));
        }
    }
    None
}

fn size_limit(volume: &Volume) -> Option<(&str, u64)> {
    if empty_dir::is_memory(volume) {
        return None;
    }
    let limit = volume::empty_dir::SIZE_LIMIT.find(volume)?;
    let bytes = u64::try_from(limit.value()).ok().filter(|bytes| *bytes > 0)?;
    Some((volume::empty_dir::SIZE_LIMIT.text(volume), bytes))
}
