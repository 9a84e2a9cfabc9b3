//! EndpointSlices.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{Endpoint, endpoint, endpoint_port, endpoint_slice, object};

use crate::Validation;
use crate::address::non_special;
use crate::field_ref::{FieldRef, validate_unchanged};

const MAX_ENDPOINTS: usize = 1000;

/// The validation of EndpointSlices.
pub(crate) struct EndpointSlice;

impl Validation for EndpointSlice {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let kind = FieldRef::in_object(object, endpoint_slice::ADDRESS_TYPE);
        kind.require_choice(&mut errors);
        let endpoints = FieldRef::in_object(object, endpoint_slice::ENDPOINTS);
        endpoints.validate_max_items(MAX_ENDPOINTS, &mut errors);
        for endpoint in &endpoints.elements() {
            validate_addresses(endpoint, kind.text(), &mut errors);
            if !is_apiserver_slice(object) && kind.text() != "FQDN" {
                reject_special_addresses(endpoint, &mut errors);
            }
        }
        validate_ports(object, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        validate_unchanged(new, old, &[endpoint_slice::ADDRESS_TYPE])
    }
}

fn validate_addresses(endpoint: &FieldRef<'_, Endpoint>, kind: &str, errors: &mut Vec<FieldError>) {
    let all = endpoint.items(endpoint::ADDRESSES);
    if all.is_empty() {
        errors.push(endpoint.at(endpoint::ADDRESSES).required("must contain at least 1 address"));
    }
    for address in all {
        let (is_valid, why) = match kind {
            "IPv4" => (address.text().parse::<Ipv4Addr>().is_ok(), "must be a valid IPv4 address"),
            "IPv6" => (address.text().parse::<Ipv6Addr>().is_ok(), "must be a valid IPv6 address"),
            _ => (true, ""),
        };
        if !is_valid {
            errors.push(address.invalid(why));
        } else if kind == "FQDN" {
            address.validate(name::absolute_dns_subdomain, errors);
        }
    }
}

/// A user-defined endpoint must not expose services on a node's loopback.
fn reject_special_addresses(endpoint: &FieldRef<'_, Endpoint>, errors: &mut Vec<FieldError>) {
    for address in endpoint.items(endpoint::ADDRESSES) {
        if address.text().parse::<std::net::IpAddr>().is_ok() {
            address.validate(non_special, errors);
        }
    }
}

/// Whether these are the endpoints of the masters. In a single-process cluster they may listen on
/// loopback, and the proxy in that process reaches them there.
fn is_apiserver_slice(slice: &Object) -> bool {
    slice.namespace() == "default" && object::metadata::LABELS.get(slice).text(SERVICE_NAME) == "kubernetes"
}

fn validate_ports(object: &Object, errors: &mut Vec<FieldError>) {
    let mut names = BTreeSet::new();
    for port in FieldRef::in_object(object, endpoint_slice::PORTS).elements() {
        let name_field = port.at(endpoint_port::NAME);
        name_field.validate_unless_empty(name::dns_label, errors);
        name_field.reject_duplicate(&mut names, errors);
        port.at(endpoint_port::PROTOCOL).require_choice(errors);
    }
}
