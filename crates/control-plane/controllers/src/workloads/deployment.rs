//! Deployment: rolls a pod template out to all replicas. Each template has a ReplicaSet, and older
//! ReplicaSets are kept for rollbacks.
//!
//! One reconcile takes every step that the current state allows on ReplicaSets in memory: it finds
//! or creates the ReplicaSet of the current template, scales it up and scales the others down. Then
//! it writes the changes. At no time are more than `replicas + maxSurge` pods requested, or fewer
//! than `replicas - maxUnavailable` left available. The exception is a [sole writer](super::sole_writer), whose old pod
//! ends before the new one starts.

mod recreate;
mod replica_sets;
mod revision_history;
mod rolling;
mod scaling;
mod status;
mod template;

use std::time::Duration;

use jiff::Timestamp;
use replica_sets::ReplicaSets;
use xebec_apimachinery::object::Object;
use xebec_messages::predecessor::STARTS_AFTER;
use xebec_model::deployment::spec::strategy;
use xebec_model::object::metadata;
use xebec_model::sleep_names::is_asleep;
use xebec_model::{DeploymentUpdateType, deployment, well_known};

use crate::controller::{Controller, ObjectKey};
use crate::owner::{candidates, claim, controller_name};
use crate::plan::Plan;
use crate::resources::{DEPLOYMENTS, PODS, REPLICA_SETS};
use crate::view::ClusterView;
use crate::workloads::replica_set::owner_keys;
use crate::workloads::{self, PercentRounding};

const COMPONENT: &str = "deployment-controller";

/// The Deployment controller.
pub(crate) struct Deployment;

impl Controller for Deployment {
    fn name(&self) -> &'static str {
        "deployment"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            DEPLOYMENTS => vec![ObjectKey::from_object(DEPLOYMENTS, object)],
            REPLICA_SETS => owner_keys(view, object, "Deployment", DEPLOYMENTS),
            PODS => waiting_owner(view, object).into_iter().collect(),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(deployment) = view.get(DEPLOYMENTS, &key.namespace, &key.name)
            && !is_asleep(&deployment)
        {
            sync(view, &deployment, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(DEPLOYMENTS)
    }
}

/// The Deployment of a pod, if it waits for old pods to terminate, or for a held pod to get its images. Other
/// Deployments follow their pods through the status of their ReplicaSets.
fn waiting_owner(view: &dyn ClusterView, pod: &Object) -> Option<ObjectKey> {
    let set = view.get(REPLICA_SETS, pod.namespace(), controller_name(pod, "ReplicaSet")?)?;
    let deployment = view.get(DEPLOYMENTS, pod.namespace(), controller_name(&set, "Deployment")?)?;
    let waits = uses_recreate(&deployment) || pod.annotation(STARTS_AFTER).is_some();
    waits.then(|| ObjectKey::from_object(DEPLOYMENTS, &deployment))
}

pub(super) fn uses_recreate(deployment: &Object) -> bool {
    strategy::TYPE.is(deployment, DeploymentUpdateType::Recreate)
}

/// Whether `maxUnavailable` is written as 0. The default of 25% only rounds to that.
pub(super) fn asks_for_overlap(deployment: &Object) -> bool {
    let written = strategy::rolling_update::MAX_UNAVAILABLE.find(deployment);
    workloads::int_or_percent(written, "25%", 100, PercentRounding::Down) == 0
}

fn is_paused(deployment: &Object) -> bool {
    deployment::spec::PAUSED.get(deployment)
}

/// The replica limits of a rollout.
struct RolloutBounds {
    replicas: i64,
    max_surge: i64,
    max_unavailable: i64,
}

impl RolloutBounds {
    /// A percentage is rounded up for `maxSurge` and down for `maxUnavailable`. If both are zero,
    /// one pod may be unavailable, since the rollout could not progress otherwise.
    fn from_deployment(deployment: &Object) -> Self {
        let replicas = workloads::replicas(deployment);
        let limit = |value, rounding| workloads::int_or_percent(value, "25%", replicas, rounding);
        if uses_recreate(deployment) {
            return Self { replicas, max_surge: 0, max_unavailable: 0 };
        }
        let max_surge = limit(strategy::rolling_update::MAX_SURGE.find(deployment), PercentRounding::Up);
        let mut max_unavailable =
            limit(strategy::rolling_update::MAX_UNAVAILABLE.find(deployment), PercentRounding::Down)
                .min(replicas);
        if max_surge == 0 && max_unavailable == 0 {
            max_unavailable = 1;
        }
        Self { replicas, max_surge, max_unavailable }
    }

    /// The maximum number of replicas in all ReplicaSets together.
    fn max_total(&self) -> i64 {
        self.replicas + self.max_surge
    }

    /// The minimum number of available replicas.
    fn min_available(&self) -> i64 {
        self.replicas - self.max_unavailable
    }
}

fn sync(view: &dyn ClusterView, deployment: &Object, now: Timestamp, plan: &mut Plan) {
    let owned = claim(deployment, candidates(view, REPLICA_SETS, deployment), plan);
    let mut new = deployment.clone();
    let mut sets = ReplicaSets::new(deployment, owned);
    if deployment.is_terminating() {
        status::update(&mut new, &sets, now);
        plan.update_status(deployment, new);
        return;
    }
    status::set_paused(&mut new, now);
    if !is_paused(deployment) && sets.find_or_create_current(view, &mut new, now).is_err() {
        plan.update_status(deployment, new);
        return;
    }
    let bounds = RolloutBounds::from_deployment(deployment);
    if scaling::is_needed(deployment, &sets) || is_paused(deployment) {
        scaling::scale(&bounds, &mut sets);
    }
    if is_paused(deployment) {
        // A paused Deployment is only scaled, which happened above.
    } else if uses_recreate(deployment) {
        recreate::advance(view, &bounds, &mut sets);
    } else {
        rolling::make_way_for_sole_writer(view, &mut sets);
        rolling::advance(&bounds, &mut sets);
    }
    status::update(&mut new, &sets, now);
    sets.write(deployment, &bounds, plan);
    revision_history::delete_old(deployment, &new, &sets, plan);
    write_deployment(deployment, &sets, new, now, plan);
}

/// Writes the status. If it is unchanged, writes the revision annotation. Each write needs the
/// current resourceVersion, so there is one per reconcile. Requeues the key for the progress
/// deadline.
fn write_deployment(deployment: &Object, sets: &ReplicaSets, new: Object, now: Timestamp, plan: &mut Plan) {
    if let Some(remaining) = status::time_until_deadline(&new, now) {
        plan.requeue(remaining.max(Duration::from_secs(1)));
    }
    let planned = plan.actions.len();
    plan.update_status(deployment, new);
    if plan.actions.len() > planned {
        return;
    }
    if let Some(revision) = sets.revision() {
        let mut annotated = deployment.clone();
        metadata::ANNOTATIONS.insert(&mut annotated, well_known::REVISION, revision);
        plan.update(deployment, annotated);
    }
}

#[cfg(test)]
mod tests;
