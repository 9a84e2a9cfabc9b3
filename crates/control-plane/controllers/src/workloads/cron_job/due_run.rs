//! Starts the run that is due, as far as the deadline and the concurrency policy allow.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_model::cron_job::{spec, status};
use xebec_model::object::metadata;
use xebec_model::{ConcurrencyPolicy, job};

use super::{COMPONENT, SCHEDULED_AT, job_history};
use crate::controller::ObjectKey;
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::resources::{CRON_JOBS, JOBS};
use crate::view::ClusterView;

pub(super) fn start(
    view: &dyn ClusterView,
    cron_job: &Object,
    jobs: &[Object],
    due: Timestamp,
    now: Timestamp,
    plan: &mut Plan,
) {
    let name = format!("{}-{}", cron_job.name(), due.as_second() / 60);
    if view.get(JOBS, cron_job.namespace(), &name).is_none() {
        if let Some((reason, message)) = find_obstacle(cron_job, jobs, due, now) {
            return plan.warn_once(view, COMPONENT, cron_job, reason, message);
        }
        if let Some(error) = view.last_rejection(&ObjectKey::from_object(CRON_JOBS, cron_job)) {
            plan.warn(COMPONENT, cron_job, "FailedCreate", format!("Error creating job: {error}"));
        }
        if spec::CONCURRENCY_POLICY.is(cron_job, ConcurrencyPolicy::Replace) {
            job_history::active(jobs).for_each(|job| job_history::delete(cron_job, job, plan));
        }
        plan.create(build_job(cron_job, &name, due));
        plan.record(COMPONENT, cron_job, "SuccessfulCreate", format!("Created job {name}"));
    }
    let mut new = cron_job.clone();
    status::LAST_SCHEDULE_TIME.set(&mut new, due);
    plan.update_status(cron_job, new);
}

/// Why the run may not start now, as the reason and the message of an event.
fn find_obstacle(
    cron_job: &Object,
    jobs: &[Object],
    due: Timestamp,
    now: Timestamp,
) -> Option<(&'static str, String)> {
    let delay_seconds = now.as_second() - due.as_second();
    if spec::STARTING_DEADLINE_SECONDS.find(cron_job).is_some_and(|max| delay_seconds > max) {
        return Some(("MissSchedule", format!("Missed scheduled time to start a job: {}", rfc3339(due))));
    }
    let is_blocked = spec::CONCURRENCY_POLICY.is(cron_job, ConcurrencyPolicy::Forbid)
        && job_history::active(jobs).next().is_some();
    let message = "Not starting job because prior execution is running and concurrency policy is Forbid";
    is_blocked.then(|| ("JobAlreadyActive", message.to_owned()))
}

fn build_job(cron_job: &Object, name: &str, due: Timestamp) -> Object {
    let mut job = Object::default();
    set_dependent_metadata(&mut job, "batch/v1", "Job", name, cron_job);
    spec::job_template::metadata::LABELS.copy_to(cron_job, metadata::LABELS, &mut job);
    spec::job_template::metadata::ANNOTATIONS.copy_to(cron_job, metadata::ANNOTATIONS, &mut job);
    spec::job_template::SPEC.copy_to(cron_job, job::SPEC, &mut job);
    metadata::ANNOTATIONS.insert(&mut job, SCHEDULED_AT, rfc3339(due));
    job
}
