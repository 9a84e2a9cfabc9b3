//! What validation, the controllers and `xctl why` all need to know of Jobs and CronJobs.

mod index_set;
mod schedule;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::{condition, cron_job, job, object};

pub use index_set::IndexSet;
pub use schedule::{CronSchedule, find_time_zone};

/// An annotation of CronJobs: when the schedule took effect, if that was after their creation. They get it when
/// their schedule changes, or if a release without their controller stored them.
pub const SCHEDULED_SINCE: &str = "xebec.io/scheduled-since";

/// The time up to which no run of a CronJob is outstanding. `None` if the CronJob must get
/// [`SCHEDULED_SINCE`] first. That is so if it has no status, which means that a release without the CronJob
/// controller stored it.
#[must_use]
pub fn handled_until(cron_job: &Object) -> Option<Timestamp> {
    let created = if cron_job::STATUS.is_set(cron_job) {
        object::metadata::CREATION_TIMESTAMP.find(cron_job)
    } else {
        None
    };
    let last_run = cron_job::status::LAST_SCHEDULE_TIME.find(cron_job);
    last_run.or(created).max(cron_job.annotation(SCHEDULED_SINCE).and_then(time::parse))
}

/// `Complete` or `Failed`, if the Job has finished.
#[must_use]
pub fn final_condition(job: &Object) -> Option<&'static str> {
    ["Complete", "Failed"].into_iter().find(|kind| condition::is_true(job, kind))
}

/// The controller that runs a Job, unless it is the built-in one.
#[must_use]
pub fn external_controller(job: &Object) -> Option<&str> {
    job::spec::MANAGED_BY.non_empty(job).filter(|name| *name != "kubernetes.io/job-controller")
}
