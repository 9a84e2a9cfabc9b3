//! RuntimeClasses.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::runtime_class;

use super::cell_format::or_none;
use crate::field_ref::{FieldRef, validate_unchanged};
use crate::resource::{Column, Strategy};

/// The strategy of RuntimeClasses.
pub(crate) struct RuntimeClass;

impl Strategy for RuntimeClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, runtime_class::HANDLER).require(name::dns_label, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[runtime_class::HANDLER])
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("HANDLER", or_none(runtime_class::HANDLER.get(object)))]
    }
}
