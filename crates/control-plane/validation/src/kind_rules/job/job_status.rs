//! Validates the status of a Job, so that clients can rely on it whichever controller writes it.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::batch::{IndexSet, final_condition};
use xebec_model::condition;
use xebec_model::job::{spec, status};

use super::is_indexed;
use crate::field_ref::FieldRef;

/// Defects that the stored status has already may stay.
pub(super) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let mut errors = find_defects(new);
    let known = find_defects(old);
    errors.retain(|error| !known.contains(error));
    for kind in ["Complete", "Failed", "FailureTarget", "SuccessCriteriaMet"] {
        if condition::is_true(old, kind) && !condition::is_true(new, kind) {
            errors.push(conditions_error(&format!("cannot disable the terminal {kind}=True condition")));
        }
    }
    // An indexed Job loses successes when it shrinks.
    for counter in std::iter::once(status::FAILED).chain((!is_indexed(new)).then_some(status::SUCCEEDED)) {
        if counter.get(new) < counter.get(old) {
            let why = format!("cannot decrease the {} counter", counter.name());
            errors.push(FieldRef::in_object(new, counter).invalid(&why));
        }
    }
    let completed_at = FieldRef::in_object(old, status::COMPLETION_TIME);
    if completed_at.is_set() && condition::is_true(old, "Complete") {
        FieldRef::in_object(new, status::COMPLETION_TIME).validate_immutable(&completed_at, &mut errors);
    }
    errors
}

fn find_defects(job: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for counter in [status::ACTIVE, status::SUCCEEDED, status::FAILED, status::READY, status::TERMINATING] {
        FieldRef::in_object(job, counter).validate_not_negative(&mut errors);
    }
    for indexes in [status::COMPLETED_INDEXES, status::FAILED_INDEXES] {
        if let Err(error) = IndexSet::parse(indexes.get(job), spec::COMPLETIONS.get(job)) {
            let why = format!("error parsing {}: {error}", indexes.name());
            errors.push(FieldRef::in_object(job, indexes).invalid(&why));
        }
    }
    if !is_indexed(job) && !status::COMPLETED_INDEXES.get(job).is_empty() {
        errors.push(
            FieldRef::in_object(job, status::COMPLETED_INDEXES).invalid("needs the completionMode Indexed"),
        );
    }
    if status::FAILED_INDEXES.is_set(job) && !spec::BACKOFF_LIMIT_PER_INDEX.is_set(job) {
        errors.push(FieldRef::in_object(job, status::FAILED_INDEXES).invalid("needs a backoffLimitPerIndex"));
    }
    for (kind, needed) in [("Failed", "FailureTarget"), ("Complete", "SuccessCriteriaMet")] {
        if condition::is_true(job, kind) && !condition::is_true(job, needed) {
            errors.push(conditions_error(&format!(
                "cannot set {kind}=True condition without the {needed}=true condition"
            )));
        }
    }
    if condition::is_true(job, "SuccessCriteriaMet") && condition::is_true(job, "FailureTarget") {
        errors.push(conditions_error("cannot set SuccessCriteriaMet=True and FailureTarget=true conditions"));
    }
    if condition::is_true(job, "Complete") != status::COMPLETION_TIME.is_set(job) {
        errors.push(
            FieldRef::in_object(job, status::COMPLETION_TIME)
                .invalid("must be set exactly when Complete=True"),
        );
    }
    for counter in [status::ACTIVE, status::TERMINATING] {
        if counter.get(job) > 0 && final_condition(job).is_some() {
            let why = format!("{}>0 is invalid for finished job", counter.name());
            errors.push(FieldRef::in_object(job, counter).invalid(&why));
        }
    }
    errors
}

fn conditions_error(detail: &str) -> FieldError {
    FieldError::invalid(status::CONDITIONS.to_string(), format!("Invalid value: {detail}"))
}
