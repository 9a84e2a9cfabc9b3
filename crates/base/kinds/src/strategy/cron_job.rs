//! CronJobs.

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::cron_job::{spec, status};
use xebec_model::{ConcurrencyPolicy, job, object};

use super::cell_format::or_none;
use super::defaults::set_empty_status;
use super::job::job_spec;
use super::pod_template;
use crate::batch::{CronSchedule, SCHEDULED_SINCE, find_time_zone};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// Leaves room for the time in the name of a Job, which must fit into a label.
const MAX_NAME_BYTES: usize = 52;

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

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, spec::SCHEDULE).require(CronSchedule::check_syntax, &mut errors);
        FieldRef::in_object(object, spec::TIME_ZONE)
            .validate(|name| find_time_zone(name).map(drop), &mut errors);
        FieldRef::in_object(object, spec::CONCURRENCY_POLICY).require_choice(&mut errors);
        for field in [
            spec::STARTING_DEADLINE_SECONDS,
            spec::SUCCESSFUL_JOBS_HISTORY_LIMIT,
            spec::FAILED_JOBS_HISTORY_LIMIT,
        ] {
            FieldRef::in_object(object, field).validate_not_negative(&mut errors);
        }
        errors.extend(job_spec::validate(&FieldRef::in_object(object, spec::job_template::SPEC)));
        let selection = [
            spec::job_template::spec::SELECTOR.untyped(),
            spec::job_template::spec::MANUAL_SELECTOR.untyped(),
        ];
        let selection = selection.map(|field| FieldRef::in_object(object, field));
        for field in selection.iter().filter(|field| field.map().is_some() || field.is_true()) {
            errors.push(field.invalid("`selector` will be auto-generated; remove this field"));
        }
        errors
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        let name = FieldRef::in_object(object, object::metadata::NAME);
        if name.text().len() <= MAX_NAME_BYTES {
            return Vec::new();
        }
        vec![name.invalid(&format!("must be no more than {MAX_NAME_BYTES} characters"))]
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
