//! CronJobs.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::batch::{CronSchedule, find_time_zone};
use xebec_model::cron_job::spec;
use xebec_model::object;

use super::job::job_spec;
use crate::Validation;
use crate::field_ref::FieldRef;

/// Leaves room for the time in the name of a Job, which must fit into a label.
const MAX_NAME_BYTES: usize = 52;

/// The validation of CronJobs.
pub(crate) struct CronJob;

impl Validation for CronJob {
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
}
