//! Deletes the objects of a terminating CustomResourceDefinition, then removes the finalizer that the
//! API server added when the definition was deleted.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::{self, CLEANUP_FINALIZER, DEFINITIONS};
use xebec_model::ConditionStatus::{False, True};
use xebec_model::{ResourceScope, custom_resource_definition as crd};

use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::finalizers::{has_finalizer, without_finalizer};
use crate::plan::Plan;
use crate::view::ClusterView;

/// The controller of the condition `Terminating`.
pub(crate) struct DefinitionCleanup;

impl Controller for DefinitionCleanup {
    fn name(&self) -> &'static str {
        "crd-cleanup"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        if resource == DEFINITIONS && object.is_terminating() {
            return vec![ObjectKey::from_object(DEFINITIONS, object)];
        }
        let Some((group, plural)) = resource.split_once('/') else { return Vec::new() };
        let kinds = view.kinds();
        let terminating = kinds.custom_kind(group, plural).filter(|kind| kind.definition().terminating);
        terminating.map(|kind| ObjectKey::new(DEFINITIONS, "", &kind.definition().name)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let found = view.get(DEFINITIONS, "", &key.name).filter(Object::is_terminating);
        if let Some(old) = found.filter(|found| has_finalizer(found, CLEANUP_FINALIZER)) {
            clean_up(view, &old, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let kinds = view.kinds();
        let mut names = view.names(DEFINITIONS);
        names.retain(|name| kinds.by_definition(name).is_none_or(|kind| kind.definition().terminating));
        names.into_iter().map(|name| ObjectKey::new(DEFINITIONS, "", name)).collect()
    }
}

/// Writes the definition at most once: either the condition, or the removal of the finalizer.
fn clean_up(view: &dyn ClusterView, old: &Object, now: Timestamp, plan: &mut Plan) {
    let resource = custom::storage_name(old).unwrap_or_default();
    let mut remaining = view.list(&resource, None);
    // An earlier definition that was removed by force can leave objects that no request reaches.
    remaining
        .retain(|object| object.namespace().is_empty() == (crd::spec::SCOPE.is(old, ResourceScope::Cluster)));
    let (status, reason, message) = if remaining.is_empty() {
        (False, "InstanceDeletionCompleted", "removed all instances")
    } else {
        (True, "InstanceDeletionInProgress", "CustomResource deletion is in progress")
    };
    let mut new = old.clone();
    conditions::set(
        &mut new,
        &NewCondition { kind: "Terminating", status, reason, message: message.into() },
        now,
    );
    plan.update_status(old, new);
    if remaining.is_empty() && plan.is_empty() {
        plan.update(old, without_finalizer(old, CLEANUP_FINALIZER));
    }
    for object in &remaining {
        plan.delete(&resource, object);
    }
}
