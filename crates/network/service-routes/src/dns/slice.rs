//! The part of an EndpointSlice that DNS needs.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::{AddressType, Endpoint, endpoint, endpoint_port, endpoint_slice};

use super::service::DnsPort;
use crate::endpoints::service_name;
use crate::route_budget::slice_routes;

/// An EndpointSlice as DNS sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsSlice {
    /// The Service's name.
    pub(super) service: Box<str>,
    pub(super) ports: Box<[DnsPort]>,
    pub(super) endpoints: Box<[DnsEndpoint]>,
    /// What the slice takes from the budget of its namespace.
    pub(super) routes: usize,
}

/// One endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DnsEndpoint {
    pub(super) addresses: Box<[IpAddr]>,
    /// The hostname in lower case; `None` if the address serves as the name.
    pub(super) hostname: Option<Box<str>>,
    pub(super) ready: bool,
}

impl DnsSlice {
    /// Reads a slice. Returns `None` if it belongs to no Service or holds no IP addresses.
    #[must_use]
    pub fn from_object(slice: &Object) -> Option<Self> {
        let service = service_name(slice);
        if service.is_empty() || endpoint_slice::ADDRESS_TYPE.is(slice, AddressType::Fqdn) {
            return None;
        }
        let ports = endpoint_slice::PORTS.get(slice).filter_map(|port| {
            DnsPort::new(
                endpoint_port::NAME.get(port),
                endpoint_port::PROTOCOL.text(port),
                endpoint_port::PORT.get(port),
            )
        });
        let listed = endpoint_slice::ENDPOINTS.get(slice);
        let mut endpoints = Vec::with_capacity(listed.len());
        endpoints.extend(listed.map(DnsEndpoint::new));
        Some(Self {
            service: service.into(),
            ports: ports.collect(),
            endpoints: endpoints.into(),
            routes: slice_routes(slice),
        })
    }
}

impl DnsEndpoint {
    fn new(endpoint: &Endpoint) -> Self {
        Self {
            addresses: endpoint::ADDRESSES.get(endpoint).filter_map(|address| address.parse().ok()).collect(),
            hostname: endpoint::HOSTNAME.non_empty(endpoint).map(|name| name.to_ascii_lowercase().into()),
            // In the API a missing condition means ready.
            ready: endpoint::conditions::READY.find(endpoint).unwrap_or(true),
        }
    }
}
