//! Validates static pods, which a node runs without asking the API server.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_model::pod;

use crate::{metadata, validation_of};

/// All violations of a defaulted static pod, in its metadata and its spec.
#[must_use]
pub fn validate_static_pod(pod: &Object) -> Vec<FieldError> {
    let row = resource_table::stored_kind(pod::KIND);
    [metadata::validate(row, pod), validation_of(row).validate(pod)].concat()
}
