//! StorageClasses.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::storage_class;

use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The validation of StorageClasses.
pub(crate) struct StorageClass;

impl Validation for StorageClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let provisioner = FieldRef::in_object(object, storage_class::PROVISIONER);
        provisioner.require_value(&mut errors);
        FieldRef::in_object(object, storage_class::RECLAIM_POLICY)
            .validate_one_of(&["Delete", "Retain"], &mut errors);
        FieldRef::in_object(object, storage_class::VOLUME_BINDING_MODE).validate_choice(&mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for field in [
            storage_class::PARAMETERS.untyped(),
            storage_class::PROVISIONER.untyped(),
            storage_class::RECLAIM_POLICY.untyped(),
        ] {
            let new = FieldRef::in_object(new, field);
            let old = FieldRef::in_object(old, field);
            if new.value != old.value && !(new.is_empty() && old.is_empty()) {
                errors.push(new.forbidden(&format!("updates to {field} are forbidden.")));
            }
        }
        errors.extend(validate_unchanged(new, old, &[storage_class::VOLUME_BINDING_MODE]));
        errors
    }
}
