//! Endpoints, the predecessor of EndpointSlices.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::{EndpointSubset, endpoint_address, endpoint_port, endpoint_subset as subset, endpoints};

use crate::field_ref::FieldRef;
use crate::{Validation, address};

/// The validation of Endpoints.
pub(crate) struct Endpoints;

impl Validation for Endpoints {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        // The masters' endpoints may be on loopback in a single-process cluster.
        let is_apiserver = object.namespace() == "default" && object.name() == "kubernetes";
        let rule = if is_apiserver { address::ip_address } else { address::non_special };
        let mut errors = Vec::new();
        for subset in FieldRef::in_object(object, endpoints::SUBSETS).elements() {
            validate_subset(&subset, rule, &mut errors);
        }
        errors
    }
}

fn validate_subset(
    subset: &FieldRef<'_, EndpointSubset>,
    rule: fn(&str) -> name::RuleResult,
    errors: &mut Vec<FieldError>,
) {
    let addresses: Vec<_> = [subset::ADDRESSES, subset::NOT_READY_ADDRESSES]
        .into_iter()
        .flat_map(|field| subset.items(field))
        .collect();
    if addresses.is_empty() {
        errors.push(subset.required("must specify `addresses` or `notReadyAddresses`"));
    }
    for address in &addresses {
        address.at(endpoint_address::IP).require(rule, errors);
        address.at(endpoint_address::HOSTNAME).validate_unless_empty(name::dns_label, errors);
    }
    let ports = subset.items(subset::PORTS);
    for port in &ports {
        let name_field = port.at(endpoint_port::NAME);
        if !name_field.is_empty() {
            name_field.validate(name::dns_label, errors);
        } else if ports.len() > 1 {
            errors.push(name_field.required(""));
        }
        port.at(endpoint_port::PORT).require_port(errors);
        port.at(endpoint_port::PROTOCOL).require_choice(errors);
    }
}
