//! ControllerRevisions.

use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::cell_format::cell;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of ControllerRevisions.
pub(crate) struct ControllerRevision;

impl Strategy for ControllerRevision {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let data = FieldRef::field(object, "data");
        if !data.is_set() {
            errors.push(data.required(""));
        }
        FieldRef::field(object, "revision").validate_not_negative(&mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(new, "data").validate_immutable(&FieldRef::field(old, "data"), &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("CONTROLLER"), Column::new("REVISION")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![cell(object, &["metadata", "ownerReferences", "name"]), cell(object, &["revision"])]
    }
}
