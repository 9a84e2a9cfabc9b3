//! What a pod of a StatefulSet gets from its ordinal: its name, labels, DNS name and claims.

use serde_json::Value;
use xebec_api::object::Object;

use super::members::SetMembers;
use super::volume_claims;
use crate::controller_revisions::HASH_LABEL;
use crate::fields::{controller_revision, object, pod, stateful_set};
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::pods;

const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";
const POD_INDEX_LABEL: &str = "apps.kubernetes.io/pod-index";

/// Builds the pod of an ordinal from the template in a ControllerRevision.
pub(super) fn new_pod(set: &Object, revision: &Object, ordinal: i64) -> Object {
    let patch = controller_revision::DATA.get(revision);
    let template = patch.and_then(|patch| stateful_set::PATCH_TEMPLATE.get(patch));
    let mut pod = pods::instantiate(template.unwrap_or(&Value::Null));
    let name = format!("{}-{ordinal}", set.name());
    set_dependent_metadata(&mut pod, "v1", "Pod", &name, set);
    object::LABELS.insert(&mut pod, HASH_LABEL, revision.name());
    pod::HOSTNAME.set(&mut pod, name);
    stateful_set::SERVICE_NAME.copy_to(set, &pod::SUBDOMAIN, &mut pod);
    volume_claims::add_volumes(set, &mut pod);
    with_labels(pod, ordinal)
}

/// Labels pods that were adopted or edited. Services select single pods by these labels.
pub(super) fn restore_labels(members: &SetMembers<'_>, plan: &mut Plan) {
    for (ordinal, pod) in members.pods.iter().filter(|(_, pod)| pods::is_active(pod)) {
        if labels(pod, *ordinal).iter().any(|(key, value)| object::LABELS.get(pod, key) != value) {
            plan.update(pod, with_labels(pod.clone(), *ordinal));
        }
    }
}

fn with_labels(mut pod: Object, ordinal: i64) -> Object {
    for (key, value) in labels(&pod, ordinal) {
        object::LABELS.insert(&mut pod, key, value);
    }
    pod
}

fn labels(pod: &Object, ordinal: i64) -> [(&'static str, String); 2] {
    [(POD_NAME_LABEL, pod.name().to_owned()), (POD_INDEX_LABEL, ordinal.to_string())]
}
