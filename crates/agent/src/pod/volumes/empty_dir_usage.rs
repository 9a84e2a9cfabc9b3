//! Checks `emptyDir` volumes on the disk against their `sizeLimit`. The kernel enforces the limit of volumes
//! in memory.

use k8s_openapi::api::core::v1::Volume;
use xebec_api::quantity::Quantity;
use xebec_runtime::disk_usage;

use super::empty_dir;
use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;

/// Why the pod must be evicted, in the words of Kubernetes.
pub(super) async fn exceeded_limit(data_dir: &DataDir, bound: &BoundPod) -> Option<String> {
    for volume in bound.volumes() {
        let Some((text, limit)) = size_limit(volume) else { continue };
        let path = data_dir.volume(bound.object.uid(), &volume.name);
        // The walk over the files blocks on the disk.
        let used = tokio::task::spawn_blocking(move || disk_usage(&path)).await.unwrap_or_default();
        if used.bytes > limit {
            return Some(format!("Usage of EmptyDir volume {:?} exceeds the limit {text:?}. ", volume.name));
        }
    }
    None
}

fn size_limit(volume: &Volume) -> Option<(&str, u64)> {
    let source = volume.empty_dir.as_ref().filter(|source| !empty_dir::is_memory(source))?;
    let text = source.size_limit.as_ref()?.0.as_str();
    let bytes = u64::try_from(Quantity::parse(text).ok()?.value()).ok().filter(|bytes| *bytes > 0)?;
    Some((text, bytes))
}
