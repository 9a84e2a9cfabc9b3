//! Custom kinds: every rule comes from the definition.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::{CustomVersion, ScalePaths, split_path};

use crate::Validation;
use crate::field_ref::FieldRef;

impl Validation for CustomVersion {
    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        violations(self, object, None)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        violations(self, new, Some(old))
    }

    fn validate_status(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        // A required field of the status may come from a default.
        let mut new = new.clone();
        self.schema.apply_defaults(&mut new);
        violations(self, &new, Some(old))
    }
}

fn violations(version: &CustomVersion, new: &Object, old: Option<&Object>) -> Vec<FieldError> {
    let mut errors = version.schema.validate(new, old);
    if let Some(scale) = &version.scale {
        validate_replicas(scale, new, old, &mut errors);
    }
    errors
}

/// Checks that changed replicas fit into a Scale.
#[allow(clippy::disallowed_methods, reason = "the definition gives the paths")]
fn validate_replicas(scale: &ScalePaths, new: &Object, old: Option<&Object>, errors: &mut Vec<FieldError>) {
    for path in scale.replica_paths() {
        let fields = split_path(path);
        let before = old.and_then(|old| old.get(&fields));
        let Some(value) = new.get(&fields).filter(|value| !value.is_null() && Some(*value) != before) else {
            continue;
        };
        let detail = match value.as_u64().map(i32::try_from) {
            Some(Ok(_)) => continue,
            Some(Err(_)) => "should be less than or equal to 2147483647",
            None => "should be a non-negative integer",
        };
        errors.push(<FieldRef>::new(path.to_owned().into(), Some(value)).invalid(detail));
    }
}
