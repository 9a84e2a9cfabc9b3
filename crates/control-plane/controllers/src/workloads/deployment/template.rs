//! Builds the ReplicaSet of a pod template: its name, labels, selector and annotations.

use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_json::Value;
use xebec_model::object::metadata;
use xebec_model::well_known::{POD_TEMPLATE_HASH, REVISION};
use xebec_model::{pod_template_spec, workload};
use xebec_schema::equality::is_same_template;

use crate::owner::set_dependent_metadata;
use crate::workloads;

pub(super) const REVISION_HISTORY: &str = "deployment.kubernetes.io/revision-history";
pub(super) const DESIRED_REPLICAS: &str = "deployment.kubernetes.io/desired-replicas";
pub(super) const MAX_REPLICAS: &str = "deployment.kubernetes.io/max-replicas";

/// Annotations that are not copied from a Deployment to its ReplicaSets.
const NOT_COPIED: [&str; 6] = [
    LAST_APPLIED,
    "deprecated.deployment.rollback.to",
    REVISION,
    REVISION_HISTORY,
    DESIRED_REPLICAS,
    MAX_REPLICAS,
];

/// The pod template without the hash label, for comparison.
fn template_without_hash(owner: &Object) -> Value {
    let mut template = workload::spec::TEMPLATE.get(owner).clone();
    pod_template_spec::metadata::LABELS.remove_key(&mut template, POD_TEMPLATE_HASH);
    let mut template = Value::from(template);
    remove_nulls(&mut template);
    template
}

/// Removes null values and creation timestamps, which do not make two templates differ.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.values_mut().for_each(remove_nulls);
            map.retain(|key, value| !(value.is_null() || key == "creationTimestamp"));
        }
        Value::Array(list) => list.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

/// Whether a ReplicaSet has the Deployment's current template.
pub(super) fn matches(deployment: &Object, set: &Object) -> bool {
    template_without_hash(deployment) == template_without_hash(set)
}

/// Like [`matches()`], but zero values equal missing fields.
pub(super) fn is_equivalent(deployment: &Object, set: &Object) -> bool {
    is_same_template(&template_without_hash(deployment), &template_without_hash(set))
}

/// The hash of the current template. It includes the collision count.
pub(super) fn hash(deployment: &Object) -> String {
    workloads::hash_template(deployment, &template_without_hash(deployment).to_string())
}

/// Builds the ReplicaSet of the current template with zero replicas.
pub(super) fn new_replica_set(deployment: &Object, hash: &str, revision: i64) -> Object {
    let mut template = workload::spec::TEMPLATE.get(deployment).clone();
    pod_template_spec::metadata::LABELS.insert(&mut template, POD_TEMPLATE_HASH, hash);
    let mut set = Object::default();
    set_dependent_metadata(&mut set, "apps/v1", "ReplicaSet", &name(deployment, hash), deployment);
    pod_template_spec::metadata::LABELS.copy_to(&template, metadata::LABELS, &mut set);
    workload::spec::REPLICAS.set(&mut set, 0);
    workload::spec::SELECTOR.copy(deployment, &mut set);
    workload::spec::selector::MATCH_LABELS.insert(&mut set, POD_TEMPLATE_HASH, hash);
    workload::spec::TEMPLATE.set(&mut set, template);
    copy_settings(deployment, &mut set);
    metadata::ANNOTATIONS.insert(&mut set, REVISION, revision.to_string());
    set
}

/// The name of the ReplicaSet with this hash.
pub(super) fn name(deployment: &Object, hash: &str) -> String {
    let stem: String = deployment.name().chars().take(253 - 1 - hash.len()).collect();
    format!("{stem}-{hash}")
}

/// Copies settings that may change without a new template: `minReadySeconds` and annotations.
pub(super) fn copy_settings(deployment: &Object, set: &mut Object) {
    workload::spec::MIN_READY_SECONDS.copy(deployment, set);
    for (key, value) in deployment.annotations().filter(|(key, _)| !NOT_COPIED.contains(key)) {
        metadata::ANNOTATIONS.insert(set, key, value);
    }
}

/// The revision of a ReplicaSet.
pub(super) fn revision(set: &Object) -> i64 {
    set.annotation(REVISION).and_then(|text| text.parse().ok()).unwrap_or_default()
}

/// Sets a new revision on a ReplicaSet that becomes current again, and records the old one in its
/// history.
pub(super) fn raise_revision(set: &mut Object, revision: i64) {
    let old = set.annotation(REVISION).unwrap_or_default().to_owned();
    if !old.is_empty() {
        let history = match set.annotation(REVISION_HISTORY) {
            None | Some("") => old,
            Some(history) => format!("{history},{old}"),
        };
        metadata::ANNOTATIONS.insert(set, REVISION_HISTORY, history);
    }
    metadata::ANNOTATIONS.insert(set, REVISION, revision.to_string());
}
