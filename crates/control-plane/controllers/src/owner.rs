//! Ownership: owner references, and how owners adopt and release objects by their selector.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::{Value, json};
use xebec_model::field::Items;
use xebec_model::object::metadata;
use xebec_model::{OwnerReference, object, owner_reference, replication_controller, workload};

use crate::plan::Plan;
use crate::resources::{DAEMON_SETS, JOBS, REPLICA_SETS, REPLICATION_CONTROLLERS, STATEFUL_SETS};
use crate::view::ClusterView;

/// Builds an owner reference that makes `owner` the controller.
pub(crate) fn controller_reference(owner: &Object) -> Value {
    json!({
        "apiVersion": owner.api_version(), "kind": owner.kind(), "name": owner.name(), "uid": owner.uid(),
        "controller": true, "blockOwnerDeletion": true,
    })
}

/// Sets the type and name of an object, puts it in the namespace of `owner`, and makes `owner` its
/// controller and only owner.
pub(crate) fn set_dependent_metadata(
    dependent: &mut Object,
    api_version: &str,
    kind: &str,
    name: &str,
    owner: &Object,
) {
    object::API_VERSION.set(dependent, api_version);
    object::KIND.set(dependent, kind);
    metadata::NAME.set(dependent, name);
    metadata::NAMESPACE.set(dependent, owner.namespace());
    metadata::OWNER_REFERENCES.set(dependent, [controller_reference(owner)]);
}

/// The owner reference of an object's controller.
pub(crate) fn find_controller(object: &Object) -> Option<&OwnerReference> {
    owner_references(object).find(|reference| owner_reference::CONTROLLER.get(reference))
}

/// The name of an object's controller, if it has this kind.
pub(crate) fn controller_name<'a>(object: &'a Object, kind: &str) -> Option<&'a str> {
    let reference = find_controller(object)?;
    if owner_reference::KIND.get(reference) == kind { owner_reference::NAME.find(reference) } else { None }
}

/// The controller of a pod, if it exists and is a built-in workload.
pub(crate) fn find_owner(view: &dyn ClusterView, pod: &Object) -> Option<Object> {
    let reference = find_controller(pod)?;
    let resource = match owner_reference::KIND.get(reference) {
        "DaemonSet" => DAEMON_SETS,
        "Job" => JOBS,
        "ReplicaSet" => REPLICA_SETS,
        "ReplicationController" => REPLICATION_CONTROLLERS,
        "StatefulSet" => STATEFUL_SETS,
        _ => return None,
    };
    let owner = view.get(resource, pod.namespace(), owner_reference::NAME.get(reference))?;
    (owner.uid() == owner_reference::UID.get(reference)).then_some(owner)
}

/// The selector at `spec.selector`. `None` if it is missing, invalid or empty, since an empty
/// selector would match the whole namespace.
pub(crate) fn owner_selector(owner: &Object) -> Option<LabelSelector> {
    let selector = if owner.kind() == "ReplicationController" {
        LabelSelector::from_pairs(replication_controller::spec::SELECTOR.get(owner))
    } else {
        workload::spec::SELECTOR.find(owner)?.parse()
    };
    (!selector.is_empty()).then_some(selector)
}

/// Objects that `owner` may own: those that refer to it, and those that its selector matches.
pub(crate) fn candidates(view: &dyn ClusterView, resource: &str, owner: &Object) -> Vec<Object> {
    view.candidate_dependents(resource, owner.namespace(), owner.uid(), owner_selector(owner).as_ref())
}

/// Returns the candidates that belong to `owner`.
///
/// - Owned and selected: kept.
/// - Selected, without a controller: adopted.
/// - Owned, no longer selected: released.
///
/// A terminating owner neither adopts nor releases.
pub(crate) fn claim(owner: &Object, candidates: Vec<Object>, plan: &mut Plan) -> Vec<Object> {
    let selector = owner_selector(owner);
    candidates
        .into_iter()
        .filter_map(|candidate| claim_one(owner, selector.as_ref(), candidate, plan))
        .collect()
}

/// Like [`claim`], for one candidate and with the owner's selector.
pub(crate) fn claim_one(
    owner: &Object,
    selector: Option<&LabelSelector>,
    candidate: Object,
    plan: &mut Plan,
) -> Option<Object> {
    let selected = selector.is_some_and(|selector| selector.matches(&candidate));
    match candidate.controller_uid() {
        Some(uid) if uid != owner.uid() => None,
        Some(_) if selected || owner.is_terminating() => Some(candidate),
        Some(_) => {
            plan.update(&candidate, without_owner(candidate.clone(), owner.uid()));
            None
        }
        None if selected && !owner.is_terminating() && !candidate.is_terminating() => {
            let adopted = with_owner(candidate.clone(), owner);
            plan.update(&candidate, adopted.clone());
            Some(adopted)
        }
        None => None,
    }
}

/// The object with `owner` as its controller.
pub(crate) fn with_owner(mut object: Object, owner: &Object) -> Object {
    metadata::OWNER_REFERENCES.retain(&mut object, |it| owner_reference::UID.find(it) != Some(owner.uid()));
    metadata::OWNER_REFERENCES.push(&mut object, controller_reference(owner));
    object
}

/// The object without its reference to this owner.
pub(crate) fn without_owner(mut object: Object, owner_uid: &str) -> Object {
    let others = owner_references(&object).filter(|it| owner_reference::UID.find(it) != Some(owner_uid));
    let others: Vec<_> = others.cloned().collect();
    metadata::OWNER_REFERENCES.set_or_omit(&mut object, others);
    object
}

/// All owner references of an object.
pub(crate) fn owner_references(object: &Object) -> Items<'_, OwnerReference> {
    metadata::OWNER_REFERENCES.get(object)
}
