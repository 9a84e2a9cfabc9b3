//! CronJob: creates a Job for each time of a schedule. Of several missed runs it starts the latest.
//!
//! A Job's name contains its time, and the status records that time only after the Job exists. So a
//! change of leader neither loses nor doubles a run.

mod due_run;
mod job_history;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_kinds::batch::{CronSchedule, SCHEDULED_SINCE, handled_until};
use xebec_model::cron_job::spec;
use xebec_model::object::metadata;

use crate::api::namespace::is_namespace_terminating;
use crate::controller::{Controller, ObjectKey};
use crate::owner::controller_name;
use crate::plan::Plan;
use crate::resources::{CRON_JOBS, JOBS};
use crate::view::ClusterView;

const COMPONENT: &str = "cronjob-controller";

/// On a Job: the time of its run. Jobs that users create from a CronJob lack it.
const SCHEDULED_AT: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

/// Timers do not follow the wall clock. This bounds the delay of a run after the clock is set.
const MAX_SLEEP: Duration = Duration::from_secs(300);

/// The CronJob controller.
pub(crate) struct CronJob;

impl Controller for CronJob {
    fn name(&self) -> &'static str {
        "cronjob"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let name = match resource {
            CRON_JOBS => Some(object.name()),
            JOBS => controller_name(object, "CronJob"),
            _ => None,
        };
        name.map(|name| ObjectKey::new(CRON_JOBS, object.namespace(), name)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let cron_job = view.get(CRON_JOBS, &key.namespace, &key.name);
        if let Some(cron_job) = cron_job.filter(|cron_job| !cron_job.is_terminating()) {
            sync(view, &cron_job, now, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(CRON_JOBS)
    }
}

fn sync(view: &dyn ClusterView, cron_job: &Object, now: Timestamp, plan: &mut Plan) {
    let Some(previous) = handled_until(cron_job) else {
        let mut new = cron_job.clone();
        metadata::ANNOTATIONS.insert(&mut new, SCHEDULED_SINCE, rfc3339(now));
        return plan.update(cron_job, new);
    };
    let mut jobs = view.candidate_dependents(JOBS, cron_job.namespace(), cron_job.uid(), None);
    jobs.retain(|job| job.controller_uid() == Some(cron_job.uid()));
    job_history::update_status(cron_job, &jobs, plan);
    if !plan.actions.is_empty() {
        // A second write would conflict. This one wakes the CronJob again.
        return;
    }
    job_history::prune(cron_job, &jobs, plan);
    if spec::SUSPEND.get(cron_job) || is_namespace_terminating(view, cron_job.namespace()) {
        return;
    }
    let schedule = match CronSchedule::from_cron_job(cron_job) {
        Ok(schedule) => schedule,
        Err(error) => return plan.warn_once(view, COMPONENT, cron_job, "UnparseableSchedule", error),
    };
    if let Some(due) = schedule.latest_run(previous, now) {
        debug_assert!(due > previous, "a CronJob starts each run once");
        due_run::start(view, cron_job, &jobs, due, now, plan);
    }
    if let Some(next) = schedule.next_run(previous, now) {
        plan.requeue_at(next, now);
        plan.requeue(MAX_SLEEP);
    }
}

#[cfg(test)]
mod tests;
