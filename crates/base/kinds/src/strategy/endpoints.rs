//! Endpoints, the predecessor of EndpointSlices.

use xebec_apimachinery::object::Object;
use xebec_model::{
    EndpointSubset, Protocol, endpoint_address, endpoint_port, endpoint_subset as subset, endpoints,
};

use super::cell_format::truncated_list_of;
use crate::resource::{Column, Strategy};

/// The strategy of Endpoints.
pub(crate) struct Endpoints;

impl Strategy for Endpoints {
    fn default_fields(&self, object: &mut Object) {
        for port in endpoints::SUBSETS.items_mut(object).flat_map(|subset| subset::PORTS.items_mut(subset)) {
            endpoint_port::PROTOCOL.set_default(port, Protocol::Tcp);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let subsets = || endpoints::SUBSETS.get(object);
        let count = subsets().map(|it| subset::ADDRESSES.get(it).len() * subset::PORTS.get(it).len().max(1));
        let addresses = subsets().flat_map(socket_addresses);
        vec![Column::new("ENDPOINTS", truncated_list_of(count.sum(), addresses, "<none>"))]
    }
}

/// Every address with every port. There may be far too many to collect.
fn socket_addresses(subset: &EndpointSubset) -> impl Iterator<Item = String> {
    let addresses = subset::ADDRESSES.get(subset).filter_map(|address| endpoint_address::IP.find(address));
    addresses.flat_map(move |ip| {
        let ports = subset::PORTS.get(subset);
        let without_port = ports.is_empty().then(|| ip.to_owned());
        ports.map(move |port| format!("{ip}:{}", endpoint_port::PORT.untyped().get(port))).chain(without_port)
    })
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn the_cell_does_not_combine_every_address_with_every_port() {
        let mut endpoints = Object::default();
        let addresses = vec![json!({"ip": "10.0.0.1"}); 20_000];
        let ports = vec![json!({"port": 80}); 20_000];
        endpoints.set(&["subsets"], json!([{"addresses": addresses, "ports": ports}]));
        assert_eq!(
            Endpoints.columns(&endpoints, 0),
            [Column::new("ENDPOINTS", "10.0.0.1:80,10.0.0.1:80,10.0.0.1:80 + 399999997 more...")]
        );
    }
}
