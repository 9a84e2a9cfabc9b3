//! RuntimeClasses.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::cell_format::cell;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of RuntimeClasses.
pub(crate) struct RuntimeClass;

impl Strategy for RuntimeClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(object, "handler").require(name::dns_label, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(new, "handler").validate_immutable(&FieldRef::field(old, "handler"), &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("HANDLER")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![cell(object, &["handler"])]
    }
}
