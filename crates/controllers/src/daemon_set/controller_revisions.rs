//! Revisions of a DaemonSet's template, stored as ControllerRevisions and numbered in the order in
//! which they were last current. `rollout undo` restores the template of a revision.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::well_known::CHANGE_CAUSE;
use xebec_schema::{equality, schema_table};

use super::rolling_update::{HASH_LABEL, hash_label, template_hash};
use crate::fields::{controller_revision, object, pod_template, workload};
use crate::owner::{candidates, claim, set_dependent_metadata};
use crate::plan::Plan;
use crate::resources::CONTROLLER_REVISIONS;
use crate::view::ClusterView;
use crate::workloads;

/// Ensures that the current template has the newest revision, and deletes unused revisions beyond
/// `revisionHistoryLimit`. Returns the hash of the template.
///
/// Returns `None` if another object has the revision's name. In that case the collision count in
/// `new` is increased, which leads to another name.
pub(super) fn sync(
    view: &dyn ClusterView,
    new: &mut Object,
    in_use: &BTreeSet<String>,
    plan: &mut Plan,
) -> Option<String> {
    let mut revisions = claim(new, candidates(view, CONTROLLER_REVISIONS, new), plan);
    revisions.sort_by_key(revision_number);
    let newest = revisions.last().map(revision_number).unwrap_or_default();
    let data = template_patch(new);
    let current = revisions.iter().rposition(|revision| {
        controller_revision::DATA.get(revision).is_some_and(|stored| is_same_patch(stored, &data))
    });
    let Some(current) = current.map(|index| revisions.remove(index)) else {
        let hash = template_hash(new);
        let revision = new_revision(new, &hash, data, newest + 1);
        if view.get(CONTROLLER_REVISIONS, new.namespace(), revision.name()).is_some() {
            workloads::increase_collision_count(new);
            return None;
        }
        plan.create(revision);
        delete_old_revisions(new, &revisions, in_use, plan);
        return Some(hash);
    };
    plan.update(&current, with_newest_number(new, current.clone(), newest));
    delete_old_revisions(new, &revisions, in_use, plan);
    Some(hash_label(&current))
}

/// Compares two results of [`template_patch`], which have the fields of a DaemonSet.
fn is_same_patch(one: &Value, other: &Value) -> bool {
    match (schema_table::for_kind("apps/v1", "DaemonSet"), one, other) {
        (Some(schema), Value::Object(one), Value::Object(other)) => {
            equality::is_equivalent(schema, one, other)
        }
        _ => false,
    }
}

fn revision_number(revision: &Object) -> i64 {
    controller_revision::REVISION.get(revision)
}

/// The patch that restores this template.
fn template_patch(set: &Object) -> Value {
    let mut template = workload::TEMPLATE.cloned_or_empty(set);
    if let Value::Object(template) = &mut template {
        template.insert("$patch".to_owned(), "replace".into());
    }
    json!({"spec": {"template": template}})
}

fn new_revision(set: &Object, hash: &str, data: Value, number: i64) -> Object {
    let stem: String = set.name().chars().take(253 - 1 - hash.len()).collect();
    let mut revision = Object::default();
    set_dependent_metadata(&mut revision, "apps/v1", "ControllerRevision", &format!("{stem}-{hash}"), set);
    if let Some(template) = workload::TEMPLATE.get(set) {
        pod_template::LABELS.copy_to(template, &object::LABELS, &mut revision);
    }
    object::LABELS.insert(&mut revision, HASH_LABEL, hash);
    controller_revision::DATA.set(&mut revision, data);
    controller_revision::REVISION.set(&mut revision, number);
    with_change_cause(set, revision)
}

/// Gives the revision the newest number and the set's current change cause.
fn with_newest_number(set: &Object, mut revision: Object, newest: i64) -> Object {
    if revision_number(&revision) < newest {
        controller_revision::REVISION.set(&mut revision, newest + 1);
    }
    with_change_cause(set, revision)
}

fn with_change_cause(set: &Object, mut revision: Object) -> Object {
    if let Some(cause) = set.annotation(CHANGE_CAUSE) {
        object::ANNOTATIONS.insert(&mut revision, CHANGE_CAUSE, cause);
    }
    revision
}

/// Deletes the oldest revisions that no pod uses.
fn delete_old_revisions(set: &Object, old: &[Object], in_use: &BTreeSet<String>, plan: &mut Plan) {
    let unused: Vec<&Object> =
        old.iter().filter(|revision| !in_use.contains(&hash_label(revision))).collect();
    let surplus = unused.len().saturating_sub(workloads::revision_history_limit(set));
    for revision in unused.into_iter().take(surplus) {
        plan.delete(CONTROLLER_REVISIONS, revision);
    }
}
