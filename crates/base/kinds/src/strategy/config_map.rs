//! ConfigMaps.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::config_map;

use super::config_data::{DataField, count, decoded_len, validate, validate_update};
use crate::resource::{Column, Strategy};

const FIELDS: [DataField; 2] = [config_map::DATA.untyped(), config_map::BINARY_DATA.untyped()];

/// The strategy of ConfigMaps.
pub(crate) struct ConfigMap;

impl Strategy for ConfigMap {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let size = |field, value: &str| {
            if field == config_map::DATA.untyped() { value.len() } else { decoded_len(value) }
        };
        validate(object, &FIELDS, size)
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_update(new, old, &FIELDS)
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("DATA", count(object, &FIELDS))]
    }
}
