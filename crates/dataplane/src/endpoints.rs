//! Selects the endpoints of a Service from its slices.
//!
//! Ready endpoints come first. If there are none, terminating endpoints that still serve are used,
//! so that the last pods of a Service finish their work. With a traffic policy of `Local` only the
//! endpoints of this node count: its terminating pod is preferred to a ready pod on another node.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use xebec_api::object::Object;
use xebec_model::well_known::SERVICE_NAME;

use crate::json_fields::{list, number, text};

/// The protocol of a port.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Protocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
}

impl Protocol {
    /// The name in API objects.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        match name {
            "" | "TCP" => Some(Self::Tcp),
            "UDP" => Some(Self::Udp),
            _ => None,
        }
    }
}

/// An address and port that serves a Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    /// The pod's address and port.
    pub address: SocketAddrV4,
    /// Whether the endpoint is on the proxy's own node.
    pub local: bool,
}

/// EndpointSlices with IPv4 addresses, by namespace and name of their Service.
pub(crate) struct SlicesByService<'a>(BTreeMap<(&'a str, &'a str), Vec<&'a Object>>);

impl<'a> SlicesByService<'a> {
    pub(crate) fn new<O: Borrow<Object>>(slices: &'a [O]) -> Self {
        let mut by_service: BTreeMap<_, Vec<&Object>> = BTreeMap::new();
        let slices = slices.iter().map(Borrow::borrow);
        for slice in slices.filter(|slice: &&Object| slice.text(&["addressType"]) == "IPv4") {
            let service = slice.text(&["metadata", "labels", SERVICE_NAME]);
            by_service.entry((slice.namespace(), service)).or_default().push(slice);
        }
        Self(by_service)
    }

    pub(crate) fn for_service(&self, namespace: &'a str, service: &'a str) -> &[&'a Object] {
        self.0.get(&(namespace, service)).map(Vec::as_slice).unwrap_or_default()
    }
}

/// The protocol of a port in a Service or slice; `None` if it is not supported.
pub(crate) fn parse_protocol(port: &Value) -> Option<Protocol> {
    Protocol::from_name(text(port, "protocol"))
}

/// How usable an endpoint is, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EndpointState {
    /// It gets no new connections.
    Retired,
    /// It is terminating and still serves.
    Terminating,
    /// It serves.
    Ready,
}

/// The slices of one Service by the name and protocol of their ports, each with the port's number.
pub(crate) struct SlicesByPort<'a>(BTreeMap<(&'a str, Protocol), Vec<(&'a Object, u16)>>);

impl<'a> SlicesByPort<'a> {
    pub(crate) fn new(slices: &[&'a Object]) -> Self {
        let mut by_port: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for &slice in slices {
            for port in list(slice, &["ports"]) {
                if let Some((protocol, number)) = parse_protocol(port).zip(number(port, "port")) {
                    by_port.entry((text(port, "name"), protocol)).or_default().push((slice, number));
                }
            }
        }
        Self(by_port)
    }

    /// Collects all endpoints that the slices contain for a port.
    pub(crate) fn collect_endpoints(
        &self,
        port_name: &str,
        protocol: Protocol,
        node: &str,
    ) -> BTreeMap<Endpoint, EndpointState> {
        let mut states = BTreeMap::new();
        for &(slice, port) in self.0.get(&(port_name, protocol)).into_iter().flatten() {
            for endpoint in list(slice, &["endpoints"]) {
                let address = endpoint["addresses"][0].as_str();
                let Some(address) = address.and_then(|text| text.parse().ok()) else { continue };
                let local = !node.is_empty() && text(endpoint, "nodeName") == node;
                let entry = Endpoint { address: SocketAddrV4::new(address, port), local };
                // A pod may briefly be in two slices. The order of their updates is unknown, so the
                // better state counts.
                let best = states.entry(entry).or_insert(EndpointState::Retired);
                *best = (*best).max(endpoint_state(endpoint));
            }
        }
        states
    }
}

fn endpoint_state(endpoint: &Value) -> EndpointState {
    let condition = |name: &str| endpoint.get("conditions")?.get(name)?.as_bool();
    if condition("ready").unwrap_or(true) {
        return EndpointState::Ready;
    }
    match (condition("terminating"), condition("serving")) {
        (Some(true), Some(true)) => EndpointState::Terminating,
        _ => EndpointState::Retired,
    }
}

/// Selects the endpoints for new connections, sorted.
pub(crate) fn select_endpoints(
    states: &BTreeMap<Endpoint, EndpointState>,
    local_only: bool,
) -> Vec<Endpoint> {
    let candidates = || states.iter().filter(|(endpoint, _)| endpoint.local || !local_only);
    let Some(best) = candidates().map(|(_, state)| *state).max() else { return Vec::new() };
    let best = candidates().filter(|(_, state)| **state == best && best != EndpointState::Retired);
    best.map(|(endpoint, _)| *endpoint).collect()
}
