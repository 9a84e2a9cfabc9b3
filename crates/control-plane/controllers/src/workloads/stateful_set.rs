//! StatefulSet: runs numbered pods, each with a stable name, DNS name and claims.
//!
//! A pod's name is its identity, and the API stores one pod of a name. The controller never forces a
//! deletion, so a successor exists only after the node has confirmed the end of the old pod, or after
//! [`crate::nodes::pod_gc`] has released it.

mod identity;
mod members;
mod pod_changes;
mod replica_status;
mod revision_pair;
pub(crate) mod volume_claims;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_messages::pod_rejection;
use xebec_model::ordinals::split_ordinal;
use xebec_model::pod;
use xebec_model::sleep_names::is_asleep;

use self::members::SetMembers;
use self::pod_changes::PodChanges;
use self::revision_pair::RevisionPair;
use crate::api::namespace::is_namespace_terminating;
use crate::controller::{Controller, ObjectKey};
use crate::owner::owner_selector;
use crate::plan::{Action, Plan, take_for_one_plan};
use crate::pods;
use crate::resources::{CONTROLLER_REVISIONS, PODS, STATEFUL_SETS, VOLUME_CLAIMS};
use crate::view::ClusterView;
use crate::workloads::pod_creation;
use crate::workloads::replica_set::owner_keys;

const COMPONENT: &str = "statefulset-controller";

/// The StatefulSet controller.
pub(crate) struct StatefulSet;

impl Controller for StatefulSet {
    fn name(&self) -> &'static str {
        "statefulset"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let key = |name: &str| ObjectKey::new(STATEFUL_SETS, object.namespace(), name);
        match resource {
            STATEFUL_SETS => vec![key(object.name())],
            // By name and not by owner, since a set also waits for a foreign pod that has one of its names.
            PODS => split_ordinal(object.name()).map(|(set, _)| key(set)).into_iter().collect(),
            CONTROLLER_REVISIONS => owner_keys(view, object, "StatefulSet", STATEFUL_SETS),
            VOLUME_CLAIMS => {
                let names = volume_claims::possible_sets(object);
                let sets = names.filter_map(|name| view.get(STATEFUL_SETS, object.namespace(), name));
                let users = sets.filter(|set| volume_claims::ordinal(set, object).is_some());
                users.map(|set| key(set.name())).collect()
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(set) = view.get(STATEFUL_SETS, &key.namespace, &key.name) else { return plan };
        if is_asleep(&set) {
            return plan;
        }
        sync(view, key, &set, now, &mut plan);
        let creates = plan.actions.iter().any(|action| matches!(action, Action::Create(_)));
        if let Some(error) = view.last_rejection(key)
            && creates
        {
            let mut events = Plan::empty();
            events.warn(COMPONENT, &set, "FailedCreate", format!("Error creating: {error}"));
            plan.prepend_events(events);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(STATEFUL_SETS)
    }
}

fn sync(view: &dyn ClusterView, key: &ObjectKey, set: &Object, now: Timestamp, plan: &mut Plan) {
    let members = SetMembers::claim(view, set, now, plan);
    if !plan.actions.is_empty() {
        // Further writes need the new versions of the adopted pods.
        return;
    }
    let mut new = set.clone();
    if set.is_terminating() || is_namespace_terminating(view, set.namespace()) {
        return replica_status::update(&members, new, plan);
    }
    let Some(revisions) = RevisionPair::sync(view, &members, &mut new, plan) else {
        return plan.update_status(set, new);
    };
    // The order matters. A refused pod must not hold back the status, a claim needs its owner before
    // its pod ends, and deletions free quota for new pods.
    replica_status::update(&members, new, plan);
    identity::restore_labels(&members, plan);
    volume_claims::apply_retention(view, &members, plan);
    let changes = PodChanges::decide(&members, revisions.update_name());
    debug_assert!(
        changes.create.iter().all(|ordinal| !members.pods.contains_key(ordinal)),
        "a pod is replaced only after it is gone"
    );
    changes.delete.iter().for_each(|pod| delete_pod(set, pod, now, plan));
    let new_pod = |ordinal: &i64| identity::new_pod(set, revisions.for_ordinal(set, *ordinal), *ordinal);
    create_pods(view, key, &members, take_for_one_plan(changes.create.iter().map(new_pod)), plan);
}

fn delete_pod(set: &Object, pod: &Object, now: Timestamp, plan: &mut Plan) {
    if let Some(wait) = pods::replacement_delay(pod, now)
        && pod::is_terminal(pod)
    {
        return plan.requeue(wait);
    }
    plan.delete(PODS, pod);
    let message = format!("Delete Pod {} in StatefulSet {} successful", pod.name(), set.name());
    plan.record(COMPONENT, set, "SuccessfulDelete", message);
}

/// Creates the pods after their claims, and the missing claims of pending pods.
fn create_pods(
    view: &dyn ClusterView,
    key: &ObjectKey,
    members: &SetMembers<'_>,
    mut new_pods: Vec<Object>,
    plan: &mut Plan,
) {
    let set = members.set;
    new_pods.retain(|pod| {
        let Some(obstacle) = find_obstacle(view, set, pod) else { return true };
        plan.warn_once(view, COMPONENT, set, "FailedCreate", obstacle);
        false
    });
    if !new_pods.is_empty() {
        new_pods.truncate(pod_creation::allowed_count(
            view,
            key,
            COMPONENT,
            set,
            members.pods.values(),
            plan,
        ));
    }
    let users = members.pending().chain(&new_pods);
    create_all(set, "Claim", users.flat_map(|pod| volume_claims::missing(view, set, pod)), plan);
    // If the claims have filled the plan, no pod fits.
    create_all(set, "Pod", new_pods, plan);
}

fn create_all(set: &Object, noun: &str, objects: impl IntoIterator<Item = Object>, plan: &mut Plan) {
    for object in plan.create_while_room(objects) {
        let message = format!("Create {noun} {} in StatefulSet {} successful", object.name(), set.name());
        plan.record(COMPONENT, set, "SuccessfulCreate", message);
    }
}

/// Why this new pod has to wait.
fn find_obstacle(view: &dyn ClusterView, set: &Object, pod: &Object) -> Option<String> {
    if !owner_selector(set).is_some_and(|selector| selector.matches(pod)) {
        return Some(format!("spec.selector does not match the labels of pod {}", pod.name()));
    }
    if view.get(PODS, pod.namespace(), pod.name()).is_some() {
        return Some(pod_rejection::name_taken(pod.name()));
    }
    let claim = volume_claims::find_expiring(view, set, pod)?;
    Some(pod_rejection::old_claim(pod.name(), claim.name()))
}

#[cfg(test)]
mod tests;
