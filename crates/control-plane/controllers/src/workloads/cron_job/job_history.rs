//! The Jobs of a CronJob: lists the active ones in its status, and deletes old finished ones.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_json::json;
use xebec_kinds::batch::final_condition;
use xebec_model::cron_job::{spec, status};
use xebec_model::object::metadata;
use xebec_model::{job, object_reference};

use super::{COMPONENT, SCHEDULED_AT};
use crate::plan::Plan;
use crate::resources::JOBS;

/// The unfinished Jobs that the schedule started.
pub(super) fn active(jobs: &[Object]) -> impl Iterator<Item = &Object> {
    jobs.iter().filter(|job| final_condition(job).is_none() && job.annotation(SCHEDULED_AT).is_some())
}

pub(super) fn update_status(cron_job: &Object, jobs: &[Object], plan: &mut Plan) {
    let mut new = cron_job.clone();
    let reference = |job: &Object| json!({"apiVersion": "batch/v1", "kind": "Job", "namespace": job.namespace(), "name": job.name(), "uid": job.uid()});
    status::ACTIVE.set_or_omit(&mut new, active(jobs).map(reference).collect::<Vec<_>>());
    // A plan may have ended between the creation of a Job and its record.
    let scheduled = jobs.iter().filter_map(|job| time::parse(job.annotation(SCHEDULED_AT)?)).max();
    let succeeded = jobs.iter().filter_map(|job| job::status::COMPLETION_TIME.find(job)).max();
    for (field, seen) in [(status::LAST_SCHEDULE_TIME, scheduled), (status::LAST_SUCCESSFUL_TIME, succeeded)]
    {
        if let Some(latest) = seen.max(field.find(cron_job)) {
            field.set(&mut new, latest);
        }
    }
    plan.update_status(cron_job, new);
    let listed: BTreeSet<&str> =
        status::ACTIVE.get(cron_job).map(|entry| object_reference::UID.get(entry)).collect();
    for job in jobs.iter().filter(|job| listed.contains(job.uid())) {
        if let Some(kind) = final_condition(job) {
            let message = format!("Saw completed job: {}, condition: {kind}", job.name());
            plan.record(COMPONENT, cron_job, "SawCompletedJob", message);
        }
    }
    // A Job that the next one has replaced is not missing.
    if spec::CONCURRENCY_POLICY.text(cron_job) != "Replace" {
        let existing: BTreeSet<&str> = jobs.iter().map(Object::uid).collect();
        for entry in
            status::ACTIVE.get(cron_job).filter(|it| !existing.contains(object_reference::UID.get(it)))
        {
            let message = format!("Active job went missing: {}", object_reference::NAME.get(entry));
            plan.record(COMPONENT, cron_job, "MissingJob", message);
        }
    }
}

/// Deletes the oldest finished Jobs beyond the history limits.
pub(super) fn prune(cron_job: &Object, jobs: &[Object], plan: &mut Plan) {
    for (kind, limit) in
        [("Complete", spec::SUCCESSFUL_JOBS_HISTORY_LIMIT), ("Failed", spec::FAILED_JOBS_HISTORY_LIMIT)]
    {
        let Some(limit) = limit.find(cron_job).and_then(|limit| usize::try_from(limit).ok()) else {
            continue;
        };
        let mut finished: Vec<&Object> =
            jobs.iter().filter(|job| final_condition(job) == Some(kind)).collect();
        finished.sort_by_cached_key(|job| Reverse(metadata::CREATION_TIMESTAMP.find(job)));
        finished.iter().skip(limit).for_each(|job| delete(cron_job, job, plan));
    }
}

pub(super) fn delete(cron_job: &Object, job: &Object, plan: &mut Plan) {
    if !job.is_terminating() {
        plan.delete(JOBS, job);
        plan.record(COMPONENT, cron_job, "SuccessfulDelete", format!("Deleted job {}", job.name()));
    }
}
