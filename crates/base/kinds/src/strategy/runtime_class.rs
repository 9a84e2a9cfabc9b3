//! RuntimeClasses.

use xebec_apimachinery::object::Object;
use xebec_model::runtime_class;

use super::cell_format::or_none;
use crate::resource::{Column, Strategy};

/// The strategy of RuntimeClasses.
pub(crate) struct RuntimeClass;

impl Strategy for RuntimeClass {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("HANDLER", or_none(runtime_class::HANDLER.get(object)))]
    }
}
