//! Explains Jobs: how they ended, what they wait for, and which pod prevents completion.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::pod::{condition, is_terminal, phase};
use xebec_kinds::batch::{external_controller, has_condition};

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
    let (reason, message) = (text(failed, "/reason"), inline_message(text(failed, "/message")));
    let cause = if message.is_empty() { reason } else { &message };
    let failure = Explanation::unhealthy(job, format!("{} has failed: {cause}.", kind_and_name(job)));
    if reason == "DeadlineExceeded" {
        return failure
            .fix("Recreate it with a higher activeDeadlineSeconds, or make its pods finish sooner.");
    }
    match newest_failed_pod(facts, job) {
        Some(pod) => failure.caused_by(pod::explain(facts, pod)),
        None => failure.fix("Correct its template and recreate it, because a failed Job is not retried."),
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
