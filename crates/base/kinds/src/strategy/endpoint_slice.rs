//! EndpointSlices.

use xebec_apimachinery::object::Object;
use xebec_model::{Protocol, endpoint, endpoint_port, endpoint_slice};

use super::cell_format::truncated_list;
use crate::resource::{Column, Strategy};

/// The strategy of EndpointSlices.
pub(crate) struct EndpointSlice;

impl Strategy for EndpointSlice {
    fn default_fields(&self, object: &mut Object) {
        for port in endpoint_slice::PORTS.items_mut(object) {
            endpoint_port::NAME.set_default(port, "");
            endpoint_port::PROTOCOL.set_default(port, Protocol::Tcp);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let ports = endpoint_slice::PORTS.get(object).map(|port| match endpoint_port::PORT.find(port) {
            Some(number) => number.to_string(),
            None => "*".to_owned(),
        });
        let addresses = endpoint_slice::ENDPOINTS
            .get(object)
            .flat_map(|endpoint| endpoint::ADDRESSES.get(endpoint))
            .map(str::to_owned);
        vec![
            Column::new("ADDRESSTYPE", endpoint_slice::ADDRESS_TYPE.text(object)),
            Column::new("PORTS", truncated_list(ports, "<unset>")),
            Column::new("ENDPOINTS", truncated_list(addresses, "<unset>")),
        ]
    }
}
