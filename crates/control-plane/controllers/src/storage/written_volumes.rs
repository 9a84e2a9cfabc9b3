//! The volumes that a pod can write, and that its replacement gets too. An ephemeral volume is the pod's own.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::volume::{self, nfs, persistent_volume_claim};
use xebec_model::{Volume, container, persistent_volume_claim as pvc, pod, volume_device, volume_mount};
use xebec_volume_records::replicated::is_replicated;

use crate::resources::{VOLUME_CLAIMS, VOLUMES};
use crate::view::ClusterView;

/// The names of the claims that a pod can write.
pub(crate) fn written_claims(pod: &Object) -> impl Iterator<Item = &str> {
    let writable = mounted_for_writing(pod).filter(|it| !persistent_volume_claim::READ_ONLY.get(it));
    writable.filter_map(|it| persistent_volume_claim::CLAIM_NAME.find(it))
}

/// Whether a pod on a node that is cut off could go on writing. Only a replicated volume stops that.
pub(crate) fn writes_unfenced_volume(view: &dyn ClusterView, pod: &Object) -> bool {
    let is_unfenced = |name: &str| {
        let claim = view.get(VOLUME_CLAIMS, pod.namespace(), name);
        let volume = claim.and_then(|claim| view.get(VOLUMES, "", pvc::spec::VOLUME_NAME.get(&claim)));
        volume.is_none_or(|volume| !is_replicated(&volume))
    };
    written_claims(pod).any(is_unfenced)
        || mounted_for_writing(pod).any(|it| volume::NFS.is_set(it) && !nfs::READ_ONLY.get(it))
}

fn mounted_for_writing(pod: &Object) -> impl Iterator<Item = &Volume> {
    let mut names = BTreeSet::new();
    for container in pod::regular_containers(pod) {
        let mounts = container::VOLUME_MOUNTS.get(container).filter(|it| !volume_mount::READ_ONLY.get(it));
        names.extend(mounts.map(|mount| volume_mount::NAME.get(mount)));
        names.extend(container::VOLUME_DEVICES.get(container).map(|device| volume_device::NAME.get(device)));
    }
    pod::spec::VOLUMES.get(pod).filter(move |it| names.contains(volume::NAME.get(it)))
}
