//! Jobs.

pub(super) mod job_spec;
mod job_status;
mod outcome_policies;
mod template_update;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::job::generated_labels;
use xebec_model::field::{Field, Json};
use xebec_model::job::{self, spec};
use xebec_model::{CompletionMode, object};

use super::pod_template;
use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// Immutable fields, in addition to the selector and the template.
const IMMUTABLE_FIELDS: [Field<Object, Json>; 5] = [
    spec::COMPLETION_MODE.untyped(),
    spec::POD_FAILURE_POLICY.untyped(),
    spec::BACKOFF_LIMIT_PER_INDEX.untyped(),
    spec::MANAGED_BY.untyped(),
    spec::SUCCESS_POLICY.untyped(),
];

/// The validation of Jobs.
pub(crate) struct Job;

impl Validation for Job {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = job_spec::validate(&FieldRef::in_object(object, job::SPEC));
        let selector = FieldRef::in_object(object, spec::SELECTOR);
        if selector.is_set() {
            pod_template::validate_label_selector(&selector, &mut errors);
            pod_template::validate_selector_matches(object, &mut errors);
        } else if spec::MANUAL_SELECTOR.get(object) {
            errors.push(selector.required("when manualSelector is true"));
        }
        errors.extend(validate_hostnames(object));
        errors
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        let selector = FieldRef::in_object(object, spec::SELECTOR);
        let generated = generated_labels(object.uid(), object.name());
        if spec::MANUAL_SELECTOR.get(object) || !selector.is_set() {
            return Vec::new();
        }
        let labels = FieldRef::in_object(object, spec::template::metadata::LABELS);
        let wrong = generated.iter().filter(|(key, value)| labels.key(key).text() != *value);
        let mut errors: Vec<_> = wrong
            .map(|(key, value)| labels.key(key).invalid(&format!("must be '{value}'; remove this label")))
            .collect();
        if !selector.part().parse().matches_labels(generated.into_iter()) {
            errors.push(selector.invalid("`selector` not auto-generated; remove it, or set manualSelector"));
        }
        errors
    }

    fn validate_status(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        job_status::validate(new, old)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = pod_template::validate_selector_unchanged(new, old);
        errors.extend(validate_unchanged(new, old, &IMMUTABLE_FIELDS));
        errors.extend(template_update::validate(new, old));
        let completions = FieldRef::in_object(new, spec::COMPLETIONS);
        if !is_indexed(new) {
            completions.validate_immutable(&FieldRef::in_object(old, spec::COMPLETIONS), &mut errors);
        } else if ![spec::COMPLETIONS.find(old), spec::PARALLELISM.find(new)].contains(&completions.int()) {
            errors.push(completions.invalid("can only be modified in tandem with spec.parallelism"));
        }
        errors
    }
}

fn is_indexed(job: &Object) -> bool {
    spec::COMPLETION_MODE.is(job, CompletionMode::Indexed)
}

/// The pods of an indexed Job have the host names `NAME-INDEX`.
fn validate_hostnames(job: &Object) -> Option<FieldError> {
    let completions = spec::COMPLETIONS.get(job);
    if !is_indexed(job) || completions <= 0 {
        return None;
    }
    let longest = format!("{}-{}", job.name(), completions - 1);
    let why = format!("the pod host name {longest} would be invalid: {}", name::dns_label(&longest).err()?);
    Some(FieldRef::in_object(job, object::metadata::NAME).invalid(&why))
}
