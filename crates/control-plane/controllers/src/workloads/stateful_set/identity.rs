//! What a pod of a StatefulSet gets from its ordinal: its name, labels, DNS name and claims.

use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::stateful_set::spec;
use xebec_model::well_known::CONTROLLER_REVISION_HASH;
use xebec_model::{controller_revision, pod};

use super::members::SetMembers;
use super::volume_claims;
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;

const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";
const POD_INDEX_LABEL: &str = "apps.kubernetes.io/pod-index";

/// Builds the pod of an ordinal from the template in a ControllerRevision.
pub(super) fn new_pod(set: &Object, revision: &Object, ordinal: i64) -> Object {
    let patch = controller_revision::DATA.get(revision);
    let mut pod = pod::from_template(spec::TEMPLATE.in_json().get(patch));
    let name = format!("{}-{ordinal}", set.name());
    set_dependent_metadata(&mut pod, "v1", "Pod", &name, set);
    metadata::LABELS.insert(&mut pod, CONTROLLER_REVISION_HASH, revision.name());
    pod::spec::HOSTNAME.set(&mut pod, name);
    spec::SERVICE_NAME.copy_to(set, pod::spec::SUBDOMAIN, &mut pod);
    volume_claims::add_volumes(set, &mut pod);
    with_labels(pod, ordinal)
}

/// Labels pods that were adopted or edited. Services select single pods by these labels.
pub(super) fn restore_labels(members: &SetMembers<'_>, plan: &mut Plan) {
    for (ordinal, pod) in members.pods.iter().filter(|(_, pod)| pod::is_active(pod)) {
        if labels(pod, *ordinal).iter().any(|(key, value)| metadata::LABELS.get(pod).text(key) != value) {
            plan.update(pod, with_labels(pod.clone(), *ordinal));
        }
    }
}

fn with_labels(mut pod: Object, ordinal: i64) -> Object {
    for (key, value) in labels(&pod, ordinal) {
        metadata::LABELS.insert(&mut pod, key, value);
    }
    pod
}

fn labels(pod: &Object, ordinal: i64) -> [(&'static str, String); 2] {
    [(POD_NAME_LABEL, pod.name().to_owned()), (POD_INDEX_LABEL, ordinal.to_string())]
}
