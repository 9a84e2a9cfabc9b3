//! Validates Ingresses. The ingress proxy checks whether the Services and Secrets exist.

use std::net::IpAddr;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::field::Text;
use xebec_model::well_known::INGRESS_CLASS;
use xebec_model::{
    HttpIngressPath, IngressBackend, PathType, ServiceBackendPort, http_ingress_path,
    http_ingress_rule_value, ingress, ingress_backend, ingress_rule, ingress_service_backend, ingress_spec,
    ingress_tls, object, service_backend_port, typed_local_object_reference,
};

use crate::field_ref::FieldRef;

/// Sequences that are not allowed in a path, because parsers interpret them differently.
const INVALID_SEQUENCES: [&str; 5] = ["//", "/./", "/../", "%2f", "%2F"];
const INVALID_SUFFIXES: [&str; 2] = ["/..", "/."];

/// All violations of an Ingress.
pub(super) fn ingress(object: &Object) -> Vec<FieldError> {
    let spec = FieldRef::in_object(object, ingress::SPEC);
    let mut errors = Vec::new();
    spec.at(ingress_spec::INGRESS_CLASS_NAME).validate(name::dns_subdomain, &mut errors);
    let rules = spec.items(ingress_spec::RULES);
    let default = spec.at(ingress_spec::DEFAULT_BACKEND);
    if rules.is_empty() && !default.is_set() {
        errors.push(spec.invalid("either `defaultBackend` or `rules` must be specified"));
    }
    if default.is_set() {
        validate_backend(&default, &mut errors);
    }
    for rule in &rules {
        validate_rule_host(&rule.at(ingress_rule::HOST), &mut errors);
        let http = rule.at(ingress_rule::HTTP);
        let paths = http.items(http_ingress_rule_value::PATHS);
        if http.is_set() && paths.is_empty() {
            errors.push(http.at(http_ingress_rule_value::PATHS).required(""));
        }
        paths.iter().for_each(|path| validate_path(path, &mut errors));
    }
    for tls in spec.items(ingress_spec::TLS) {
        tls.items(ingress_tls::HOSTS).iter().for_each(|host| validate_host(host, &mut errors));
        tls.at(ingress_tls::SECRET_NAME).validate_unless_empty(name::dns_subdomain, &mut errors);
    }
    errors
}

/// The deprecated annotation for the class. An existing Ingress may keep it when the field changes.
pub(super) fn class_annotation(object: &Object) -> Vec<FieldError> {
    let class = FieldRef::in_object(object, ingress::spec::INGRESS_CLASS_NAME);
    let annotation = FieldRef::in_object(object, object::metadata::ANNOTATIONS).key(INGRESS_CLASS);
    if !class.is_set() || !annotation.is_set() || annotation.text() == class.text() {
        return Vec::new();
    }
    vec![annotation.invalid("must match `ingressClassName` when both are specified")]
}

fn validate_rule_host(host: &FieldRef<'_, Text>, errors: &mut Vec<FieldError>) {
    if host.is_empty() {
        return;
    }
    if host.text().parse::<IpAddr>().is_ok() {
        errors.push(host.invalid("must be a DNS name, not an IP address"));
    }
    validate_host(host, errors);
}

fn validate_host(host: &FieldRef<'_, Text>, errors: &mut Vec<FieldError>) {
    if host.text().contains('*') {
        host.validate(name::wildcard_dns_subdomain, errors);
    } else {
        host.validate(name::dns_subdomain, errors);
    }
}

fn validate_path(path: &FieldRef<'_, HttpIngressPath>, errors: &mut Vec<FieldError>) {
    let kind = path.at(http_ingress_path::PATH_TYPE);
    let path_field = path.at(http_ingress_path::PATH);
    match PathType::parse(kind.text()) {
        None if kind.text().is_empty() => return errors.push(kind.required("pathType must be specified")),
        Some(PathType::Exact | PathType::Prefix) => validate_exact_or_prefix(&path_field, errors),
        Some(PathType::ImplementationSpecific) if path_field.is_empty() => {}
        Some(PathType::ImplementationSpecific) => require_absolute(&path_field, errors),
        None => kind.validate_choice(errors),
    }
    validate_backend(&path.at(http_ingress_path::BACKEND), errors);
}

fn validate_exact_or_prefix(path: &FieldRef<'_, Text>, errors: &mut Vec<FieldError>) {
    require_absolute(path, errors);
    let found = INVALID_SEQUENCES.iter().filter(|bad| path.text().contains(*bad));
    errors.extend(found.map(|bad| path.invalid(&format!("must not contain '{bad}'"))));
    let found = INVALID_SUFFIXES.iter().filter(|bad| path.text().ends_with(*bad));
    errors.extend(found.map(|bad| path.invalid(&format!("cannot end with '{bad}'"))));
}

fn require_absolute(path: &FieldRef<'_, Text>, errors: &mut Vec<FieldError>) {
    if !path.text().starts_with('/') {
        errors.push(path.invalid("must be an absolute path"));
    }
}

fn validate_backend(backend: &FieldRef<'_, IngressBackend>, errors: &mut Vec<FieldError>) {
    let service = backend.at(ingress_backend::SERVICE);
    let resource = backend.at(ingress_backend::RESOURCE);
    match (service.is_set(), resource.is_set()) {
        (true, true) => errors.push(backend.invalid("cannot set both resource and service backends")),
        (false, false) => errors.push(backend.invalid("resource or service backend is required")),
        (false, true) => {
            resource.at(typed_local_object_reference::KIND).require_value_with("kind is required", errors);
            resource.at(typed_local_object_reference::NAME).require_value_with("name is required", errors);
        }
        (true, false) => {
            service.at(ingress_service_backend::NAME).require(name::dns_label, errors);
            validate_port(backend, &service.at(ingress_service_backend::PORT), errors);
        }
    }
}

fn validate_port(
    backend: &FieldRef<'_, IngressBackend>,
    port: &FieldRef<'_, ServiceBackendPort>,
    errors: &mut Vec<FieldError>,
) {
    let number = port.at(service_backend_port::NUMBER);
    let name = port.at(service_backend_port::NAME);
    match (number.int().is_some_and(|number| number != 0), !name.is_empty()) {
        (true, false) => number.validate_port(errors),
        (false, true) => name.validate(name::port_name, errors),
        (true, true) => errors.push(backend.invalid("cannot set both port name & port number")),
        (false, false) => errors.push(backend.required("port name or number is required")),
    }
}
