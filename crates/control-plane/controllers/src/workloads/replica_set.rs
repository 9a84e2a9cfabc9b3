//! ReplicaSet: keeps the desired number of pods running.
//!
//! Pods are found by selector and owner reference. Matching pods without a controller are adopted,
//! and pods that no longer match are released. The planned status already includes the effects of
//! the plan, so that one reconcile is sufficient.

pub(crate) mod replica_counts;
mod scale_down;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ConditionStatus::True;
use xebec_model::replica_set::status;
use xebec_model::sleep_names::SLEEP_AFTER;
use xebec_model::{deployment, pod};
use xebec_sleep::SleepState;

use self::replica_counts::ReplicaCounts;
use crate::api::namespace::is_namespace_terminating;
use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::object_link::candidate_selectors;
use crate::owner::{candidates, claim, controller_name, owner_selector};
use crate::plan::Plan;
use crate::resources::{DEPLOYMENTS, PODS, REPLICA_SETS};
use crate::view::ClusterView;
use crate::workloads::deployment::uses_recreate;
use crate::workloads::pod_creation::{self, MAX_PODS_PER_PLAN};
use crate::workloads::sleep::sleepers::sleeping_owner;
use crate::workloads::sole_writer;
use crate::{pods, workloads};

const COMPONENT: &str = "replicaset-controller";

/// The condition of a ReplicaSet whose pods are rejected.
pub(crate) const REPLICA_FAILURE: &str = "ReplicaFailure";

/// The ReplicaSet controller.
pub(crate) struct ReplicaSet;

impl Controller for ReplicaSet {
    fn name(&self) -> &'static str {
        "replicaset"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            REPLICA_SETS => vec![ObjectKey::from_object(REPLICA_SETS, object)],
            PODS => owner_keys(view, object, "ReplicaSet", REPLICA_SETS),
            DEPLOYMENTS if may_end_rest(view, object) => view
                .owned_by(object.uid())
                .iter()
                .map(|set| ObjectKey::from_object(REPLICA_SETS, set))
                .collect(),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(set) = view.get(REPLICA_SETS, &key.namespace, &key.name)
            && sleeping_owner(view, &set).is_none()
            && !awaits_recreation(view, &set)
        {
            sync(view, key, &set, COMPONENT, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(REPLICA_SETS)
    }
}

/// Whether a Deployment that may sleep has changed.
fn may_end_rest(view: &dyn ClusterView, deployment: &Object) -> bool {
    let previous = view.previous(DEPLOYMENTS, deployment.namespace(), deployment.name());
    previous.is_some_and(|previous| SleepState::find(&previous).is_some())
}

/// Whether a change has woken the set's Deployment, which may be about to replace the set. With the strategy `Recreate`,
/// pods of the old template must not start beside the new ones.
fn awaits_recreation(view: &dyn ClusterView, set: &Object) -> bool {
    if set.annotation(SLEEP_AFTER).is_none() || view.count_owned_by(set.uid()) > 0 {
        return false;
    }
    let owner =
        controller_name(set, "Deployment").and_then(|name| view.get(DEPLOYMENTS, set.namespace(), name));
    owner.is_some_and(|owner| {
        SleepState::find(&owner).is_some()
            && uses_recreate(&owner)
            && deployment::status::OBSERVED_GENERATION.get(&owner) < owner.generation()
    })
}

/// The owner of a pod, or all owners of a kind that could adopt it.
pub(crate) fn owner_keys(view: &dyn ClusterView, pod: &Object, kind: &str, resource: &str) -> Vec<ObjectKey> {
    if let Some(name) = controller_name(pod, kind) {
        return vec![ObjectKey::new(resource, pod.namespace(), name)];
    }
    if pod.controller_uid().is_some() {
        return Vec::new();
    }
    let owners = candidate_selectors(view, resource, pod);
    let adopts = |owner: &&Object| owner_selector(owner).is_some_and(|selector| selector.matches(pod));
    owners.iter().filter(adopts).map(|owner| ObjectKey::from_object(resource, owner)).collect()
}

/// Reconciles a ReplicaSet or a ReplicationController, which differ only in their selector.
pub(crate) fn sync(
    view: &dyn ClusterView,
    key: &ObjectKey,
    set: &Object,
    component: &'static str,
    now: Timestamp,
    plan: &mut Plan,
) {
    let desired = usize::try_from(workloads::replicas(set)).unwrap_or_default();
    if let Some(counts) = ReplicaCounts::from_index(view, set)
        && counts.active == desired
    {
        return update_status(set, &counts, None, now, plan);
    }
    let mut candidates = candidates(view, PODS, set);
    candidates.retain(pod::is_active);
    let mut active = claim(set, candidates, plan);
    if !set.is_terminating() && active.len() < desired && !is_namespace_terminating(view, set.namespace()) {
        let allowed = pod_creation::allowed_count(view, key, component, set, &active, plan);
        let build = |salt| sole_writer::hold_if_needed(view, set, pods::from_template(set, now, salt), now);
        let missing = (0..allowed.min(desired - active.len())).map(build);
        if let Some(error) = view.last_rejection(key) {
            // The event comes first, since the driver stops at the first create that fails.
            plan.warn(component, set, "FailedCreate", format!("Error creating: {error}"));
            update_status(set, &ReplicaCounts::from_pods(set, &active, now), Some(error), now, plan);
            plan.create_while_room(missing);
            return;
        }
        let new = plan.create_while_room(missing);
        for pod in &new {
            plan.record(component, set, "SuccessfulCreate", format!("Created pod: {}", pod.name()));
        }
        active.extend(new);
    } else if !set.is_terminating() && active.len() > desired {
        let surplus = (active.len() - desired).min(MAX_PODS_PER_PLAN);
        for pod in scale_down::pods_to_delete(view, set, &mut active, surplus) {
            workloads::delete_pod(component, set, &pod, plan);
        }
    }
    update_status(set, &ReplicaCounts::from_pods(set, &active, now), None, now, plan);
}

fn update_status(
    set: &Object,
    counts: &ReplicaCounts,
    create_error: Option<String>,
    now: Timestamp,
    plan: &mut Plan,
) {
    if let Some(wait) = counts.until_next_available {
        plan.requeue(wait);
    }
    let mut new = set.clone();
    status::REPLICAS.set(&mut new, counts.active);
    status::FULLY_LABELED_REPLICAS.set_or_omit(&mut new, counts.labeled);
    status::READY_REPLICAS.set_or_omit(&mut new, counts.ready);
    status::AVAILABLE_REPLICAS.set_or_omit(&mut new, counts.available);
    status::OBSERVED_GENERATION.set_or_omit(&mut new, set.generation());
    match create_error {
        Some(message) => {
            let failure =
                NewCondition { kind: REPLICA_FAILURE, status: True, reason: "FailedCreate", message };
            conditions::set(&mut new, &failure, now);
        }
        None => conditions::remove(&mut new, REPLICA_FAILURE),
    }
    plan.update_status(set, new);
}

#[cfg(test)]
mod tests;
