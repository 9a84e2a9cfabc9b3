//! Explains Deployments, ReplicaSets, DaemonSets and StatefulSets: how many replicas are ready, and
//! which pod shows why others are not.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_model::untyped::pod::{condition, is_active, is_ready};
use xebec_model::well_known::REVISION;

use super::{pod, stateful_set};
use crate::causes::{admission, restart};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container;
use crate::evidence::json_fields::text;
use crate::explanation::Explanation;
use crate::wording::{count, inline_message, kind_and_name, since};

/// Explains the state of a workload.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object) -> Explanation {
    if number(object, &["status", "observedGeneration"]) < object.generation() {
        return explain_not_observed(object);
    }
    match object.kind() {
        "Deployment" => explain_deployment(facts, object),
        "DaemonSet" => explain_daemon_set(facts, object),
        "StatefulSet" => stateful_set::explain(facts, object),
        _ => explain_replicas(facts, object, object, "readyReplicas"),
    }
}

fn number(object: &Object, path: &[&str]) -> i64 {
    object.get(path).and_then(Value::as_i64).unwrap_or_default()
}

fn desired_replicas(object: &Object) -> i64 {
    object.get(&["spec", "replicas"]).and_then(Value::as_i64).unwrap_or(1)
}

fn explain_not_observed(object: &Object) -> Explanation {
    let summary =
        format!("{} was changed, but its controller has not observed the change yet.", kind_and_name(object));
    Explanation::unhealthy(object, summary).fix(RETRY_SHORTLY)
}

/// The fix if a controller only needs more time.
pub(crate) const RETRY_SHORTLY: &str = "Check again in a moment, and if nothing changes, run \
    `xctl cluster status` to verify that the cluster has a leader.";

fn explain_deployment(facts: &ClusterFacts, object: &Object) -> Explanation {
    let mut sets = facts.owned("ReplicaSet", object);
    let revision =
        |set: &&Object| set.annotation(REVISION).and_then(|text| text.parse::<i64>().ok()).unwrap_or(0);
    sets.sort_by_key(revision);
    let newest = sets.last().copied();
    if object.get(&["spec", "paused"]) == Some(&Value::Bool(true)) && is_rollout_incomplete(object) {
        let summary = format!(
            "{} is paused, so the changes to its template are not rolled out.",
            kind_and_name(object)
        );
        return Explanation::unhealthy(object, summary)
            .fix(format!("Resume it with {}.", rollout_command(facts, object, "resume")));
    }
    let explanation = explain_replicas(facts, object, newest.unwrap_or(object), "availableReplicas");
    if explanation.healthy && is_rollout_incomplete(object) {
        return explain_rolling_out(facts, object);
    }
    let progressing = condition(object, "Progressing").unwrap_or(&Value::Null);
    if explanation.healthy || text(progressing, "/reason") != "ProgressDeadlineExceeded" {
        return explanation;
    }
    let deadline = object.get(&["spec", "progressDeadlineSeconds"]).and_then(Value::as_i64).unwrap_or(600);
    explanation
        .reason(format!("The rollout made no progress within its progressDeadlineSeconds of {deadline}."))
        .fix(format!(
            "Alternatively, roll back to the previous revision with {}.",
            rollout_command(facts, object, "undo")
        ))
}

fn rollout_command(facts: &ClusterFacts, object: &Object, verb: &str) -> String {
    let kind = object.kind().to_ascii_lowercase();
    facts.command(object.namespace(), format!("rollout {verb} {kind}/{}", object.name()))
}

/// Whether some replicas have an old template, or there are surplus replicas.
fn is_rollout_incomplete(object: &Object) -> bool {
    number(object, &["status", "updatedReplicas"]) < desired_replicas(object)
        || number(object, &["status", "replicas"]) > number(object, &["status", "updatedReplicas"])
}

pub(super) fn explain_rolling_out(facts: &ClusterFacts, object: &Object) -> Explanation {
    let (desired, updated) = (desired_replicas(object), number(object, &["status", "updatedReplicas"]));
    let summary = format!(
        "{} is rolling out: {updated} of {desired} replicas use the current template, and nothing blocks \
         the rollout.",
        kind_and_name(object)
    );
    Explanation::unhealthy(object, summary)
        .fix(format!("Watch its progress with {}.", rollout_command(facts, object, "status")))
}

/// `owner` is the object that creates the pods: `object` itself, or its newest ReplicaSet.
pub(super) fn explain_replicas(
    facts: &ClusterFacts,
    object: &Object,
    owner: &Object,
    field: &str,
) -> Explanation {
    let (desired, ready) = (desired_replicas(object), number(object, &["status", field]));
    let state = if field == "availableReplicas" { "available" } else { "ready" };
    if desired == 0 {
        let kind = object.kind().to_ascii_lowercase();
        let scale = facts.command(object.namespace(), format!("scale {kind}/{} --replicas 1", object.name()));
        return Explanation::healthy(
            object,
            format!("{} is scaled to 0, so it has no pods.", kind_and_name(object)),
        )
        .fix(format!("Scale it up with {scale}."));
    }
    let pods = facts.owned("Pod", owner);
    let worst = worst_pod(&pods);
    if ready >= desired
        && worst.is_none()
        && let Some(unstable) = find_unstable_pod(facts, &pods)
    {
        let summary = format!(
            "{} has {ready} of {desired} replicas {state} only between restarts.",
            kind_and_name(object)
        );
        return Explanation::unhealthy(object, summary).caused_by(pod::explain(facts, unstable));
    }
    if ready >= desired && (worst.is_none() || !is_rollout_incomplete(object)) {
        let since = available_since(object, facts.now);
        let verb = if since.is_empty() { "are" } else { "have been" };
        return Explanation::healthy(
            object,
            format!(
                "{} is healthy: {ready} of {desired} replicas {verb} {state}{since}.",
                kind_and_name(object)
            ),
        );
    }
    let summary = if ready >= desired {
        format!("{} still runs its old template.", kind_and_name(object))
    } else {
        format!("{} has {ready} of {desired} replicas {state}.", kind_and_name(object))
    };
    explain_pods(facts, object, owner, &pods, Explanation::unhealthy(object, summary), desired)
}

fn available_since(object: &Object, now: i64) -> String {
    let available = condition(object, "Available").unwrap_or(&Value::Null);
    since(text(available, "/lastTransitionTime"), now)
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
    if let Some(message) = creation_error(facts, owner).filter(|_| (pods.len() as i64) < desired) {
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
    match number(object, &["spec", "minReadySeconds"]) {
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
    let failure = condition(owner, "ReplicaFailure").filter(|it| text(it, "/status") == "True");
    let message = failure.map(|it| text(it, "/message").to_owned());
    let from_event = || Some(facts.latest_event(owner, "FailedCreate")?.text(&["message"]).to_owned());
    message.or_else(from_event).map(|message| inline_message(&message))
}

fn explain_daemon_set(facts: &ClusterFacts, object: &Object) -> Explanation {
    let status = |field: &str| number(object, &["status", field]);
    let [desired, ready, updated] =
        ["desiredNumberScheduled", "numberAvailable", "updatedNumberScheduled"].map(status);
    let pods = facts.owned("Pod", object);
    if desired == 0 {
        let summary = format!(
            "{} has no pods: no node matches its nodeSelector, affinity and tolerations.",
            kind_and_name(object)
        );
        let fix = "Change those in the template, or label a node so that it matches.";
        return Explanation::unhealthy(object, summary).fix(fix);
    }
    let nodes = count(usize::try_from(desired).unwrap_or_default(), "node");
    if ready >= desired
        && let Some(unstable) = find_unstable_pod(facts, &pods)
    {
        let summary =
            format!("{} is available on {ready} of {nodes} only between restarts.", kind_and_name(object));
        return Explanation::unhealthy(object, summary).caused_by(pod::explain(facts, unstable));
    }
    if ready >= desired && updated >= desired {
        return Explanation::healthy(
            object,
            format!("{} is healthy: it is available on {ready} of {nodes}.", kind_and_name(object)),
        );
    }
    if ready >= desired {
        let summary = format!(
            "{} is rolling out: the pods on {updated} of {nodes} use the current template.",
            kind_and_name(object)
        );
        return Explanation::unhealthy(object, summary)
            .fix(format!("Watch its progress with {}.", rollout_command(facts, object, "status")));
    }
    let summary = format!("{} is available on {ready} of {nodes}.", kind_and_name(object));
    explain_pods(facts, object, object, &pods, Explanation::unhealthy(object, summary), desired)
}
