//! ConfigMaps.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::strategy::config_map::FIELDS;
use xebec_model::config_map;

use super::config_data::{decoded_len, validate, validate_update};
use crate::Validation;

/// The validation of ConfigMaps.
pub(crate) struct ConfigMap;

impl Validation for ConfigMap {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let size = |field, value: &str| {
            if field == config_map::DATA.untyped() { value.len() } else { decoded_len(value) }
        };
        validate(object, &FIELDS, size)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_update(new, old, &FIELDS)
    }
}
