//! The part of an EndpointSlice that DNS needs.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use xebec_api::object::Object;
use xebec_model::well_known::SERVICE_NAME;

use super::service::DnsPort;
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
        let service = slice.text(&["metadata", "labels", SERVICE_NAME]);
        if service.is_empty() || slice.text(&["addressType"]) == "FQDN" {
            return None;
        }
        let list = |key| slice.get(&[key]).and_then(Value::as_array).into_iter().flatten();
        Some(Self {
            service: service.into(),
            ports: list("ports").filter_map(DnsPort::from_json).collect(),
            endpoints: list("endpoints").map(DnsEndpoint::from_json).collect(),
            routes: slice_routes(slice),
        })
    }
}

impl DnsEndpoint {
    fn from_json(endpoint: &Value) -> Self {
        let addresses = endpoint.get("addresses").and_then(Value::as_array).into_iter().flatten();
        let addresses = addresses.filter_map(|address| address.as_str()?.parse().ok()).collect();
        let hostname = endpoint.get("hostname").and_then(Value::as_str).filter(|name| !name.is_empty());
        let ready = endpoint.pointer("/conditions/ready").and_then(Value::as_bool);
        Self {
            addresses,
            hostname: hostname.map(|name| name.to_ascii_lowercase().into()),
            // In the API a missing condition means ready.
            ready: ready.unwrap_or(true),
        }
    }
}
