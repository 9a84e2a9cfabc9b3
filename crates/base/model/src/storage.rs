//! Kubernetes' names and accessors of claims, volumes and their classes. Those of the built-in classes are in
//! `xebec-volume-records`.

use sha2::{Digest as _, Sha256};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;

use crate::field::Entries;
use crate::{
    ReclaimPolicy, Volume, VolumePhase, object, owner_reference, persistent_volume, persistent_volume_claim,
    pod, volume,
};

/// The annotation of the default StorageClass.
pub const IS_DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
/// The annotation of a claim with the node on which the scheduler wants its volume.
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The annotation of a claim with the provisioner that it was handed to, unless that is the built-in one.
pub const EXTERNAL_PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";
/// The annotation of a volume with the provisioner that made it, and that deletes it.
pub const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
/// The annotation of a claim whose binding is complete.
pub const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
/// The annotation of a claim or volume whose reference to the other was not written by a user.
pub const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";
/// The finalizer that keeps a claim while pods use it.
pub const CLAIM_PROTECTION: &str = "kubernetes.io/pvc-protection";
/// The finalizer that keeps a volume while it is bound.
pub const VOLUME_PROTECTION: &str = "kubernetes.io/pv-protection";
/// The finalizer that keeps a VolumeAttributesClass while claims or volumes use it.
pub const ATTRIBUTES_CLASS_PROTECTION: &str = "kubernetes.io/vac-protection";
/// The provisioner of a class that only has volumes made by hand.
pub const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";
/// How the name of a CSI volume starts in a Node's status.
pub const CSI_VOLUME_PREFIX: &str = "kubernetes.io/csi/";

/// The annotation that named the class before the field did. It still wins.
pub const BETA_CLASS: &str = "volume.beta.kubernetes.io/storage-class";
const BETA_IS_DEFAULT_CLASS: &str = "storageclass.beta.kubernetes.io/is-default-class";

/// Whether the provisioner of a volume is to delete its data.
#[must_use]
pub fn awaits_deletion(volume: &Object) -> bool {
    use persistent_volume::{spec, status};
    status::PHASE.is(volume, VolumePhase::Released)
        && spec::PERSISTENT_VOLUME_RECLAIM_POLICY.is(volume, ReclaimPolicy::Delete)
        // Without the UID, a user is binding the volume anew, and the phase has not followed yet.
        && !spec::claim_ref::UID.get(volume).is_empty()
}

/// The name of a CSI volume in a Node's `volumesInUse` and `volumesAttached`.
#[must_use]
pub fn csi_volume_name(driver: &str, handle: &str) -> String {
    format!("{CSI_VOLUME_PREFIX}{driver}^{handle}")
}

/// The name of the VolumeAttachment of a CSI volume to a node. Drivers compute it too.
#[must_use]
pub fn attachment_name(driver: &str, handle: &str, node: &str) -> String {
    format!("csi-{}", hex::encode(Sha256::digest([handle, driver, node].concat())))
}

/// The class of a claim or volume. `Some("")` asks for no class, and `None` for the default.
#[must_use]
pub fn class_name(object: &Object) -> Option<&str> {
    object.annotation(BETA_CLASS).or_else(|| persistent_volume_claim::spec::STORAGE_CLASS_NAME.find(object))
}

/// Whether a StorageClass is marked as the default.
#[must_use]
pub fn is_default_class(class: &Object) -> bool {
    [IS_DEFAULT_CLASS, BETA_IS_DEFAULT_CLASS].iter().any(|key| class.annotation(key) == Some("true"))
}

/// The name of the claim behind one of a pod's volumes, if it has one.
#[must_use]
pub fn claim_name(pod: &Object, volume: &Volume) -> Option<String> {
    if volume::EPHEMERAL.is_set(volume) {
        return Some(format!("{}-{}", pod.name(), volume::NAME.find(volume)?));
    }
    volume::persistent_volume_claim::CLAIM_NAME.find(volume).map(str::to_owned)
}

/// Whether a claim is that of a pod's ephemeral volume. A pod also owns the claims that its StatefulSet deletes with
/// it, but their names end with the pod's.
#[must_use]
pub fn is_ephemeral_claim(claim: &Object) -> bool {
    object::metadata::OWNER_REFERENCES.get(claim).any(|owner| {
        let name = owner_reference::NAME.get(owner);
        owner_reference::KIND.get(owner) == pod::KIND.name && claim.name().starts_with(&format!("{name}-"))
    })
}

/// The names of all claims of a pod, including those of its ephemeral volumes.
pub fn claim_names(pod: &Object) -> impl Iterator<Item = String> {
    pod::spec::VOLUMES.get(pod).filter_map(|volume| claim_name(pod, volume))
}

/// Whether a pod that has not finished has this claim of its namespace.
#[must_use]
pub fn uses_claim(pod: &Object, claim: &str) -> bool {
    !pod::is_terminal(pod) && claim_names(pod).any(|name| name == claim)
}

/// Whether a pod that has not finished has the claim of a PersistentVolume.
#[must_use]
pub fn uses_volume(pod: &Object, volume: &Object) -> bool {
    use persistent_volume::spec::claim_ref;
    pod.namespace() == claim_ref::NAMESPACE.get(volume) && uses_claim(pod, claim_ref::NAME.get(volume))
}

/// The size that a claim asks for.
#[must_use]
pub fn requested_bytes(claim: &Object) -> i128 {
    bytes(&persistent_volume_claim::spec::resources::REQUESTS.get(claim))
}

/// The size of a volume, or the size that a bound claim has got.
#[must_use]
pub fn capacity_bytes(object: &Object) -> i128 {
    let of_claim = bytes(&persistent_volume_claim::status::CAPACITY.get(object));
    of_claim.max(bytes(&persistent_volume::spec::CAPACITY.get(object)))
}

fn bytes(resources: &Entries<'_, Quantity>) -> i128 {
    resources.get("storage").map_or(0, |quantity| quantity.value())
}
