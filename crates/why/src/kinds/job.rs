//! Explains Jobs: how they ended, what they wait for, and which pod prevents completion.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_kinds::batch::{external_controller, has_condition};
use xebec_model::untyped::pod::{condition, is_terminal, phase};

use super::pod;
use super::workload::{RETRY_SHORTLY, worst_pod};
use crate::causes::admission;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::event_time::last_observed_at;
use crate::evidence::json_fields::text;
use crate::explanation::Explanation;
use crate::wording::{count, inline_message, kind_and_name, since};

/// Explains the state of a Job.
pub(crate) fn explain(facts: &ClusterFacts, job: &Object) -> Explanation {
    let subject = kind_and_name(job);
    let true_condition = |kind: &str| condition(job, kind).filter(|_| has_condition(job, kind));
    if let Some(complete) = true_condition("Complete") {
        let since = since(text(complete, "/lastTransitionTime"), facts.now);
        return Explanation::healthy(job, format!("{subject} is healthy: it has been complete{since}."));
    }
    if let Some(failed) = true_condition("Failed").or_else(|| true_condition("FailureTarget")) {
        return explain_failure(facts, job, failed);
    }
    if job.get(&["spec", "suspend"]) == Some(&Value::Bool(true)) {
        let summary = format!("{subject} is suspended, so it starts no pods.");
        return Explanation::unhealthy(job, summary).fix("Set its spec.suspend to false to let it run.");
    }
    let mut pods = facts.owned("Pod", job);
    pods.retain(|pod| !is_terminal(pod));
    if pods.is_empty() {
        return explain_idle(facts, job);
    }
    if let Some(worst) = worst_pod(&pods) {
        return Explanation::unhealthy(job, format!("{subject} has not completed."))
            .caused_by(pod::explain(facts, worst));
    }
    let pods = count(pods.len(), "pod");
    Explanation::healthy(job, format!("{subject} is running: it has {pods}, and none is failing."))
}

fn explain_failure(facts: &ClusterFacts, job: &Object, failed: &Value) -> Explanation {
    let failure = Explanation::unhealthy(job, format!("{} {}.", kind_and_name(job), outcome(job, failed)));
    // A failure policy names the pod that matched it.
    let is_named = |pod: &&Object| text(failed, "/message").contains(&format!("/{} ", pod.name()));
    let pod = facts.owned("Pod", job).into_iter().find(is_named).or_else(|| newest_failed_pod(facts, job));
    // The Job itself has stopped the pods that are being deleted.
    if let Some(pod) = pod.filter(|pod| !pod.is_terminating()) {
        let mut cause = pod::explain(facts, pod);
        let failure = failure.append_clause(cause.reasons.remove(0).trim_end_matches('.')).merge(cause);
        return failure.fix("Then recreate the Job, because a failed one is not retried.");
    }
    let restarts_in_place = job.text(&["spec", "template", "spec", "restartPolicy"]) == "OnFailure";
    match text(failed, "/reason") {
        "DeadlineExceeded" => failure.fix("Recreate it with a higher one, or make its pods finish sooner."),
        "BackoffLimitExceeded" if restarts_in_place => failure
            .append_clause("a container kept failing, and its pod was deleted with its log")
            .fix("To see the error, recreate the Job with restartPolicy: Never, which keeps failed pods."),
        _ => failure.fix("Correct its template and recreate it, because a failed Job is not retried."),
    }
}

/// The limit at which a Job has failed, as a predicate.
fn outcome(job: &Object, failed: &Value) -> String {
    let limit = |field: &str| match job.get(&["spec", field]) {
        Some(value) => format!("has failed at its {field} of {value}"),
        None => format!("has failed at its {field}"),
    };
    match (text(failed, "/reason"), inline_message(text(failed, "/message"))) {
        ("BackoffLimitExceeded", _) => limit("backoffLimit"),
        ("DeadlineExceeded", _) => limit("activeDeadlineSeconds"),
        ("PodFailurePolicy", _) => "has failed by its podFailurePolicy".to_owned(),
        ("FailedIndexes" | "MaxFailedIndexesExceeded", _) => {
            format!("has failed (failed indexes: {})", job.text(&["status", "failedIndexes"]))
        }
        (reason, message) => format!("has failed ({})", if message.is_empty() { reason } else { &message }),
    }
}

/// Explains an unfinished Job that runs no pod.
fn explain_idle(facts: &ClusterFacts, job: &Object) -> Explanation {
    let idle = |state: &str| Explanation::unhealthy(job, format!("{} {state}.", kind_and_name(job)));
    if let Some(controller) = external_controller(job) {
        idle(&format!("is managed by {controller}, which runs no pod for it"))
            .fix("Check that controller, or recreate the Job without spec.managedBy.")
    } else if job.get(&["spec", "parallelism"]) == Some(&Value::from(0)) {
        idle("has a parallelism of 0, so it starts no pods").fix("Raise its spec.parallelism.")
    } else if let Some(message) = creation_error(facts, job) {
        admission::explain(facts, job, message)
    } else if let Some(pod) = newest_failed_pod(facts, job) {
        idle("backs off before it starts another pod").caused_by(pod::explain(facts, pod))
    } else {
        idle("runs no pod yet").fix(RETRY_SHORTLY)
    }
}

/// Why the last create of a Job or CronJob was rejected, unless a later one succeeded.
pub(super) fn creation_error<'a>(facts: &'a ClusterFacts, owner: &'a Object) -> Option<&'a str> {
    let failure = facts.latest_event(owner, "FailedCreate")?;
    let success = facts.latest_event(owner, "SuccessfulCreate");
    (success.map(last_observed_at) < Some(last_observed_at(failure))).then(|| failure.text(&["message"]))
}

fn newest_failed_pod<'a>(facts: &'a ClusterFacts, job: &Object) -> Option<&'a Object> {
    let failed = facts.owned("Pod", job).into_iter().filter(|pod| phase(pod) == "Failed");
    failed.max_by_key(|pod| (!pod.is_terminating(), pod.text(&["metadata", "creationTimestamp"])))
}
