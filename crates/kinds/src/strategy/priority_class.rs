//! PriorityClasses.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_model::untyped::pod::SYSTEM_PRIORITIES;

use super::defaults::set_default;
use super::pod_template::number;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};
use crate::table_view::age;

/// The maximum value. Higher ones are reserved for the system.
const MAX_VALUE: i64 = 1_000_000_000;
const SYSTEM_PREFIX: &str = "system-";

/// The strategy of PriorityClasses.
pub(crate) struct PriorityClass;

impl Strategy for PriorityClass {
    fn default_fields(&self, object: &mut Object) {
        let map = object.as_map_mut();
        // A missing value is zero.
        set_default(map, "value", 0);
        set_default(map, "preemptionPolicy", "PreemptLowerPriority");
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if SYSTEM_PRIORITIES.contains(&(object.name(), number(object, &["value"]))) {
            return errors;
        }
        if object.name().starts_with(SYSTEM_PREFIX) {
            let name = FieldRef::field(object, "metadata").key("name");
            errors.push(name.forbidden(&format!(
                "priority class names with '{SYSTEM_PREFIX}' prefix are reserved for system use only"
            )));
        }
        let value = FieldRef::field(object, "value");
        if value.int().is_some_and(|value| value > MAX_VALUE) {
            let why = format!("maximum allowed value of a user defined priority is {MAX_VALUE}");
            errors.push(value.forbidden(&why));
        }
        FieldRef::field(object, "preemptionPolicy")
            .validate_one_of(&["Never", "PreemptLowerPriority"], &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let (value, policy) = (FieldRef::field(new, "value"), FieldRef::field(new, "preemptionPolicy"));
        if value.value != FieldRef::field(old, "value").value {
            errors.push(value.forbidden("may not be changed in an update."));
        }
        policy.validate_immutable(&FieldRef::field(old, "preemptionPolicy"), &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("NAME"),
                Column::new("VALUE"),
                Column::new("GLOBAL-DEFAULT"),
                Column::new("AGE"),
                Column::new("PREEMPTIONPOLICY"),
            ]
        }
    }

    fn cells(&self, object: &Object, now: i64) -> Vec<String> {
        let is_default = object.get(&["globalDefault"]) == Some(&Value::Bool(true));
        vec![
            object.name().to_owned(),
            number(object, &["value"]).to_string(),
            is_default.to_string(),
            age(object, now),
            object.text(&["preemptionPolicy"]).to_owned(),
        ]
    }
}
