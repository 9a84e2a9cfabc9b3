//! CronJobs.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};
use xebec_api::time;

use super::cell_format::or_none;
use super::defaults::{ensure_map, map_mut, set_default, spec};
use super::job;
use super::pod_spec::PodOwner;
use super::pod_template;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of CronJobs.
pub(crate) struct CronJob;

impl Strategy for CronJob {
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
        let schedule = spec.key("schedule");
        if schedule.is_empty() {
            errors.push(schedule.required(""));
        } else if !schedule.text().starts_with('@') && schedule.text().split_whitespace().count() != 5 {
            errors.push(schedule.invalid("expected exactly 5 fields: minute hour day month weekday"));
        }
        spec.key("concurrencyPolicy").require_one_of(&["Allow", "Forbid", "Replace"], &mut errors);
        for field in ["startingDeadlineSeconds", "successfulJobsHistoryLimit", "failedJobsHistoryLimit"] {
            spec.key(field).validate_not_negative(&mut errors);
        }
        let template = spec.key("jobTemplate").key("spec").key("template");
        errors.extend(pod_template::validate(&template, PodOwner::Job));
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("SCHEDULE"),
                Column::new("TIMEZONE"),
                Column::new("SUSPEND"),
                Column::new("ACTIVE"),
                Column::new("LAST SCHEDULE"),
            ]
        }
    }

    fn cells(&self, object: &Object, now: i64) -> Vec<String> {
        let zone = object.text(&["spec", "timeZone"]);
        let suspended = object.get(&["spec", "suspend"]) == Some(&Value::Bool(true));
        let last = object.text(&["status", "lastScheduleTime"]);
        vec![
            object.text(&["spec", "schedule"]).to_owned(),
            or_none(zone),
            if suspended { "True" } else { "False" }.to_owned(),
            list(object, &["status", "active"]).count().to_string(),
            if last.is_empty() { "<none>".to_owned() } else { time::age(last, now) },
        ]
    }
}
