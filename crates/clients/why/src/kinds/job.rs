//! Explains Jobs: how they ended, what they wait for, and which pod prevents completion.

use xebec_apimachinery::object::Object;
use xebec_kinds::batch::external_controller;
use xebec_messages::failure_policy::matched_pod;
use xebec_model::field::{Field, Integer};
use xebec_model::job::{spec, status};
use xebec_model::pod::{is_terminal, phase};
use xebec_model::{Condition, ConditionStatus, PodPhase, RestartPolicy, condition, event, object};

use super::pod;
use super::workload::{RETRY_SHORTLY, worst_pod};
use crate::causes::{admission, traffic};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::event_time::last_observed_at;
use crate::evidence::{container, log_tail};
use crate::explanation::Explanation;
use crate::wording::{count, inline_message, since};

/// Explains the state of a Job.
pub(crate) fn explain(facts: &ClusterFacts, job: &Object) -> Explanation {
    let true_condition = |kind: &str| condition::find_with(job, kind, ConditionStatus::True);
    if let Some(complete) = true_condition("Complete") {
        let since = since(condition::LAST_TRANSITION_TIME.text(complete), facts.now);
        return Explanation::healthy(job, format!("is healthy: it has been complete{since}."));
    }
    if let Some(failed) = true_condition("Failed").or_else(|| true_condition("FailureTarget")) {
        return explain_failure(facts, job, failed);
    }
    if spec::SUSPEND.get(job) {
        let summary = "is suspended, so it starts no pods.";
        return Explanation::unhealthy(job, summary).fix("Set its spec.suspend to false to let it run.");
    }
    let mut pods = facts.owned("Pod", job);
    pods.retain(|pod| !is_terminal(pod));
    if pods.is_empty() {
        return explain_idle(facts, job);
    }
    if let Some(worst) = worst_pod(&pods) {
        return Explanation::unhealthy(job, "has not completed.").caused_by(pod::explain(facts, worst));
    }
    traffic::check_pods(facts, job, &pods, explain_running(facts, job, &pods))
}

/// Nothing tells a slow Job from one that hangs, so this shows what a reader needs to judge that.
fn explain_running(facts: &ClusterFacts, job: &Object, pods: &[&Object]) -> Explanation {
    let since = since(status::START_TIME.text(job), facts.now);
    let summary =
        format!("has been running{since} with {}, and has not completed yet.", count(pods.len(), "pod"));
    let deadline = (!spec::ACTIVE_DEADLINE_SECONDS.is_set(job))
        .then(|| "If it hangs, nothing ends it, because it has no activeDeadlineSeconds.".to_owned());
    let running = Explanation::healthy(job, summary);
    let Some(container) = container::first_regular(pods[0]) else { return running };
    let log = log_tail::for_current_run(facts, pods[0], &container);
    let last = log.last_line().map(|line| format!("The log of {} ends with: {line}.", pods[0].name()));
    log.request_log(running.reason_if_some(last).reason_if_some(deadline))
}

fn explain_failure(facts: &ClusterFacts, job: &Object, failed: &Condition) -> Explanation {
    let failure = Explanation::unhealthy(job, format!("{}.", outcome(job, failed)));
    // A failure policy names the pod that matched it.
    let is_named = |pod: &&Object| matched_pod(condition::MESSAGE.get(failed)) == Some(pod.name());
    let pod = facts.owned("Pod", job).into_iter().find(is_named).or_else(|| newest_failed_pod(facts, job));
    // The Job itself has stopped the pods that are being deleted.
    if let Some(pod) = pod.filter(|pod| !pod.is_terminating()) {
        let mut cause = pod::explain(facts, pod);
        let failure = failure.append_clause(cause.reasons.remove(0).trim_end_matches('.')).merge(cause);
        return failure.fix("Then recreate the Job, because a failed one is not retried.");
    }
    let restarts_in_place = spec::template::spec::RESTART_POLICY.is(job, RestartPolicy::OnFailure);
    match condition::REASON.get(failed) {
        "DeadlineExceeded" => failure.fix("Recreate it with a higher one, or make its pods finish sooner."),
        "BackoffLimitExceeded" if restarts_in_place => failure
            .append_clause("a container kept failing, and its pod was deleted with its log")
            .fix("To see the error, recreate the Job with restartPolicy: Never, which keeps failed pods."),
        _ => failure.fix("Correct its template and recreate it, because a failed Job is not retried."),
    }
}

/// The limit at which a Job has failed, as a predicate.
fn outcome(job: &Object, failed: &Condition) -> String {
    let limit = |field: Field<Object, Integer>| match field.find(job) {
        Some(value) => format!("has failed at its {} of {value}", field.name()),
        None => format!("has failed at its {}", field.name()),
    };
    match (condition::REASON.get(failed), inline_message(condition::MESSAGE.get(failed))) {
        ("BackoffLimitExceeded", _) => limit(spec::BACKOFF_LIMIT),
        ("DeadlineExceeded", _) => limit(spec::ACTIVE_DEADLINE_SECONDS),
        ("PodFailurePolicy", _) => "has failed by its podFailurePolicy".to_owned(),
        ("FailedIndexes" | "MaxFailedIndexesExceeded", _) => {
            format!("has failed (failed indexes: {})", status::FAILED_INDEXES.get(job))
        }
        (reason, message) => format!("has failed ({})", if message.is_empty() { reason } else { &message }),
    }
}

/// Explains an unfinished Job that runs no pod.
fn explain_idle(facts: &ClusterFacts, job: &Object) -> Explanation {
    if let Some(controller) = external_controller(job) {
        Explanation::unhealthy(job, format!("is managed by {controller}, which runs no pod for it."))
            .fix("Check that controller, or recreate the Job without spec.managedBy.")
    } else if spec::PARALLELISM.find(job) == Some(0) {
        Explanation::unhealthy(job, "has a parallelism of 0, so it starts no pods.")
            .fix("Raise its spec.parallelism.")
    } else if let Some(message) = creation_error(facts, job) {
        admission::explain(facts, job, message)
    } else if let Some(pod) = newest_failed_pod(facts, job) {
        Explanation::unhealthy(job, "backs off before it starts another pod.")
            .caused_by(pod::explain(facts, pod))
    } else {
        Explanation::unhealthy(job, "runs no pod yet.").fix(RETRY_SHORTLY)
    }
}

/// Why the last create of a Job or CronJob was rejected, unless a later one succeeded.
pub(super) fn creation_error<'a>(facts: &'a ClusterFacts, owner: &'a Object) -> Option<&'a str> {
    let failure = facts.latest_event(owner, "FailedCreate")?;
    let success = facts.latest_event(owner, "SuccessfulCreate");
    (success.map(last_observed_at) < Some(last_observed_at(failure))).then(|| event::MESSAGE.get(failure))
}

fn newest_failed_pod<'a>(facts: &'a ClusterFacts, job: &Object) -> Option<&'a Object> {
    let failed = facts.owned("Pod", job).into_iter().filter(|pod| phase(pod) == PodPhase::Failed);
    failed.max_by_key(|pod| (!pod.is_terminating(), object::metadata::CREATION_TIMESTAMP.text(pod)))
}
