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
use crate::wording::{count, named, quoted, since};

/// Explains the state of a Job.
pub(crate) fn job(facts: &ClusterFacts, job: &Object) -> Explanation {
    let holds = |kind: &str| condition(job, kind).filter(|it| text(it, "/status") == "True");
    if let Some(complete) = holds("Complete") {
        let since = since(text(complete, "/lastTransitionTime"), facts.now);
        return Explanation::healthy(job, format!("{} is healthy: it has been complete{since}.", named(job)));
    }
    let pods = facts.owned("Pod", job);
    let worst = worst_pod(&pods).map(|worst| pod::explain(facts, worst));
    if let Some(failed) = holds("Failed") {
        let message = quoted(text(failed, "/message"));
        let why = if message.is_empty() { text(failed, "/reason") } else { &message };
        let summary = format!("{} has failed: {why}.", named(job));
        return match worst {
            Some(worst) => Explanation::unhealthy(job, summary).caused_by(worst),
            None => Explanation::unhealthy(job, summary).fix(match text(failed, "/reason") {
                "DeadlineExceeded" => "Raise its activeDeadlineSeconds, or make its pods finish sooner.",
                _ => "Correct its template and recreate it, because a failed Job is not retried.",
            }),
        };
    }
    if let Some(ignored) = generic::without_effect(job).filter(|_| pods.is_empty()) {
        return ignored;
    }
    if job.get(&["spec", "suspend"]) == Some(&Value::Bool(true)) {
        let summary = format!("{} is suspended, so it starts no pods.", named(job));
        return Explanation::unhealthy(job, summary).fix("Set its spec.suspend to false to let it run.");
    }
    if pods.is_empty() {
        return unseen(facts, job, "pod");
    }
    match worst {
        Some(worst) => {
            Explanation::unhealthy(job, format!("{} has not completed.", named(job))).caused_by(worst)
        }
        None => {
            let pods = count(pods.len(), "pod");
            Explanation::healthy(
                job,
                format!("{} is running: it has {pods}, and none is failing.", named(job)),
            )
        }
    }
}

/// Explains the state of a CronJob.
pub(crate) fn cron_job(facts: &ClusterFacts, cron_job: &Object) -> Explanation {
    let newest = facts.owned("Job", cron_job);
    let newest = newest.into_iter().max_by_key(|job| job.text(&["metadata", "creationTimestamp"]));
    if let Some(ignored) = generic::without_effect(cron_job).filter(|_| newest.is_none()) {
        return ignored;
    }
    if cron_job.get(&["spec", "suspend"]) == Some(&Value::Bool(true)) {
        let summary = format!("{} is suspended, so it starts no Jobs.", named(cron_job));
        return Explanation::unhealthy(cron_job, summary).fix("Set its spec.suspend to false to resume it.");
    }
    let Some(newest) = newest else { return unseen(facts, cron_job, "Job") };
    let last = job(facts, newest);
    let summary = format!("{} most recently started {}.", named(cron_job), named(newest));
    if last.healthy {
        return Explanation::healthy(cron_job, summary).merge(last);
    }
    Explanation::unhealthy(cron_job, summary).caused_by(last)
}

fn unseen(facts: &ClusterFacts, object: &Object, what: &str) -> Explanation {
    let since = since(object.text(&["metadata", "creationTimestamp"]), facts.now);
    let summary = format!("{} has existed{since} but has not started a {what}.", named(object));
    if let Some(event) = facts.latest_warning(object) {
        let refused = admission::explain(facts, object, event.text(&["message"]));
        return refused.merge(Explanation::unhealthy(object, summary));
    }
    Explanation::unhealthy(object, summary).fix(RETRY_SHORTLY)
}
