//! Describes Jobs and CronJobs: their progress, their limits and the pod template.

use serde_json::Value;
use xebec_api::object::{Object, list};

use super::page::{DescriptionPage, pairs, scalar};
use super::{generic, pod};

pub(super) fn describe_job(job: &Object, page: &mut DescriptionPage) {
    page.metadata(job);
    page.field("Selector", pairs(job.text_map(&["spec", "selector", "matchLabels"])));
    let [active, ready, succeeded, failed] = ["active", "ready", "succeeded", "failed"]
        .map(|field| job.get(&["status", field]).and_then(Value::as_i64).unwrap_or_default());
    page.field("Pods", format!("{active} active ({ready} ready), {succeeded} succeeded, {failed} failed"));
    for (name, field) in [
        ("Completed Indexes", "completedIndexes"),
        ("Failed Indexes", "failedIndexes"),
        ("Start Time", "startTime"),
        ("Completed At", "completionTime"),
    ] {
        page.optional(name, job.text(&["status", field]));
    }
    describe_spec(job.get(&["spec"]).unwrap_or(&Value::Null), page);
    page.conditions(job);
}

pub(super) fn describe_cron_job(cron_job: &Object, page: &mut DescriptionPage) {
    page.metadata(cron_job);
    for (name, path) in [
        ("Schedule", ["spec", "schedule"]),
        ("Time Zone", ["spec", "timeZone"]),
        ("Concurrency Policy", ["spec", "concurrencyPolicy"]),
        ("Suspend", ["spec", "suspend"]),
        ("Starting Deadline", ["spec", "startingDeadlineSeconds"]),
        ("Successes Kept", ["spec", "successfulJobsHistoryLimit"]),
        ("Failures Kept", ["spec", "failedJobsHistoryLimit"]),
        ("Last Schedule", ["status", "lastScheduleTime"]),
        ("Last Success", ["status", "lastSuccessfulTime"]),
    ] {
        page.optional(name, scalar(cron_job.get(&path)));
    }
    let active: Vec<String> =
        list(cron_job, &["status", "active"]).map(|job| scalar(job.get("name"))).collect();
    page.field("Active Jobs", active.join("\n"));
    if let Some(spec) = cron_job.get(&["spec", "jobTemplate", "spec"]) {
        page.section("Job Template", |page| describe_spec(spec, page));
    }
}

fn describe_spec(spec: &Value, page: &mut DescriptionPage) {
    for (name, field) in [
        ("Parallelism", "parallelism"),
        ("Completions", "completions"),
        ("Completion Mode", "completionMode"),
        ("Suspend", "suspend"),
        ("Managed By", "managedBy"),
        ("Backoff Limit", "backoffLimit"),
        ("Limit Per Index", "backoffLimitPerIndex"),
        ("Max Failed Indexes", "maxFailedIndexes"),
        ("Active Deadline", "activeDeadlineSeconds"),
        ("TTL After Finished", "ttlSecondsAfterFinished"),
        ("Pod Replacement", "podReplacementPolicy"),
        ("Pod Failure Policy", "podFailurePolicy"),
        ("Success Policy", "successPolicy"),
    ] {
        if let Some(value) = spec.get(field) {
            generic::value(name, value, page);
        }
    }
    page.section("Pod Template", |page| pod::template(&spec["template"], page));
}
