//! ConfigMaps.

use xebec_apimachinery::object::Object;
use xebec_model::config_map;

use super::config_data::{DataField, count};
use crate::resource::{Column, Strategy};

/// The fields with keys and values.
pub const FIELDS: [DataField; 2] = [config_map::DATA.untyped(), config_map::BINARY_DATA.untyped()];

/// The strategy of ConfigMaps.
pub(crate) struct ConfigMap;

impl Strategy for ConfigMap {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("DATA", count(object, &FIELDS))]
    }
}
