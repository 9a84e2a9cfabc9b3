//! Determines whether the owner in a reference still exists.

use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_model::{OwnerReference, api_service, owner_reference};

use super::waits_for_dependents;
use crate::resources::API_SERVICES;
use crate::view::ClusterView;

/// The state of an owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OwnerState {
    /// It exists, or its kind is unknown or aggregated. The dependent is kept.
    Exists,
    /// It is terminating and waits for its dependents.
    WaitsForDependents,
    /// It is gone, or another object has its name.
    Gone,
    /// A cluster-scoped object refers to a namespaced owner, whose namespace is unknown. The
    /// dependent is kept.
    InvalidNamespace,
    /// The reference has no name or uid. Earlier versions stored such references. The dependent is
    /// kept.
    Incomplete,
}

/// Returns the state of the owner that `reference` in `dependent` names.
pub(super) fn owner_state(
    view: &dyn ClusterView,
    dependent: &Object,
    reference: &OwnerReference,
) -> OwnerState {
    let name = owner_reference::NAME.get(reference);
    let uid = owner_reference::UID.get(reference);
    if name.is_empty() || uid.is_empty() {
        return OwnerState::Incomplete;
    }
    let Some((resource, namespaced)) = referenced_resource(view, reference) else {
        return OwnerState::Exists;
    };
    if namespaced && dependent.namespace().is_empty() {
        return OwnerState::InvalidNamespace;
    }
    let namespace = if namespaced { dependent.namespace() } else { "" };
    match view.get(&resource, namespace, name).filter(|owner| owner.uid() == uid) {
        Some(owner) if waits_for_dependents(&owner) => OwnerState::WaitsForDependents,
        Some(_) => OwnerState::Exists,
        None if is_aggregated(view, reference) => OwnerState::Exists,
        None => OwnerState::Gone,
    }
}

/// Whether another server keeps the owner. A definition may have the same group and kind.
fn is_aggregated(view: &dyn ClusterView, reference: &OwnerReference) -> bool {
    let Some((group, version)) = owner_reference::API_VERSION.get(reference).split_once('/') else {
        return false;
    };
    !resource_table::serves_version(group, version)
        && view
            .get(API_SERVICES, "", &format!("{version}.{group}"))
            .is_some_and(|api| api_service::spec::service::NAME.is_set(&api))
}

/// The storage name of the referenced kind, and whether it is namespaced.
pub(super) fn referenced_resource(
    view: &dyn ClusterView,
    reference: &OwnerReference,
) -> Option<(String, bool)> {
    let kinds = view.kinds();
    let api_version = owner_reference::API_VERSION.get(reference);
    let row = kinds.stored_by_kind(api_version, owner_reference::KIND.get(reference))?;
    Some((row.storage_name().to_owned(), row.namespaced))
}
