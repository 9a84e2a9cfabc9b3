//! Revisions of the template of a DaemonSet or StatefulSet, stored as ControllerRevisions and numbered
//! in the order in which they were last current. `rollout undo` restores the template of a revision.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::object::metadata;
use xebec_model::well_known::{CHANGE_CAUSE, CONTROLLER_REVISION_HASH};
use xebec_model::{controller_revision, workload};
use xebec_schema::{equality, schema_table};

use crate::owner::{candidates, claim, set_dependent_metadata};
use crate::plan::Plan;
use crate::resources::CONTROLLER_REVISIONS;
use crate::view::ClusterView;
use crate::workloads;

/// The hash of the set's template. It includes the collision count.
pub(crate) fn template_hash(set: &Object) -> String {
    let template = workload::spec::TEMPLATE.json(set).map(ToString::to_string).unwrap_or_default();
    workloads::hash_template(set, &template)
}

/// The template hash of a pod or revision.
pub(crate) fn hash_label(object: &Object) -> String {
    metadata::LABELS.get(object).text(CONTROLLER_REVISION_HASH).to_owned()
}

/// Ensures that the current template has the newest revision, and deletes unused revisions beyond
/// `revisionHistoryLimit`. Returns the newest revision.
///
/// Returns `None` if another object has the revision's name. In that case the collision count in
/// `new` is increased, which leads to another name.
pub(crate) fn sync(
    view: &dyn ClusterView,
    new: &mut Object,
    in_use: &dyn Fn(&Object) -> bool,
    plan: &mut Plan,
) -> Option<Object> {
    // No revision is released: a set whose selector misses its own revisions would create them without end.
    let (mut revisions, others): (Vec<Object>, _) = candidates(view, CONTROLLER_REVISIONS, new)
        .into_iter()
        .partition(|revision| revision.controller_uid() == Some(new.uid()));
    revisions.extend(claim(new, others, plan));
    revisions.sort_by_key(revision_number);
    let newest = revisions.last().map(revision_number).unwrap_or_default();
    let data = template_patch(new);
    let current = revisions.iter().rposition(|revision| has_patch(revision, new.kind(), &data));
    let Some(current) = current.map(|index| revisions.remove(index)) else {
        let hash = template_hash(new);
        let revision = new_revision(new, &hash, data, newest + 1);
        if view.get(CONTROLLER_REVISIONS, new.namespace(), revision.name()).is_some() {
            workloads::increase_collision_count(new);
            return None;
        }
        plan.create(revision.clone());
        delete_old_revisions(new, &revisions, in_use, plan);
        return Some(revision);
    };
    plan.update(&current, with_newest_number(new, current.clone(), newest));
    delete_old_revisions(new, &revisions, in_use, plan);
    Some(current)
}

/// The revision of the set's template, once [`sync`] has made it the newest.
pub(crate) fn find_current(view: &dyn ClusterView, set: &Object) -> Option<Object> {
    let mut revisions = view.candidate_dependents(CONTROLLER_REVISIONS, set.namespace(), set.uid(), None);
    revisions.retain(|revision| revision.controller_uid() == Some(set.uid()));
    let newest = revisions.iter().map(revision_number).max()?;
    revisions.retain(|revision| revision_number(revision) == newest);
    let data = template_patch(set);
    revisions.into_iter().rfind(|revision| has_patch(revision, set.kind(), &data))
}

/// Whether a revision has this result of [`template_patch`], which has the fields of this kind.
fn has_patch(revision: &Object, kind: &str, patch: &Value) -> bool {
    match (schema_table::for_kind("apps/v1", kind), controller_revision::DATA.json(revision), patch) {
        (Some(schema), Some(Value::Object(stored)), Value::Object(patch)) => {
            equality::is_equivalent(schema, stored, patch)
        }
        _ => false,
    }
}

fn revision_number(revision: &Object) -> i64 {
    controller_revision::REVISION.get(revision)
}

/// The patch that restores this template.
fn template_patch(set: &Object) -> Value {
    let mut template = Value::from(workload::spec::TEMPLATE.find(set).cloned().unwrap_or_default());
    if let Value::Object(template) = &mut template {
        template.insert("$patch".to_owned(), "replace".into());
    }
    json!({"spec": {"template": template}})
}

fn new_revision(set: &Object, hash: &str, data: Value, number: i64) -> Object {
    // A StatefulSet puts the name into a label.
    let max_length = if set.kind() == "StatefulSet" { 63 } else { 253 };
    let stem: String = set.name().chars().take(max_length - 1 - hash.len()).collect();
    let mut revision = Object::default();
    set_dependent_metadata(&mut revision, "apps/v1", "ControllerRevision", &format!("{stem}-{hash}"), set);
    workload::spec::template::metadata::LABELS.copy_to(set, metadata::LABELS, &mut revision);
    metadata::LABELS.insert(&mut revision, CONTROLLER_REVISION_HASH, hash);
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
        metadata::ANNOTATIONS.insert(&mut revision, CHANGE_CAUSE, cause);
    }
    revision
}

/// Deletes the oldest revisions that no pod uses.
fn delete_old_revisions(set: &Object, old: &[Object], in_use: &dyn Fn(&Object) -> bool, plan: &mut Plan) {
    let unused: Vec<&Object> = old.iter().filter(|revision| !in_use(revision)).collect();
    let surplus = unused.len().saturating_sub(workloads::revision_history_limit(set));
    for revision in unused.into_iter().take(surplus) {
        plan.delete(CONTROLLER_REVISIONS, revision);
    }
}
