//! Endpoints, the predecessor of EndpointSlices.

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::{Object, list};

use super::cell_format::truncated_list_of;
use super::defaults::{items_mut, set_default};
use crate::address;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The strategy of Endpoints.
pub(crate) struct Endpoints;

impl Strategy for Endpoints {
    fn default_fields(&self, object: &mut Object) {
        for subset in items_mut(object.as_map_mut(), "subsets") {
            items_mut(subset, "ports").for_each(|port| set_default(port, "protocol", "TCP"));
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        // The masters' endpoints may be on loopback in a single-process cluster.
        let is_apiserver = object.namespace() == "default" && object.name() == "kubernetes";
        let rule = if is_apiserver { address::ip_address } else { address::non_special };
        let mut errors = Vec::new();
        for (index, value) in list(object, &["subsets"]).enumerate() {
            validate_subset(&<FieldRef>::new(format!("subsets[{index}]"), Some(value)), rule, &mut errors);
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("ENDPOINTS")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let subsets = || list(object, &["subsets"]);
        let count = subsets().map(|it| items(it, "addresses").count() * items(it, "ports").count().max(1));
        vec![truncated_list_of(count.sum(), subsets().flat_map(socket_addresses), "<none>")]
    }
}

fn validate_subset(subset: &FieldRef<'_>, rule: fn(&str) -> name::RuleResult, errors: &mut Vec<FieldError>) {
    let addresses: Vec<FieldRef<'_>> =
        ["addresses", "notReadyAddresses"].iter().flat_map(|field| subset.items(field)).collect();
    if addresses.is_empty() {
        errors.push(subset.required("must specify `addresses` or `notReadyAddresses`"));
    }
    for address in &addresses {
        address.key("ip").require(rule, errors);
        address.key("hostname").validate_unless_empty(name::dns_label, errors);
    }
    let ports = subset.items("ports");
    for port in &ports {
        let name_field = port.key("name");
        if !name_field.is_empty() {
            name_field.validate(name::dns_label, errors);
        } else if ports.len() > 1 {
            errors.push(name_field.required(""));
        }
        match port.key("port").int() {
            None => errors.push(port.key("port").required("")),
            Some(_) => port.key("port").validate_port(errors),
        }
        port.key("protocol").require_one_of(&["SCTP", "TCP", "UDP"], errors);
    }
}

fn items<'a>(subset: &'a Value, field: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    subset.get(field).and_then(Value::as_array).into_iter().flatten()
}

/// Every address with every port. There may be far too many to collect.
fn socket_addresses(subset: &Value) -> impl Iterator<Item = String> {
    let addresses = items(subset, "addresses").filter_map(|address| address.get("ip")?.as_str());
    addresses.flat_map(move |ip| {
        let without_port = items(subset, "ports").next().is_none().then(|| ip.to_owned());
        items(subset, "ports").map(move |port| format!("{ip}:{}", port["port"])).chain(without_port)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_cell_does_not_combine_every_address_with_every_port() {
        let mut endpoints = Object::default();
        let (addresses, ports) = (vec![json!({"ip": "10.0.0.1"}); 20_000], vec![json!({"port": 80}); 20_000]);
        endpoints.set(&["subsets"], json!([{"addresses": addresses, "ports": ports}]));
        assert_eq!(
            Endpoints.cells(&endpoints, 0),
            ["10.0.0.1:80,10.0.0.1:80,10.0.0.1:80 + 399999997 more..."]
        );
    }
}
