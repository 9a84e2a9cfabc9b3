//! IngressClasses.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::field::Text;
use xebec_model::ingress_class;

use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The maximum length of a controller's name.
const MAX_BYTES: usize = 250;
const BAD_PATH: &str = r"Invalid path (regex used for validation is '[A-Za-z0-9/\-._~%!$&'()*+,;=:]+')";

/// The validation of IngressClasses.
pub(crate) struct IngressClass;

impl Validation for IngressClass {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        validate_controller(
            &FieldRef::in_object(object, ingress_class::spec::CONTROLLER),
            MAX_BYTES,
            &mut errors,
        );
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[ingress_class::spec::CONTROLLER])
    }
}

/// Validates a domain with a path, such as `acme.io/foo`.
pub(super) fn validate_controller(
    controller: &FieldRef<'_, Text>,
    max_bytes: usize,
    errors: &mut Vec<FieldError>,
) {
    let text = controller.text();
    if text.is_empty() {
        return errors.push(controller.required(""));
    }
    if text.len() > max_bytes {
        errors.push(controller.too_long(max_bytes));
    }
    let Some((domain, path)) = text.split_once('/').filter(|(a, b)| !a.is_empty() && !b.is_empty()) else {
        let why = "must be a domain-prefixed path (such as \"acme.io/foo\")";
        return errors.push(controller.invalid(why));
    };
    // As in Kubernetes, the error quotes the invalid part.
    let mut report = |part: &str, why: &str| {
        let message = format!("Invalid value: {part:?}: {why}");
        errors.push(FieldError::invalid(&controller.path, message));
    };
    if let Err(why) = name::dns_subdomain(domain) {
        report(domain, &why);
    }
    let is_allowed = |b: u8| b.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&b);
    if !path.bytes().all(is_allowed) {
        report(path, BAD_PATH);
    }
}
