//! Kinds that are stored as objects of another version.
//!
//! A request is validated in its own version and then converted to the stored form; a response is
//! converted back. All code in between sees the stored form only.

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_kinds::{decoding, resource_table};
use xebec_validation::validation_of;

use crate::Target;

impl Target {
    /// The target of the same objects in their stored version.
    pub(crate) fn stored(&self) -> Self {
        let form = resource_table::stored_as(&self.row);
        Self { row: form.unwrap_or(&self.row).clone(), ..self.clone() }
    }
}

/// Converts a stored object to the version that the request for `target` uses.
pub(super) fn decode(target: &Target, mut object: Object) -> Object {
    if let Some(form) = target.row.stored_as
        && object.kind() == target.row.kind()
    {
        (form.decode)(&mut object);
    }
    object
}

/// Converts an object of a request for `target` to the stored version. `old` is the stored object that
/// it replaces.
pub(super) fn encode(target: &Target, mut object: Object, old: Option<&Object>) -> Result<Object, ApiError> {
    let Some(form) = target.row.stored_as else { return Ok(object) };
    let row = &target.row;
    let refuse =
        |name: &str, causes: Vec<FieldError>| Err(ApiError::invalid(row.group(), row.kind(), name, causes));
    row.normalize(&mut object);
    let causes = match old {
        None => validation_of(row).validate(&object),
        Some(old) => {
            let mut old = decode(target, old.clone());
            row.normalize(&mut old);
            validation_of(row).validate_update(&object, &old)
        }
    };
    if !causes.is_empty() {
        return refuse(object.name(), causes);
    }
    (form.encode)(&mut object);
    // The contents of the annotations are validated here for the first time.
    match decoding::decode_and_prune(&target.stored().row, &mut object) {
        Ok(_) => Ok(object),
        Err(cause) => refuse(object.name(), vec![cause]),
    }
}
