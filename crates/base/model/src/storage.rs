//! The names and accessors of claims, volumes and their classes that masters and nodes must agree on.

use std::cmp::Reverse;

use sha2::{Digest as _, Sha256};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;

use crate::field::Entries;
use crate::{
    ReclaimPolicy, Volume, VolumePhase, node_selector, node_selector_requirement, node_selector_term, object,
    owner_reference, persistent_volume, persistent_volume_claim, pod, volume,
};

/// The name of the built-in StorageClass.
pub const LOCAL_PATH_CLASS: &str = "local-path";
/// The built-in provisioner of folders on nodes.
pub const LOCAL_PATH_PROVISIONER: &str = "xebec.io/local-path";
/// The provisioner of k3s. The built-in one stands in for it, unless it is installed.
pub const RANCHER_PROVISIONER: &str = "rancher.io/local-path";
/// The label of a local-path volume with its node, see [`local_path_node_label`].
pub const LOCAL_PATH_NODE: &str = "xebec.io/local-path-node";
/// The annotation of a claim, and then of its volume, with the uid of the deleted claim whose data it gets.
pub const EARLIER_CLAIM: &str = "xebec.io/earlier-claim";
/// The annotation of a local-path volume that says with `false` that its folder goes at once with its claim.
pub const KEEP_AFTER_DELETION: &str = "xebec.io/keep-after-deletion";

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
const MAX_LABEL_BYTES: usize = 63;

/// The value of [`LOCAL_PATH_NODE`] for a node: its name, or a hash of a name that is too long for a label.
/// No node has a `_` in its name.
#[must_use]
pub fn local_path_node_label(node: &str) -> String {
    if node.len() <= MAX_LABEL_BYTES {
        return node.to_owned();
    }
    // FNV-1a with 128 bits.
    let hash = node.bytes().fold(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d_u128, |hash, byte| {
        (hash ^ u128::from(byte)).wrapping_mul(0x0100_0000_0000_0000_0000_013b)
    });
    format!("{}_{hash:032x}", node.chars().take(30).collect::<String>())
}

/// The [`LOCAL_PATH_NODE`] of a volume; empty unless a built-in provisioner has made it.
#[must_use]
pub fn node_label(volume: &Object) -> &str {
    object::metadata::LABELS.get(volume).text(LOCAL_PATH_NODE)
}

/// The node that has the folder of a built-in volume.
#[must_use]
pub fn folder_node(volume: &Object) -> Option<&str> {
    let selector = persistent_volume::spec::node_affinity::REQUIRED.find(volume)?;
    let term = node_selector::NODE_SELECTOR_TERMS.get(selector).next()?;
    let requirement = node_selector_term::MATCH_FIELDS.get(term).next()?;
    let node = node_selector_requirement::VALUES.get(requirement).next()?;
    (local_path_node_label(node) == node_label(volume)).then_some(node)
}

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

/// The default among StorageClasses. Of several, the newest counts, and the built-in class only if it is alone.
pub fn default_class(classes: impl IntoIterator<Item = Object>) -> Option<Object> {
    classes.into_iter().filter(is_default_class).max_by_key(|class| {
        let created = object::metadata::CREATION_TIMESTAMP.find(class);
        (class.name() != LOCAL_PATH_CLASS, created, Reverse(class.name().to_owned()))
    })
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

/// Why a volume cannot serve a claim, such as `is too small`. Class and selector do not count: they only choose
/// among free volumes.
#[must_use]
pub fn find_mismatch(volume: &Object, claim: &Object) -> Option<&'static str> {
    use persistent_volume::spec as offered;
    use persistent_volume_claim::spec as asked;
    let is_offered = |mode| offered::ACCESS_MODES.get(volume).texts().any(|offered| offered == mode);
    let mismatches = [
        (volume.is_terminating(), "is being deleted"),
        (capacity_bytes(volume) < requested_bytes(claim), "is too small"),
        (!asked::ACCESS_MODES.get(claim).texts().all(is_offered), "lacks an access mode"),
        (offered::VOLUME_MODE.text(volume) != asked::VOLUME_MODE.text(claim), "has another volumeMode"),
        (
            offered::VOLUME_ATTRIBUTES_CLASS_NAME.get(volume)
                != asked::VOLUME_ATTRIBUTES_CLASS_NAME.get(claim),
            "has another volumeAttributesClassName",
        ),
    ];
    mismatches.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn class(name: &str, created: &str, is_default: bool) -> Object {
        let annotations = json!({IS_DEFAULT_CLASS: is_default.to_string()});
        let mut class = Object::default();
        class.set(
            &["metadata"],
            json!({"name": name, "creationTimestamp": created, "annotations": annotations}),
        );
        class
    }

    #[test]
    fn a_default_of_the_user_wins_over_the_built_in_class() {
        let mut classes = vec![class("plain", "4", false), class(LOCAL_PATH_CLASS, "3", true)];
        let name = |classes: &[Object]| default_class(classes.to_vec()).map(|class| class.name().to_owned());
        assert_eq!(name(&classes).as_deref(), Some(LOCAL_PATH_CLASS));
        classes.extend([class("old", "1", true), class("b", "2", true), class("a", "2", true)]);
        assert_eq!(name(&classes).as_deref(), Some("a"));
    }

    #[test]
    fn long_node_names_fit_a_label_and_stay_distinct() {
        assert_eq!(local_path_node_label("n1"), "n1");
        let [first, second] =
            ["a", "b"].map(|end| local_path_node_label(&format!("{}{end}", "n".repeat(70))));
        assert_eq!(first.len(), MAX_LABEL_BYTES);
        assert_ne!(first, second);
    }
}
