//! CronJobs.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::cron_job::{spec, status};
use xebec_model::{ConcurrencyPolicy, job, object};

use super::cell_format::or_none;
use super::defaults::set_empty_status;
use super::job::job_spec;
use super::pod_template;
use crate::batch::SCHEDULED_SINCE;
use crate::resource::{Column, Strategy};

/// The strategy of CronJobs.
pub(crate) struct CronJob;

impl Strategy for CronJob {
    /// The controller relies on the status: a CronJob without one is from a release that ran none.
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    /// Sets [`SCHEDULED_SINCE`] if the schedule or its time zone changes, so that the earlier times of the new
    /// schedule are no missed runs. Keeps it through an update that omits it.
    fn record_change_time(&self, new: &mut Object, old: &Object, now: Timestamp) {
        let since = if [spec::SCHEDULE, spec::TIME_ZONE]
            .iter()
            .any(|field| field.get(new).trim() != field.get(old).trim())
        {
            Some(time::rfc3339(now))
        } else {
            old.annotation(SCHEDULED_SINCE).map(str::to_owned)
        };
        if let Some(since) = since {
            object::metadata::ANNOTATIONS.insert(new, SCHEDULED_SINCE, since);
        }
    }

    fn default_fields(&self, object: &mut Object) {
        spec::CONCURRENCY_POLICY.set_default(object, ConcurrencyPolicy::Allow);
        spec::SUSPEND.set_default(object, false);
        spec::SUCCESSFUL_JOBS_HISTORY_LIMIT.set_default(object, 3);
        spec::FAILED_JOBS_HISTORY_LIMIT.set_default(object, 1);
        if spec::JOB_TEMPLATE.is_set(object) {
            job_spec::default_fields(spec::job_template::SPEC.ensure(object));
        }
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let last = status::LAST_SCHEDULE_TIME.text(object);
        let last = if last.is_empty() { "<none>".to_owned() } else { time::age(last, now) };
        let mut job = Object::default();
        spec::job_template::SPEC.copy_to(object, job::SPEC, &mut job);
        let mut columns = vec![
            Column::new("SCHEDULE", spec::SCHEDULE.get(object)),
            Column::new("TIMEZONE", or_none(spec::TIME_ZONE.get(object))),
            Column::new("SUSPEND", if spec::SUSPEND.get(object) { "True" } else { "False" }),
            Column::new("ACTIVE", status::ACTIVE.get(object).len().to_string()),
            Column::new("LAST SCHEDULE", last),
        ];
        columns.extend(pod_template::wide_columns(&job));
        columns
    }
}
