//! A node's access to storage: the claims and volumes of its pods, their Secrets, and its built-in volumes.

use xebec_apimachinery::object::Object;
use xebec_model::field::Field;
use xebec_model::persistent_volume::spec::{claim_ref, csi};
use xebec_model::storage::{awaits_deletion, claim_names};
use xebec_model::{SecretReference, persistent_volume_claim, secret_reference};
use xebec_state::State;
use xebec_volume_records::local_disk::{awaits_format, has_disk_on};
use xebec_volume_records::local_path::{LOCAL_PATH_NODE, local_path_node_label, node_label};
use xebec_volume_records::replicated::{HAS_COPY, copy_label, is_replicated};
use xebec_volume_records::volume_move::MOVE_TO;

use super::{AccessRequest, pods_naming};
use crate::store::{codec, lookup};

const VOLUMES: &str = "persistentvolumes";
/// The Secrets of a CSI volume that its node needs. The others are for the driver's controller.
const NODE_SECRET_REFS: [Field<Object, SecretReference>; 3] =
    [csi::NODE_STAGE_SECRET_REF, csi::NODE_PUBLISH_SECRET_REF, csi::NODE_EXPAND_SECRET_REF];

/// Whether a pod of this node uses a claim.
pub(super) fn uses_claim(state: &State, node: &str, namespace: &str, name: &str) -> bool {
    // The claim of an ephemeral volume is named nowhere in its pod.
    pods_naming(state, node, namespace, "").any(|pod| claim_names(&pod).any(|claim| claim == name))
}

/// Decides a request for PersistentVolumes. A node patches a volume to report that it is formatted, and deletes one to
/// report that its folder is gone. It updates a replicated one to commit its record. It reads one that moves to it,
/// to learn whether its unfinished copy is still needed.
pub(super) fn allows_volume(state: &State, node: &str, request: &AccessRequest<'_>) -> bool {
    let label = local_path_node_label(node);
    let volume = || lookup::find(state, VOLUMES, request.namespace, request.name);
    let is_own = |volume: &Object| node_label(volume) == label;
    let has_copy = |volume: &Object| is_replicated(volume) && has_disk_on(volume, node);
    let is_arriving = |volume: &Object| volume.annotation(MOVE_TO) == Some(node);
    match request.verb {
        "list" | "watch" => {
            request.requires_label(LOCAL_PATH_NODE, &label)
                || request.requires_label(&copy_label(node), HAS_COPY)
        }
        "get" => volume().is_some_and(|it| {
            is_own(&it) || has_copy(&it) || is_arriving(&it) || uses_volume(state, node, &it)
        }),
        "update" => volume().is_some_and(|volume| has_copy(&volume)),
        "patch" => volume().is_some_and(|volume| is_own(&volume) && awaits_format(&volume)),
        "delete" => volume().is_some_and(|volume| is_own(&volume) && awaits_deletion(&volume)),
        _ => false,
    }
}

/// Whether a CSI volume of this node's pods names a Secret for the node.
pub(super) fn uses_secret(state: &State, node: &str, namespace: &str, name: &str) -> bool {
    let names_secret = |volume: &Object| {
        NODE_SECRET_REFS.iter().any(|field| {
            let secret = field.get(volume);
            (secret_reference::NAMESPACE.get(secret), secret_reference::NAME.get(secret)) == (namespace, name)
        })
    };
    let mut pods = state.pods_on(node, None).filter_map(|(.., entry)| codec::decode(entry).ok());
    let has_secret = |pod: Object| {
        let mut volumes = claim_names(&pod).filter_map(|claim| bound_volume(state, pod.namespace(), &claim));
        volumes.any(|volume| names_secret(&volume))
    };
    pods.any(has_secret)
}

/// The volume that a claim names, if it names the claim in turn.
pub(crate) fn bound_volume(state: &State, namespace: &str, name: &str) -> Option<Object> {
    let claim = lookup::find(state, "persistentvolumeclaims", namespace, name)?;
    let volume = lookup::find(state, VOLUMES, "", persistent_volume_claim::spec::VOLUME_NAME.get(&claim))?;
    let is_bound = (claim_ref::NAMESPACE.get(&volume), claim_ref::NAME.get(&volume)) == (namespace, name);
    is_bound.then_some(volume)
}

/// Only the volume's own reference counts, because any user can name a volume in a claim.
fn uses_volume(state: &State, node: &str, volume: &Object) -> bool {
    uses_claim(state, node, claim_ref::NAMESPACE.get(volume), claim_ref::NAME.get(volume))
}
