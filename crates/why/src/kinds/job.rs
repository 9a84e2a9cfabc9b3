//! Explains Jobs and CronJobs: whether they have run, which pod prevents completion, and whether a
//! controller handles them.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::pod::condition;

use super::workload::{RETRY_SHORTLY, worst_pod};
use super::{generic, pod};
use crate::causes::admission;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::json_fields::text;
use crate::explanation::Explanation;
use crate::wording::{count, inline_message, kind_and_name, since};

/// Explains the state of a Job.
pub(crate) fn explain_job(facts: &ClusterFacts, job: &Object) -> Explanation {
    let true_condition = |kind: &str| condition(job, kind).filter(|it| text(it, "/status") == "True");
    if let Some(complete) = true_condition("Complete") {
        let since = since(text(complete, "/lastTransitionTime"), facts.now);
        return Explanation::healthy(
            job,
            format!("{} is healthy: it has been complete{since}.", kind_and_name(job)),
        );
    }
    let pods = facts.owned("Pod", job);
    let worst = worst_pod(&pods).map(|worst| pod::explain(facts, worst));
    if let Some(failed) = true_condition("Failed") {
        let message = inline_message(text(failed, "/message"));
        let cause = if message.is_empty() { text(failed, "/reason") } else { &message };
        let summary = format!("{} has failed: {cause}.", kind_and_name(job));
        return match worst {
            Some(worst) => Explanation::unhealthy(job, summary).caused_by(worst),
            None => Explanation::unhealthy(job, summary).fix(match text(failed, "/reason") {
                "DeadlineExceeded" => "Raise its activeDeadlineSeconds, or make its pods finish sooner.",
                _ => "Correct its template and recreate it, because a failed Job is not retried.",
            }),
        };
    }
    if let Some(ignored) = generic::explain_unsupported(job).filter(|_| pods.is_empty()) {
        return ignored;
    }
    if job.get(&["spec", "suspend"]) == Some(&Value::Bool(true)) {
        let summary = format!("{} is suspended, so it starts no pods.", kind_and_name(job));
        return Explanation::unhealthy(job, summary).fix("Set its spec.suspend to false to let it run.");
    }
    if pods.is_empty() {
        return explain_not_started(facts, job, "pod");
    }
    match worst {
        Some(worst) => {
            Explanation::unhealthy(job, format!("{} has not completed.", kind_and_name(job))).caused_by(worst)
        }
        None => {
            let pods = count(pods.len(), "pod");
            Explanation::healthy(
                job,
                format!("{} is running: it has {pods}, and none is failing.", kind_and_name(job)),
            )
        }
    }
}

/// Explains the state of a CronJob.
pub(crate) fn explain_cron_job(facts: &ClusterFacts, cron_job: &Object) -> Explanation {
    let newest = facts.owned("Job", cron_job);
    let newest = newest.into_iter().max_by_key(|job| job.text(&["metadata", "creationTimestamp"]));
    if let Some(ignored) = generic::explain_unsupported(cron_job).filter(|_| newest.is_none()) {
        return ignored;
    }
    if cron_job.get(&["spec", "suspend"]) == Some(&Value::Bool(true)) {
        let summary = format!("{} is suspended, so it starts no Jobs.", kind_and_name(cron_job));
        return Explanation::unhealthy(cron_job, summary).fix("Set its spec.suspend to false to resume it.");
    }
    let Some(newest) = newest else { return explain_not_started(facts, cron_job, "Job") };
    let last = explain_job(facts, newest);
    let summary = format!("{} most recently started {}.", kind_and_name(cron_job), kind_and_name(newest));
    if last.healthy {
        return Explanation::healthy(cron_job, summary).merge(last);
    }
    Explanation::unhealthy(cron_job, summary).caused_by(last)
}

fn explain_not_started(facts: &ClusterFacts, object: &Object, child_kind: &str) -> Explanation {
    let since = since(object.text(&["metadata", "creationTimestamp"]), facts.now);
    let summary = format!("{} has existed{since} but has not started a {child_kind}.", kind_and_name(object));
    if let Some(event) = facts.latest_warning(object) {
        let rejected = admission::explain(facts, object, event.text(&["message"]));
        return rejected.merge(Explanation::unhealthy(object, summary));
    }
    Explanation::unhealthy(object, summary).fix(RETRY_SHORTLY)
}
