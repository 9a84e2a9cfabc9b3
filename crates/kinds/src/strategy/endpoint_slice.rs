//! EndpointSlices.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::{Object, list};
use xebec_model::well_known::SERVICE_NAME;

use super::cell_format::truncated_list;
use super::defaults::{items_mut, set_default};
use crate::address::non_special;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

const MAX_ENDPOINTS: usize = 1000;

/// The strategy of EndpointSlices.
pub(crate) struct EndpointSlice;

impl Strategy for EndpointSlice {
    fn default_fields(&self, object: &mut Object) {
        for port in items_mut(object.as_map_mut(), "ports") {
            set_default(port, "name", "");
            set_default(port, "protocol", "TCP");
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let kind = FieldRef::field(object, "addressType");
        kind.require_one_of(&["FQDN", "IPv4", "IPv6"], &mut errors);
        let all = FieldRef::field(object, "endpoints").elements();
        if all.len() > MAX_ENDPOINTS {
            let message = format!("Too many: {}: must have at most {MAX_ENDPOINTS} items", all.len());
            errors.push(FieldError::new("FieldValueTooMany", "endpoints", message));
        }
        for endpoint in &all {
            validate_addresses(endpoint, kind.text(), &mut errors);
            if !is_apiserver_slice(object) && kind.text() != "FQDN" {
                reject_special_addresses(endpoint, &mut errors);
            }
        }
        validate_ports(object, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::field(new, "addressType")
            .validate_immutable(&FieldRef::field(old, "addressType"), &mut errors);
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("ADDRESSTYPE"), Column::new("PORTS"), Column::new("ENDPOINTS")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let ports = list(object, &["ports"]).map(|port| match port.get("port").and_then(Value::as_i64) {
            Some(number) => number.to_string(),
            None => "*".to_owned(),
        });
        let addresses = list(object, &["endpoints"])
            .filter_map(|endpoint| endpoint.get("addresses")?.as_array())
            .flatten()
            .filter_map(|address| Some(address.as_str()?.to_owned()));
        vec![
            object.text(&["addressType"]).to_owned(),
            truncated_list(ports, "<unset>"),
            truncated_list(addresses, "<unset>"),
        ]
    }
}

fn validate_addresses(endpoint: &FieldRef<'_>, kind: &str, errors: &mut Vec<FieldError>) {
    let all = endpoint.items("addresses");
    if all.is_empty() {
        errors.push(endpoint.key("addresses").required("must contain at least 1 address"));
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
fn reject_special_addresses(endpoint: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    for address in endpoint.items("addresses") {
        if address.text().parse::<std::net::IpAddr>().is_ok() {
            address.validate(non_special, errors);
        }
    }
}

/// Whether these are the endpoints of the masters. In a single-process cluster they may listen on
/// loopback, and the proxy in that process reaches them there.
fn is_apiserver_slice(slice: &Object) -> bool {
    slice.namespace() == "default" && slice.text(&["metadata", "labels", SERVICE_NAME]) == "kubernetes"
}

fn validate_ports(object: &Object, errors: &mut Vec<FieldError>) {
    let mut names = BTreeSet::new();
    for port in FieldRef::field(object, "ports").elements() {
        let name_field = port.key("name");
        if !name_field.text().is_empty() {
            name_field.validate(name::dns_label, errors);
        }
        if !names.insert(name_field.text()) {
            errors.push(name_field.duplicate());
        }
        port.key("protocol").require_one_of(&["SCTP", "TCP", "UDP"], errors);
        port.key("port").validate_port(errors);
    }
}
