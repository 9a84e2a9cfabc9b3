//! PriorityClasses.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::pod::SYSTEM_PRIORITIES;
use xebec_model::{object, priority_class};

use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The maximum value. Higher ones are reserved for the system.
const MAX_VALUE: i64 = 1_000_000_000;
const SYSTEM_PREFIX: &str = "system-";

/// The validation of PriorityClasses.
pub(crate) struct PriorityClass;

impl Validation for PriorityClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if SYSTEM_PRIORITIES.contains(&(object.name(), priority_class::VALUE.get(object))) {
            return errors;
        }
        if object.name().starts_with(SYSTEM_PREFIX) {
            let name = FieldRef::in_object(object, object::metadata::NAME);
            errors.push(name.forbidden(&format!(
                "priority class names with '{SYSTEM_PREFIX}' prefix are reserved for system use only"
            )));
        }
        let value = FieldRef::in_object(object, priority_class::VALUE);
        if value.int().is_some_and(|value| value > MAX_VALUE) {
            let why = format!("maximum allowed value of a user defined priority is {MAX_VALUE}");
            errors.push(value.forbidden(&why));
        }
        FieldRef::in_object(object, priority_class::PREEMPTION_POLICY).validate_choice(&mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let value = FieldRef::in_object(new, priority_class::VALUE);
        if value.value != FieldRef::in_object(old, priority_class::VALUE).value {
            errors.push(value.forbidden("may not be changed in an update."));
        }
        errors.extend(validate_unchanged(new, old, &[priority_class::PREEMPTION_POLICY]));
        errors
    }
}
