//! Namespace: deletes the content of terminating namespaces, then removes the finalizer
//! `kubernetes` from `spec`. The conditions show what is left.

mod deletion_conditions;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::remaining_content::RemainingContent;
use xebec_kinds::resource::Resource;
use xebec_model::namespace;
use xebec_model::object::metadata;

use crate::controller::{Controller, ObjectKey};
use crate::plan::{Action, Plan};
use crate::resources::{NAMESPACES, PODS};
use crate::view::ClusterView;

const FINALIZER: &str = "kubernetes";
/// Aggregated objects cause no events here, so the controller asks again: soon for the first answer, and
/// then less often.
const FIRST_ANSWER_INTERVAL: Duration = Duration::from_millis(200);
const AGGREGATED_INTERVAL: Duration = Duration::from_secs(2);

/// The Namespace controller.
pub(crate) struct Namespace;

impl Controller for Namespace {
    fn name(&self) -> &'static str {
        "namespace"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let name = if resource == NAMESPACES { object.name() } else { object.namespace() };
        if is_namespace_terminating(view, name) {
            vec![ObjectKey::new(NAMESPACES, "", name)]
        } else {
            Vec::new()
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let namespace = view.get(NAMESPACES, "", &key.name);
        if let Some(namespace) = namespace.filter(Object::is_terminating) {
            sync(view, &namespace, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let terminating = view.scan(NAMESPACES, None).filter(Object::is_terminating);
        terminating.map(|namespace| ObjectKey::from_object(NAMESPACES, &namespace)).collect()
    }
}

/// Whether a namespace is terminating. Nothing can be created in it.
pub(crate) fn is_namespace_terminating(view: &dyn ClusterView, namespace: &str) -> bool {
    view.get(NAMESPACES, "", namespace).is_some_and(|namespace| namespace.is_terminating())
}

/// Writes the namespace once: either the conditions, or the removal of the finalizer.
fn sync(view: &dyn ClusterView, namespace: &Object, now: Timestamp, plan: &mut Plan) {
    let Some(remaining) = delete_content(view, namespace, plan) else { return };
    if remaining.is_empty() && namespace::spec::FINALIZERS.get(namespace).contains(FINALIZER) {
        let others = namespace::spec::FINALIZERS.get(namespace).filter(|other| *other != FINALIZER);
        let mut finalized = namespace.clone();
        namespace::spec::FINALIZERS.set(&mut finalized, others.collect::<Vec<_>>());
        plan.push(Action::UpdateSubresource("finalize", finalized));
    } else {
        let mut updated = namespace.clone();
        deletion_conditions::write(&mut updated, &remaining, now);
        plan.update_status(namespace, updated);
    }
}

/// Deletes the content. Pods go first, since they need their Secrets, permissions and Services
/// until they have terminated. Objects with finalizers or a grace period remain, and their deletion
/// triggers the next reconcile. Events are not waited for, since deletions create new ones.
/// Returns `None` until the aggregated APIs have answered.
fn delete_content(view: &dyn ClusterView, namespace: &Object, plan: &mut Plan) -> Option<RemainingContent> {
    let kinds = view.kinds();
    let (pods, others): (Vec<_>, Vec<_>) =
        kinds.stored().filter(|row| row.namespaced).partition(|row| row.storage_name() == PODS);
    let mut remaining = RemainingContent::default();
    for row in pods {
        delete_content_of_kind(row, view, namespace, &mut remaining, plan);
    }
    if !remaining.is_empty() {
        return Some(remaining);
    }
    let Some(mut remaining) = view.aggregated_content(namespace) else {
        plan.requeue(FIRST_ANSWER_INTERVAL);
        return None;
    };
    if !remaining.is_empty() {
        plan.requeue(AGGREGATED_INTERVAL);
    }
    for row in others {
        delete_content_of_kind(row, view, namespace, &mut remaining, plan);
    }
    Some(remaining)
}

fn delete_content_of_kind(
    row: &Resource,
    view: &dyn ClusterView,
    namespace: &Object,
    remaining: &mut RemainingContent,
    plan: &mut Plan,
) {
    let resource = row.storage_name();
    for object in view.scan(resource, Some(namespace.name())) {
        if object.is_terminating() || !metadata::FINALIZERS.get(&object).is_empty() || resource == PODS {
            remaining.count(row.group(), row.plural(), &object);
        }
        plan.delete(resource, &object);
    }
}

#[cfg(test)]
mod tests;
