//! CronJobs.

use jiff::Timestamp;
use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};
use xebec_api::time;

use super::cell_format::or_none;
use super::defaults::{ensure_map, map_mut, set_default, set_empty_status, spec};
use super::job::{self, job_spec};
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
        let is_changed = |field: &str| new.text(&["spec", field]) != old.text(&["spec", field]);
        let since = if is_changed("schedule") || is_changed("timeZone") {
            Some(time::rfc3339(now))
        } else {
            old.annotation(SCHEDULED_SINCE).map(str::to_owned)
        };
        if let Some(since) = since {
            new.set(&["metadata", "annotations", SCHEDULED_SINCE], since);
        }
    }

    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        set_default(spec, "concurrencyPolicy", "Allow");
        set_default(spec, "suspend", false);
        set_default(spec, "successfulJobsHistoryLimit", 3);
        set_default(spec, "failedJobsHistoryLimit", 1);
        if let Some(job) = map_mut(spec, "jobTemplate").and_then(|template| ensure_map(template, "spec")) {
            job::default_template(job);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        spec.key("schedule").require(CronSchedule::check_syntax, &mut errors);
        spec.key("timeZone").validate(|name| find_time_zone(name).map(drop), &mut errors);
        spec.key("concurrencyPolicy").require_one_of(&["Allow", "Forbid", "Replace"], &mut errors);
        for field in ["startingDeadlineSeconds", "successfulJobsHistoryLimit", "failedJobsHistoryLimit"] {
            spec.key(field).validate_not_negative(&mut errors);
        }
        let job = spec.key("jobTemplate").key("spec");
        errors.extend(job_spec::validate(&job));
        let selection = [job.key("selector"), job.key("manualSelector")];
        for field in selection.iter().filter(|field| field.map().is_some() || field.is_true()) {
            errors.push(field.invalid("`selector` will be auto-generated; remove this field"));
        }
        errors
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        let name = FieldRef::field(object, "metadata").key("name");
        if name.text().len() <= MAX_NAME_BYTES {
            return Vec::new();
        }
        vec![name.invalid(&format!("must be no more than {MAX_NAME_BYTES} characters"))]
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("SCHEDULE"),
                Column::new("TIMEZONE"),
                Column::new("SUSPEND"),
                Column::new("ACTIVE"),
                Column::new("LAST SCHEDULE"),
                Column::wide("CONTAINERS"),
                Column::wide("IMAGES"),
                Column::wide("SELECTOR"),
            ]
        }
    }

    fn cells(&self, object: &Object, now: i64) -> Vec<String> {
        let zone = object.text(&["spec", "timeZone"]);
        let suspended = object.get(&["spec", "suspend"]) == Some(&Value::Bool(true));
        let last = object.text(&["status", "lastScheduleTime"]);
        let job =
            object.get(&["spec", "jobTemplate"]).and_then(Value::as_object).cloned().unwrap_or_default();
        let cells = [
            object.text(&["spec", "schedule"]).to_owned(),
            or_none(zone),
            if suspended { "True" } else { "False" }.to_owned(),
            list(object, &["status", "active"]).count().to_string(),
            if last.is_empty() { "<none>".to_owned() } else { time::age(last, now) },
        ];
        cells.into_iter().chain(pod_template::wide_cells(&Object::from_map(job))).collect()
    }
}
