//! Validates the status of a Job, so that clients can rely on it whichever controller writes it.

use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::number;
use crate::batch::{IndexSet, final_condition, has_condition};
use crate::field_ref::FieldRef;

/// Defects that the stored status has already may stay.
pub(super) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let (mut errors, known) = (find_defects(new), find_defects(old));
    errors.retain(|error| !known.contains(error));
    let status = FieldRef::field(new, "status");
    for kind in ["Complete", "Failed", "FailureTarget", "SuccessCriteriaMet"] {
        if has_condition(old, kind) && !has_condition(new, kind) {
            errors.push(conditions_error(&format!("cannot disable the terminal {kind}=True condition")));
        }
    }
    // An indexed Job loses successes when it shrinks.
    let is_indexed = new.text(&["spec", "completionMode"]) == "Indexed";
    for counter in std::iter::once("failed").chain((!is_indexed).then_some("succeeded")) {
        if number(new, &["status", counter]) < number(old, &["status", counter]) {
            errors.push(status.key(counter).invalid(&format!("cannot decrease the {counter} counter")));
        }
    }
    let completed_at = FieldRef::field(old, "status").key("completionTime");
    if completed_at.is_set() && has_condition(old, "Complete") {
        status.key("completionTime").validate_immutable(&completed_at, &mut errors);
    }
    errors
}

fn find_defects(job: &Object) -> Vec<FieldError> {
    let status = FieldRef::field(job, "status");
    let mut errors = Vec::new();
    for counter in ["active", "succeeded", "failed", "ready", "terminating"] {
        status.key(counter).validate_not_negative(&mut errors);
    }
    for name in ["completedIndexes", "failedIndexes"] {
        if let Err(error) = IndexSet::parse(status.text_of(name), number(job, &["spec", "completions"])) {
            errors.push(status.key(name).invalid(&format!("error parsing {name}: {error}")));
        }
    }
    for (kind, needed) in [("Failed", "FailureTarget"), ("Complete", "SuccessCriteriaMet")] {
        if has_condition(job, kind) && !has_condition(job, needed) {
            errors.push(conditions_error(&format!(
                "cannot set {kind}=True condition without the {needed}=true condition"
            )));
        }
    }
    if has_condition(job, "SuccessCriteriaMet") && has_condition(job, "FailureTarget") {
        errors.push(conditions_error("cannot set SuccessCriteriaMet=True and FailureTarget=true conditions"));
    }
    if has_condition(job, "Complete") != status.key("completionTime").is_set() {
        errors.push(status.key("completionTime").invalid("must be set exactly when Complete=True"));
    }
    for counter in ["active", "terminating"] {
        if status.key(counter).int() > Some(0) && final_condition(job).is_some() {
            errors.push(status.key(counter).invalid(&format!("{counter}>0 is invalid for finished job")));
        }
    }
    errors
}

fn conditions_error(detail: &str) -> FieldError {
    FieldError::invalid("status.conditions", format!("Invalid value: {detail}"))
}
