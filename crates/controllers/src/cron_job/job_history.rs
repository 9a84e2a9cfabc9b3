//! The Jobs of a CronJob: lists the active ones in its status, and deletes old finished ones.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde_json::json;
use xebec_api::object::Object;
use xebec_api::time;
use xebec_kinds::batch::final_condition;

use super::{COMPONENT, SCHEDULED_AT};
use crate::fields::{cron_job, job, object};
use crate::plan::Plan;
use crate::resources::JOBS;

/// The unfinished Jobs that the schedule started.
pub(super) fn active(jobs: &[Object]) -> impl Iterator<Item = &Object> {
    jobs.iter().filter(|job| final_condition(job).is_none() && job.annotation(SCHEDULED_AT).is_some())
}

pub(super) fn update_status(cron_job: &Object, jobs: &[Object], plan: &mut Plan) {
    let mut new = cron_job.clone();
    let reference = |job: &Object| json!({"apiVersion": "batch/v1", "kind": "Job", "namespace": job.namespace(), "name": job.name(), "uid": job.uid()});
    cron_job::ACTIVE.set_or_omit(&mut new, active(jobs).map(reference).collect());
    // A plan may have ended between the creation of a Job and its record.
    let scheduled = jobs.iter().filter_map(|job| time::parse(job.annotation(SCHEDULED_AT)?)).max();
    let succeeded = jobs.iter().filter_map(|job| job::COMPLETION_TIME.get(job)).max();
    for (field, seen) in
        [(cron_job::LAST_SCHEDULE_TIME, scheduled), (cron_job::LAST_SUCCESSFUL_TIME, succeeded)]
    {
        if let Some(latest) = seen.max(field.get(cron_job)) {
            field.set(&mut new, latest);
        }
    }
    plan.update_status(cron_job, new);
    let listed: BTreeSet<&str> =
        cron_job::ACTIVE.get(cron_job).iter().map(|entry| cron_job::ACTIVE_UID.get(entry)).collect();
    for job in jobs.iter().filter(|job| listed.contains(job.uid())) {
        if let Some(kind) = final_condition(job) {
            let message = format!("Saw completed job: {}, condition: {kind}", job.name());
            plan.record(COMPONENT, cron_job, "SawCompletedJob", message);
        }
    }
}

/// Deletes the oldest finished Jobs beyond the history limits.
pub(super) fn prune(cron_job: &Object, jobs: &[Object], plan: &mut Plan) {
    for (kind, limit) in
        [("Complete", cron_job::SUCCESSFUL_HISTORY_LIMIT), ("Failed", cron_job::FAILED_HISTORY_LIMIT)]
    {
        let Some(limit) = limit.find(cron_job).and_then(|limit| usize::try_from(limit).ok()) else {
            continue;
        };
        let mut finished: Vec<&Object> =
            jobs.iter().filter(|job| final_condition(job) == Some(kind)).collect();
        finished.sort_by_cached_key(|job| Reverse(object::CREATION_TIMESTAMP.get(job)));
        finished.iter().skip(limit).for_each(|job| delete(cron_job, job, plan));
    }
}

pub(super) fn delete(cron_job: &Object, job: &Object, plan: &mut Plan) {
    if !job.is_terminating() {
        plan.delete(JOBS, job);
        plan.record(COMPONENT, cron_job, "SuccessfulDelete", format!("Deleted job {}", job.name()));
    }
}
