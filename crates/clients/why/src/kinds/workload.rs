//! Explains Deployments, ReplicaSets, DaemonSets and StatefulSets: how many replicas are ready, and
//! which pod shows why others are not.

use xebec_apimachinery::object::Object;
use xebec_model::pod::{is_active, is_ready};
use xebec_model::well_known::REVISION;
use xebec_model::workload::{spec, status};
use xebec_model::{ConditionStatus, condition, daemon_set, deployment, event};

use super::{pod, stateful_set};
use crate::causes::ready_pods::evictions;
use crate::causes::{admission, restart, sleep, traffic};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container;
use crate::explanation::Explanation;
use crate::wording::{count, inline_message, since};

/// The state in which a workload counts a replica as up.
#[derive(Clone, Copy)]
pub(super) enum ReplicaState {
    Ready,
    Available,
}

/// Explains the state of a workload.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    if status::OBSERVED_GENERATION.get(object) < object.generation() {
        return explain_not_observed(object);
    }
    if let Some(asleep) = sleep::explain_workload(facts, object) {
        return asleep;
    }
    let explanation = match object.kind() {
        "Deployment" => explain_deployment(facts, object),
        "DaemonSet" => explain_daemon_set(facts, object),
        "StatefulSet" => stateful_set::explain(facts, object),
        _ => explain_replicas(facts, object, object, ReplicaState::Ready),
    };
    if !explanation.is_healthy() {
        return explanation;
    }
    let owners = facts.owned("ReplicaSet", object).into_iter().chain([object]);
    let mut pods = Vec::from_iter(owners.flat_map(|owner| facts.owned("Pod", owner)));
    pods.retain(|pod| is_ready(pod) && is_active(pod));
    let healthy = explanation.reason_if_some(sleep::describe_obstacle(facts, object));
    let verdict = traffic::check_pods(facts, object, &pods, healthy);
    if !verdict.is_healthy() || pods.is_empty() {
        return verdict;
    }
    evictions::check(facts, object, newest_replica_set(facts, object).unwrap_or(object), verdict)
}

fn desired_replicas(object: &Object) -> i64 {
    spec::REPLICAS.find(object).unwrap_or(1)
}

fn explain_not_observed(object: &Object) -> Explanation {
    let summary = "was changed, but its controller has not observed the change yet.";
    Explanation::unhealthy(object, summary).fix(RETRY_SHORTLY)
}

/// The fix if a controller only needs more time.
pub(crate) const RETRY_SHORTLY: &str = "Check again in a moment, and if nothing changes, run \
    `xctl cluster status` to verify that the cluster has a leader.";

fn newest_replica_set<'a>(facts: &'a ClusterFacts, deployment: &Object) -> Option<&'a Object> {
    let revision =
        |set: &&Object| set.annotation(REVISION).and_then(|text| text.parse::<i64>().ok()).unwrap_or(0);
    facts.owned("ReplicaSet", deployment).into_iter().max_by_key(revision)
}

fn explain_deployment(facts: &ClusterFacts, object: &Object) -> Explanation {
    let newest = newest_replica_set(facts, object);
    if deployment::spec::PAUSED.get(object) && is_rollout_incomplete(object) {
        let summary = "is paused, so the changes to its template are not rolled out.";
        return Explanation::unhealthy(object, summary)
            .fix(format!("Resume it with {}.", rollout_command(facts, object, "resume")));
    }
    let explanation = explain_replicas(facts, object, newest.unwrap_or(object), ReplicaState::Available);
    if explanation.is_healthy() && is_rollout_incomplete(object) {
        return explain_rolling_out(facts, object);
    }
    let progressing = condition::get(object, "Progressing");
    if explanation.is_healthy() || condition::REASON.get(progressing) != "ProgressDeadlineExceeded" {
        return explanation;
    }
    let deadline = deployment::spec::PROGRESS_DEADLINE_SECONDS.find(object).unwrap_or(600);
    explanation
        .reason(format!("The rollout made no progress within its progressDeadlineSeconds of {deadline}."))
        .fix(format!(
            "Alternatively, roll back to the previous revision with {}.",
            rollout_command(facts, object, "undo")
        ))
}

pub(crate) fn rollout_command(facts: &ClusterFacts, object: &Object, verb: &str) -> String {
    let kind = object.kind().to_ascii_lowercase();
    facts.command(object.namespace(), format!("rollout {verb} {kind}/{}", object.name()))
}

/// Whether some replicas have an old template, or there are surplus replicas.
fn is_rollout_incomplete(object: &Object) -> bool {
    status::UPDATED_REPLICAS.get(object) < desired_replicas(object)
        || status::REPLICAS.get(object) > status::UPDATED_REPLICAS.get(object)
}

pub(super) fn explain_rolling_out(facts: &ClusterFacts, object: &Object) -> Explanation {
    let desired = desired_replicas(object);
    let updated = status::UPDATED_REPLICAS.get(object);
    let summary = format!(
        "is rolling out: {updated} of {desired} replicas use the current template, and nothing blocks \
         the rollout."
    );
    Explanation::unhealthy(object, summary)
        .fix(format!("Watch its progress with {}.", rollout_command(facts, object, "status")))
}

/// `owner` is the object that creates the pods: `object` itself, or its newest ReplicaSet.
pub(super) fn explain_replicas(
    facts: &ClusterFacts,
    object: &Object,
    owner: &Object,
    counted: ReplicaState,
) -> Explanation {
    let (ready, state) = match counted {
        ReplicaState::Ready => (status::READY_REPLICAS.get(object), "ready"),
        ReplicaState::Available => (status::AVAILABLE_REPLICAS.get(object), "available"),
    };
    let desired = desired_replicas(object);
    if desired == 0 {
        let kind = object.kind().to_ascii_lowercase();
        let scale = facts.command(object.namespace(), format!("scale {kind}/{} --replicas 1", object.name()));
        return Explanation::healthy(object, "is scaled to 0, so it has no pods.")
            .fix(format!("Scale it up with {scale}."));
    }
    let pods = facts.owned("Pod", owner);
    let worst = worst_pod(&pods);
    if ready >= desired
        && worst.is_none()
        && let Some(unstable) = find_unstable_pod(facts, &pods)
    {
        let summary = format!("has {ready} of {desired} replicas {state} only between restarts.");
        return Explanation::unhealthy(object, summary).caused_by(pod::explain(facts, unstable));
    }
    if ready >= desired && (worst.is_none() || !is_rollout_incomplete(object)) {
        let since =
            since(condition::LAST_TRANSITION_TIME.text(condition::get(object, "Available")), facts.now);
        let verb = if since.is_empty() { "are" } else { "have been" };
        let summary = format!("is healthy: {ready} of {desired} replicas {verb} {state}{since}.");
        return Explanation::healthy(object, summary);
    }
    let summary = if ready >= desired {
        "still runs its old template.".to_owned()
    } else {
        format!("has {ready} of {desired} replicas {state}.")
    };
    explain_pods(facts, object, owner, &pods, Explanation::unhealthy(object, summary), desired)
}

/// Adds the explanation of the most severe pod, or of the error that prevents new pods.
fn explain_pods(
    facts: &ClusterFacts,
    object: &Object,
    owner: &Object,
    pods: &[&Object],
    explanation: Explanation,
    desired: i64,
) -> Explanation {
    if let Some(message) = creation_error(facts, owner)
        && (pods.len() as i64) < desired
    {
        return explanation.caused_by(admission::explain(facts, object, &message));
    }
    let Some(worst) = worst_pod(pods) else {
        let missing = desired - pods.iter().filter(|pod| is_active(pod)).count() as i64;
        if missing > 0 {
            return explanation
                .append_clause(&format!(
                    "{missing} of its pods {} not been created yet",
                    if missing == 1 { "has" } else { "have" }
                ))
                .fix(RETRY_SHORTLY);
        }
        return explanation
            .append_clause(&describe_availability_delay(object))
            .fix("Check again in a few seconds, since nothing has failed so far.");
    };
    let unhealthy = pods.iter().filter(|pod| pod::severity(pod) > 0).count();
    let others = (unhealthy > 1).then(|| format!("{unhealthy} of its pods are not ready."));
    explanation.reason_if_some(others).caused_by(pod::explain(facts, worst))
}

/// Finds a pod that counts as available only between restarts.
fn find_unstable_pod<'a>(facts: &ClusterFacts, pods: &[&'a Object]) -> Option<&'a Object> {
    let restarts = |pod: &&Object| {
        is_active(pod)
            && container::in_start_order(pod)
                .iter()
                .any(|container| restart::is_unstable(facts, pod, container))
    };
    pods.iter().copied().find(restarts)
}

fn describe_availability_delay(object: &Object) -> String {
    match spec::MIN_READY_SECONDS.get(object) {
        0 => "its status does not report the ready pods yet".to_owned(),
        seconds => {
            format!("its pods must first stay ready for {seconds}s (minReadySeconds)")
        }
    }
}

/// The pod with the most severe problem.
pub(crate) fn worst_pod<'a>(pods: &[&'a Object]) -> Option<&'a Object> {
    let unhealthy = pods.iter().copied().filter(|pod| !is_ready(pod) && pod::severity(pod) > 0);
    unhealthy.max_by(|a, b| (pod::severity(a), b.name()).cmp(&(pod::severity(b), a.name())))
}

fn creation_error(facts: &ClusterFacts, owner: &Object) -> Option<String> {
    let failure = condition::find_with(owner, "ReplicaFailure", ConditionStatus::True);
    let from_event = || facts.latest_event(owner, "FailedCreate").map(|event| event::MESSAGE.get(event));
    failure.map(|it| condition::MESSAGE.get(it)).or_else(from_event).map(inline_message)
}

fn explain_daemon_set(facts: &ClusterFacts, object: &Object) -> Explanation {
    let desired = daemon_set::status::DESIRED_NUMBER_SCHEDULED.get(object);
    let ready = daemon_set::status::NUMBER_AVAILABLE.get(object);
    let updated = daemon_set::status::UPDATED_NUMBER_SCHEDULED.get(object);
    let pods = facts.owned("Pod", object);
    if desired == 0 {
        let summary = "has no pods: no node matches its nodeSelector, affinity and tolerations.";
        let fix = "Change those in the template, or label a node so that it matches.";
        return Explanation::unhealthy(object, summary).fix(fix);
    }
    let nodes = count(desired, "node");
    if ready >= desired
        && let Some(unstable) = find_unstable_pod(facts, &pods)
    {
        let summary = format!("is available on {ready} of {nodes} only between restarts.");
        return Explanation::unhealthy(object, summary).caused_by(pod::explain(facts, unstable));
    }
    if ready >= desired && updated >= desired {
        return Explanation::healthy(object, format!("is healthy: it is available on {ready} of {nodes}."));
    }
    if ready >= desired {
        let summary = format!("is rolling out: the pods on {updated} of {nodes} use the current template.");
        return Explanation::unhealthy(object, summary)
            .fix(format!("Watch its progress with {}.", rollout_command(facts, object, "status")));
    }
    let summary = format!("is available on {ready} of {nodes}.");
    explain_pods(facts, object, object, &pods, Explanation::unhealthy(object, summary), desired)
}
