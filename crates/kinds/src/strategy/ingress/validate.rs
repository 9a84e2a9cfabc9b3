//! Validates Ingresses. The ingress proxy checks whether the Services and Secrets exist.

use std::net::IpAddr;

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;
use xebec_model::well_known::INGRESS_CLASS;

use crate::field_ref::FieldRef;

/// Sequences that are not allowed in a path, because parsers interpret them differently.
const INVALID_SEQUENCES: [&str; 5] = ["//", "/./", "/../", "%2f", "%2F"];
const INVALID_SUFFIXES: [&str; 2] = ["/..", "/."];

/// All violations of an Ingress.
pub(super) fn ingress(object: &Object) -> Vec<FieldError> {
    let spec = FieldRef::field(object, "spec");
    let mut errors = Vec::new();
    spec.key("ingressClassName").validate(name::dns_subdomain, &mut errors);
    let rules = spec.items("rules");
    let default = spec.key("defaultBackend");
    if rules.is_empty() && !default.is_set() {
        errors.push(spec.invalid("either `defaultBackend` or `rules` must be specified"));
    }
    if default.is_set() {
        validate_backend(&default, &mut errors);
    }
    for rule in &rules {
        validate_rule_host(&rule.key("host"), &mut errors);
        let http = rule.key("http");
        let paths = http.items("paths");
        if http.is_set() && paths.is_empty() {
            errors.push(http.key("paths").required(""));
        }
        paths.iter().for_each(|path| validate_path(path, &mut errors));
    }
    for tls in spec.items("tls") {
        tls.items("hosts").iter().for_each(|host| validate_host(host, &mut errors));
        tls.key("secretName").validate_unless_empty(name::dns_subdomain, &mut errors);
    }
    errors
}

/// The deprecated annotation for the class. An existing Ingress may keep it when the field changes.
pub(super) fn class_annotation(object: &Object) -> Vec<FieldError> {
    let class = FieldRef::field(object, "spec").key("ingressClassName");
    let annotation = FieldRef::field(object, "metadata").key("annotations").key(INGRESS_CLASS);
    if !class.is_set() || !annotation.is_set() || annotation.text() == class.text() {
        return Vec::new();
    }
    vec![annotation.invalid("must match `ingressClassName` when both are specified")]
}

fn validate_rule_host(host: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if host.is_empty() {
        return;
    }
    if host.text().parse::<IpAddr>().is_ok() {
        errors.push(host.invalid("must be a DNS name, not an IP address"));
    }
    validate_host(host, errors);
}

fn validate_host(host: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if host.text().contains('*') {
        host.validate(name::wildcard_dns_subdomain, errors);
    } else {
        host.validate(name::dns_subdomain, errors);
    }
}

fn validate_path(path: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let kind = path.key("pathType");
    let path_field = path.key("path");
    match kind.text() {
        "" => return errors.push(kind.required("pathType must be specified")),
        "Exact" | "Prefix" => validate_exact_or_prefix(&path_field, errors),
        "ImplementationSpecific" if path_field.is_empty() => {}
        "ImplementationSpecific" => require_absolute(&path_field, errors),
        _ => kind.validate_one_of(&["Exact", "ImplementationSpecific", "Prefix"], errors),
    }
    validate_backend(&path.key("backend"), errors);
}

fn validate_exact_or_prefix(path: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    require_absolute(path, errors);
    let found = INVALID_SEQUENCES.iter().filter(|bad| path.text().contains(*bad));
    errors.extend(found.map(|bad| path.invalid(&format!("must not contain '{bad}'"))));
    let found = INVALID_SUFFIXES.iter().filter(|bad| path.text().ends_with(*bad));
    errors.extend(found.map(|bad| path.invalid(&format!("cannot end with '{bad}'"))));
}

fn require_absolute(path: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if !path.text().starts_with('/') {
        errors.push(path.invalid("must be an absolute path"));
    }
}

fn validate_backend(backend: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (service, resource) = (backend.key("service"), backend.key("resource"));
    match (service.is_set(), resource.is_set()) {
        (true, true) => errors.push(backend.invalid("cannot set both resource and service backends")),
        (false, false) => errors.push(backend.invalid("resource or service backend is required")),
        (false, true) => {
            for (field, why) in [("kind", "kind is required"), ("name", "name is required")] {
                let field = resource.key(field);
                errors.extend(field.is_empty().then(|| field.required(why)));
            }
        }
        (true, false) => {
            service.key("name").require(name::dns1035_label, errors);
            validate_port(backend, &service.key("port"), errors);
        }
    }
}

fn validate_port(backend: &FieldRef<'_>, port: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (number, name) = (port.key("number"), port.key("name"));
    match (number.int().is_some_and(|number| number != 0), !name.is_empty()) {
        (true, false) => number.validate_port(errors),
        (false, true) => name.validate(name::port_name, errors),
        (true, true) => errors.push(backend.invalid("cannot set both port name & port number")),
        (false, false) => errors.push(backend.required("port name or number is required")),
    }
}
