//! Deletes objects whose owners are gone. Owner references are matched by uid.
//!
//! - Background: an object is deleted once all its owners are gone.
//! - Foreground: an owner with the finalizer `foregroundDeletion` stays until all blocking
//!   dependents are gone.
//! - Orphan: an owner with the finalizer `orphan` is first removed from its dependents' references.
//!
//! In a cycle of owners, the last one does not block the others.
//!
//! A namespaced owner can own only objects of its namespace. A cluster-scoped object with a
//! namespaced owner is kept, and gets a warning event. The same holds for references without a uid,
//! since it is unknown whether that owner exists.

mod owners;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::{OwnerReference, owner_reference};

use crate::controller::{Controller, ObjectKey};
use crate::finalizers::{has_finalizer, without_finalizer};
use crate::owner::{owner_references, without_owner};
use crate::plan::Plan;
use crate::view::ClusterView;

use owners::{OwnerState, referenced_resource};

pub(crate) const FOREGROUND: &str = "foregroundDeletion";
const ORPHAN: &str = "orphan";
const COMPONENT: &str = "garbage-collector-controller";

/// The garbage collector.
pub(crate) struct GarbageCollector;

impl Controller for GarbageCollector {
    fn name(&self) -> &'static str {
        "garbage-collector"
    }

    /// An object whose owner is missing is checked itself. If an object is gone or terminating, its dependents
    /// and the owners that wait for it are checked.
    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let stored = view.get(resource, object.namespace(), object.name());
        let gone = stored.is_none_or(|stored| stored.uid() != object.uid());
        let mut keys = Vec::new();
        if !gone && needs_check(view, object) {
            keys.push(ObjectKey::from_object(resource, object));
        }
        if gone || object.is_terminating() {
            keys.extend(
                view.owned_by(object.uid()).iter().filter_map(|dependent| object_key(view, dependent)),
            );
        }
        if gone
            || owner_references(object).any(|reference| !owner_reference::BLOCK_OWNER_DELETION.get(reference))
        {
            keys.extend(waiting_owners(view, object));
        }
        keys
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(object) = view.get(&key.resource, &key.namespace, &key.name) {
            if object.is_terminating() {
                finish_deletion(view, &object, &mut plan);
            } else {
                delete_if_unowned(view, &key.resource, &object, &mut plan);
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let mut keys = Vec::new();
        for resource in view.kinds().stored().map(|row| row.storage_name()) {
            let objects = view.scan(resource, None).filter(|object| needs_check(view, object));
            keys.extend(objects.map(|object| ObjectKey::from_object(resource, &object)));
        }
        keys
    }
}

/// An owner that goes later has its dependents checked then.
fn needs_check(view: &dyn ClusterView, object: &Object) -> bool {
    let exists = |reference| owners::owner_state(view, object, reference) == OwnerState::Exists;
    object.is_terminating() || !owner_references(object).all(exists)
}

fn object_key(view: &dyn ClusterView, object: &Object) -> Option<ObjectKey> {
    let resource =
        view.kinds().stored_by_kind(object.api_version(), object.kind())?.storage_name().to_owned();
    Some(ObjectKey::from_object(&resource, object))
}

fn waiting_owners(view: &dyn ClusterView, object: &Object) -> Vec<ObjectKey> {
    let keys = owner_references(object).filter_map(|reference| {
        let (resource, namespaced) = referenced_resource(view, reference)?;
        let namespace = if namespaced { object.namespace() } else { "" };
        let owner = view.get(&resource, namespace, owner_reference::NAME.find(reference)?)?;
        has_finalizer(&owner, FOREGROUND).then(|| ObjectKey::from_object(&resource, &owner))
    });
    keys.collect()
}

/// Deletes an object if none of its owners exists. Otherwise removes the references to owners that
/// are gone.
fn delete_if_unowned(view: &dyn ClusterView, resource: &str, object: &Object, plan: &mut Plan) {
    let references = owner_references(object);
    if references.is_empty() {
        return;
    }
    let states: Vec<OwnerState> =
        references.clone().map(|reference| owners::owner_state(view, object, reference)).collect();
    for (reference, state) in references.clone().zip(&states) {
        warn_if_invalid(view, object, reference, *state, plan);
    }
    let keeps_dependent = |state: &OwnerState| {
        matches!(state, OwnerState::Exists | OwnerState::InvalidNamespace | OwnerState::Incomplete)
    };
    if states.iter().any(keeps_dependent) {
        let mut kept = object.clone();
        for (reference, state) in references.clone().zip(&states) {
            if !keeps_dependent(state) {
                kept = without_owner(kept, owner_reference::UID.get(reference));
            }
        }
        plan.update(object, kept);
    } else if states.contains(&OwnerState::WaitsForDependents) && has_blocking_dependents(view, object) {
        // The owner is deleted in the foreground, so this object waits for its own dependents, too.
        if view.owned_by(object.uid()).iter().any(waits_for_dependents) {
            plan.update(object, without_blocking(object.clone()));
        }
        plan.delete_in_foreground(resource, object);
    } else {
        plan.delete(resource, object);
    }
}

/// Records one warning event for an invalid reference.
fn warn_if_invalid(
    view: &dyn ClusterView,
    object: &Object,
    reference: &OwnerReference,
    state: OwnerState,
    plan: &mut Plan,
) {
    let (reason, problem) = match state {
        OwnerState::InvalidNamespace => (
            "OwnerRefInvalidNamespace",
            "has no effect: a cluster-scoped object cannot have a namespaced owner",
        ),
        OwnerState::Incomplete => (
            "OwnerRefIncomplete",
            "lacks the name or the uid of its owner, so this object is never deleted with it: \
             correct the reference or remove it",
        ),
        OwnerState::Exists | OwnerState::WaitsForDependents | OwnerState::Gone => return,
    };
    let message = format!(
        "ownerRef [{}/{}, name: {}, uid: {}] {problem}",
        owner_reference::API_VERSION.get(reference),
        owner_reference::KIND.get(reference),
        owner_reference::NAME.get(reference),
        owner_reference::UID.get(reference)
    );
    plan.warn_once(view, COMPONENT, object, reason, message);
}

fn has_blocking_dependents(view: &dyn ClusterView, object: &Object) -> bool {
    let dependents = view.owned_by(object.uid());
    dependents.iter().any(|dependent| blocks(dependent, object))
}

/// Whether a dependent blocks the deletion of its owner. It does not if it is in another namespace.
fn blocks(dependent: &Object, owner: &Object) -> bool {
    let in_scope = owner.namespace().is_empty() || owner.namespace() == dependent.namespace();
    in_scope
        && owner_references(dependent).any(|reference| {
            let names_owner = owner_reference::UID.find(reference) == Some(owner.uid());
            names_owner && owner_reference::BLOCK_OWNER_DELETION.get(reference)
        })
}

/// Whether an object is terminating and waits for its dependents.
fn waits_for_dependents(object: &Object) -> bool {
    object.is_terminating() && has_finalizer(object, FOREGROUND)
}

/// The object with `blockOwnerDeletion` turned off in all its references.
fn without_blocking(mut object: Object) -> Object {
    for reference in metadata::OWNER_REFERENCES.items_mut(&mut object) {
        owner_reference::BLOCK_OWNER_DELETION.set(reference, false);
    }
    object
}

/// Handles a terminating object: releases its dependents, or removes its finalizer once no
/// dependent blocks it. Dependents are deleted when they are reconciled themselves.
fn finish_deletion(view: &dyn ClusterView, object: &Object, plan: &mut Plan) {
    let dependents = view.owned_by(object.uid());
    if has_finalizer(object, ORPHAN) {
        for dependent in &dependents {
            plan.update(dependent, without_owner(dependent.clone(), object.uid()));
        }
        plan.update(object, without_finalizer(object, ORPHAN));
    } else if has_finalizer(object, FOREGROUND)
        && !dependents.iter().any(|dependent| blocks(dependent, object))
    {
        plan.update(object, without_finalizer(object, FOREGROUND));
    }
}

#[cfg(test)]
mod tests;
