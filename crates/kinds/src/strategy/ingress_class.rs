//! IngressClasses.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use super::defaults::{map_mut, set_default, spec};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The maximum length of a controller's name.
const MAX_BYTES: usize = 250;
const BAD_PATH: &str = r"Invalid path (regex used for validation is '[A-Za-z0-9/\-._~%!$&'()*+,;=:]+')";

/// The strategy of IngressClasses.
pub(crate) struct IngressClass;

impl Strategy for IngressClass {
    fn default_fields(&self, object: &mut Object) {
        if let Some(parameters) = spec(object).and_then(|spec| map_mut(spec, "parameters")) {
            set_default(parameters, "scope", "Cluster");
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        validate_controller(&controller(object), MAX_BYTES, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        controller(new).validate_immutable(&controller(old), &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("CONTROLLER"), Column::new("PARAMETERS")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let paths: [&[&str]; 2] = [&["spec", "controller"], &["spec", "parameters", "name"]];
        let cell = |path| match object.text(path) {
            "" => "<none>".to_owned(),
            text => text.to_owned(),
        };
        paths.map(cell).into()
    }
}

fn controller(object: &Object) -> FieldRef<'_> {
    FieldRef::field(object, "spec").key("controller")
}

/// Validates a domain with a path, such as `acme.io/foo`.
pub(super) fn validate_controller(controller: &FieldRef<'_>, max_bytes: usize, errors: &mut Vec<FieldError>) {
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
        errors.push(FieldError::invalid(controller.path.clone(), message));
    };
    if let Err(why) = name::dns_subdomain(domain) {
        report(domain, &why);
    }
    let is_allowed = |b: u8| b.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&b);
    if !path.bytes().all(is_allowed) {
        report(path, BAD_PATH);
    }
}
