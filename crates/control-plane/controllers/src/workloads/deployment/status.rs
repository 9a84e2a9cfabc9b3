//! The status of a Deployment: counts, and the conditions `Available`, `Progressing` and
//! `ReplicaFailure` with Kubernetes' reasons.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ConditionStatus::{False, True, Unknown};
use xebec_model::deployment::status;
use xebec_model::field::{Field, Integer};
use xebec_model::{ConditionStatus, condition, deployment, replica_set};

use super::replica_sets::ReplicaSets;
use super::{RolloutBounds, is_paused};
use crate::conditions::{self, NewCondition};
use crate::workloads;
use crate::workloads::replica_set::REPLICA_FAILURE;

const PROGRESSING: &str = "Progressing";
/// The reason of `Progressing` after a complete rollout. It stays until the next rollout.
const COMPLETE: &str = "NewReplicaSetAvailable";
const TIMED_OUT: &str = "ProgressDeadlineExceeded";
const PAUSED: &str = "DeploymentPaused";
/// The value of `progressDeadlineSeconds` that disables the deadline.
const NO_DEADLINE: i64 = i32::MAX as i64;

/// Updates the whole status from the ReplicaSets.
pub(super) fn update(new: &mut Object, sets: &ReplicaSets, now: Timestamp) {
    let old = new.clone();
    set_counts(new, sets);
    set_available(new, now);
    set_replica_failure(new, sets, now);
    if deadline(new).is_none() {
        // Without a deadline, Kubernetes has no `Progressing` condition.
        conditions::remove(new, PROGRESSING);
    } else if !is_paused(new) {
        set_progress(new, &old, sets, now);
    }
}

fn set_counts(new: &mut Object, sets: &ReplicaSets) {
    let sum = |field: Field<Object, Integer>| sets.all().map(|set| field.get(&set.object)).sum::<i64>();
    let updated = sets.current.as_ref().map_or(0, |set| replica_set::status::REPLICAS.get(&set.object));
    let available = sum(replica_set::status::AVAILABLE_REPLICAS);
    let generation = new.generation();
    status::OBSERVED_GENERATION.set(new, generation);
    status::REPLICAS.set_or_omit(new, sum(replica_set::status::REPLICAS));
    status::UPDATED_REPLICAS.set_or_omit(new, updated);
    status::READY_REPLICAS.set_or_omit(new, sum(replica_set::status::READY_REPLICAS));
    status::AVAILABLE_REPLICAS.set_or_omit(new, available);
    status::UNAVAILABLE_REPLICAS.set_or_omit(new, (sets.replicas() - available).max(0));
}

fn set_available(new: &mut Object, now: Timestamp) {
    let enough = status::AVAILABLE_REPLICAS.get(new) >= RolloutBounds::from_deployment(new).min_available();
    let (status, reason, message) = if enough {
        (True, "MinimumReplicasAvailable", "Deployment has minimum availability.")
    } else {
        (False, "MinimumReplicasUnavailable", "Deployment does not have minimum availability.")
    };
    let condition = NewCondition { kind: "Available", status, reason, message: message.to_owned() };
    conditions::set(new, &condition, now);
}

/// Copies the `ReplicaFailure` condition of the newest ReplicaSet that has one.
fn set_replica_failure(new: &mut Object, sets: &ReplicaSets, now: Timestamp) {
    let mut newest_first = sets.current.iter().chain(sets.old.iter().rev());
    let Some(failure) = newest_first.find_map(|set| condition::find(&set.object, REPLICA_FAILURE)) else {
        return conditions::remove(new, REPLICA_FAILURE);
    };
    let reason = condition::REASON.get(failure);
    let message = condition::MESSAGE.get(failure).to_owned();
    conditions::set(new, &NewCondition { kind: REPLICA_FAILURE, status: True, reason, message }, now);
}

fn set_progress(new: &mut Object, old: &Object, sets: &ReplicaSets, now: Timestamp) {
    let reason = conditions::reason(new, PROGRESSING);
    let all_updated = status::REPLICAS.get(new) == status::UPDATED_REPLICAS.get(new);
    if reason == COMPLETE && all_updated {
        return;
    }
    let subject = match &sets.current {
        Some(current) => format!("ReplicaSet \"{}\"", current.object.name()),
        None => format!("Deployment \"{}\"", new.name()),
    };
    if is_complete(new) {
        set_progressing(new, True, COMPLETE, format!("{subject} has successfully progressed."), now);
    } else if has_progressed(old, new) {
        let message = format!("{subject} is progressing.");
        let condition =
            NewCondition { kind: PROGRESSING, status: True, reason: "ReplicaSetUpdated", message };
        conditions::replace(new, &condition, now);
    } else if time_until_deadline(new, now).is_some_and(|remaining| remaining.is_zero()) {
        set_progressing(new, False, TIMED_OUT, format!("{subject} has timed out progressing."), now);
    }
}

/// Whether all replicas use the current template and are available, and no old replicas are left.
pub(super) fn is_complete(deployment: &Object) -> bool {
    let desired = workloads::replicas(deployment);
    [status::UPDATED_REPLICAS, status::REPLICAS, status::AVAILABLE_REPLICAS]
        .into_iter()
        .all(|field| field.get(deployment) == desired)
}

/// Whether there are more new replicas or fewer old ones than before.
fn has_progressed(old: &Object, new: &Object) -> bool {
    let counts_to_grow = [status::UPDATED_REPLICAS, status::READY_REPLICAS, status::AVAILABLE_REPLICAS];
    let outdated = |object| status::REPLICAS.get(object) - status::UPDATED_REPLICAS.get(object);
    counts_to_grow.iter().any(|field| field.get(new) > field.get(old)) || outdated(new) < outdated(old)
}

fn deadline(deployment: &Object) -> Option<Duration> {
    let seconds = deployment::spec::PROGRESS_DEADLINE_SECONDS.find(deployment).unwrap_or(600);
    if seconds == NO_DEADLINE {
        return None;
    }
    u64::try_from(seconds).ok().map(Duration::from_secs)
}

/// The time that is left for a rollout in progress. `None` if there is none.
pub(super) fn time_until_deadline(deployment: &Object, now: Timestamp) -> Option<Duration> {
    let reason = conditions::reason(deployment, PROGRESSING);
    if matches!(reason, "" | COMPLETE | TIMED_OUT | PAUSED) {
        return None;
    }
    let since = condition::LAST_UPDATE_TIME.find(condition::find(deployment, PROGRESSING)?)?;
    let elapsed = Duration::try_from(now.duration_since(since)).unwrap_or_default();
    Some(deadline(deployment)?.saturating_sub(elapsed))
}

fn set_progressing(new: &mut Object, status: ConditionStatus, reason: &str, message: String, now: Timestamp) {
    conditions::set(new, &NewCondition { kind: PROGRESSING, status, reason, message }, now);
}

/// Marks the start of a rollout with a new ReplicaSet.
pub(super) fn set_created(new: &mut Object, set: &str, now: Timestamp) {
    if deadline(new).is_some() {
        set_progressing(new, True, "NewReplicaSetCreated", format!("Created new replica set \"{set}\""), now);
    }
}

/// Marks the start of a rollout with an existing ReplicaSet.
pub(super) fn set_found(new: &mut Object, set: &str, now: Timestamp) {
    if deadline(new).is_some() && condition::find(new, PROGRESSING).is_none() {
        set_progressing(new, True, "FoundNewReplicaSet", format!("Found new replica set \"{set}\""), now);
    }
}

/// Records that the Deployment was paused or resumed. The deadline does not run while it is paused.
pub(super) fn set_paused(new: &mut Object, now: Timestamp) {
    let reason = conditions::reason(new, PROGRESSING).to_owned();
    if deadline(new).is_none() || reason == TIMED_OUT {
        return;
    }
    if is_paused(new) && reason != PAUSED {
        set_progressing(new, Unknown, PAUSED, "Deployment is paused".to_owned(), now);
    } else if !is_paused(new) && reason == PAUSED {
        set_progressing(new, Unknown, "DeploymentResumed", "Deployment is resumed".to_owned(), now);
    }
}
