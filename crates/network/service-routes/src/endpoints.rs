//! Selects the endpoints of a Service from its slices.
//!
//! Ready endpoints come first. If there are none, terminating endpoints that still serve are used,
//! so that the last pods of a Service finish their work. With a traffic policy of `Local` only the
//! endpoints of this node count: its terminating pod is preferred to a ready pod on another node.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::endpoint_conditions::{READY, SERVING, TERMINATING};
use xebec_model::field::IntOrString;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{
    EndpointConditions, ServicePort, container, container_port, endpoint, endpoint_port, endpoint_slice,
    object, pod, service_port,
};

use crate::load_balancer::TransportPort;
use crate::waking::SLEEPERS;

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
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Endpoint {
    /// The pod's address and port.
    pub address: SocketAddr,
    /// Whether the endpoint is on the proxy's own node.
    pub local: bool,
}

/// The name of the Service that a slice belongs to. Empty if there is none.
pub(crate) fn service_name(slice: &Object) -> &str {
    object::metadata::LABELS.get(slice).text(SERVICE_NAME)
}

/// `None` for a number that is not set or is out of range.
pub fn port_number(number: i64) -> Option<u16> {
    u16::try_from(number).ok().filter(|number| *number > 0)
}

/// The port of a pod to which a Service sends one of its own. `None` if the pod lacks a port of that name.
#[must_use]
pub fn target_port(port: &ServicePort, pod: &Object) -> Option<TransportPort> {
    let declared = TransportPort::declared(port)?;
    let number = match service_port::TARGET_PORT.find(port) {
        None => return Some(declared),
        Some(IntOrString::Int(number)) => number,
        Some(IntOrString::String(name)) => {
            let mut ports = pod::long_running_containers(pod).flat_map(|it| container::PORTS.get(it));
            container_port::CONTAINER_PORT.get(ports.find(|it| container_port::NAME.get(it) == name)?)
        }
    };
    Some(TransportPort { number: port_number(number)?, ..declared })
}

/// How usable an endpoint is, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EndpointState {
    /// It gets no new connections.
    Retired,
    /// It is terminating and still serves.
    Terminating,
    /// It serves.
    Ready,
}

/// The slices of one Service by the name and protocol of their ports, each with the port's number.
pub struct SlicesByPort<'a> {
    by_port: BTreeMap<(&'a str, Protocol), Vec<(&'a Object, u16)>>,
    has_sleepers: bool,
}

impl<'a> SlicesByPort<'a> {
    /// Groups the slices of one Service.
    pub fn new(slices: &[&'a Object]) -> Self {
        let mut by_port: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for &slice in slices {
            for port in endpoint_slice::PORTS.get(slice) {
                let protocol = Protocol::from_name(endpoint_port::PROTOCOL.text(port));
                if let Some((protocol, number)) = protocol.zip(port_number(endpoint_port::PORT.get(port))) {
                    by_port
                        .entry((endpoint_port::NAME.get(port), protocol))
                        .or_default()
                        .push((slice, number));
                }
            }
        }
        Self { by_port, has_sleepers: slices.iter().any(|slice| slice.annotation(SLEEPERS).is_some()) }
    }

    /// Whether a workload behind the Service may sleep, and clients with this protocol wake it.
    #[must_use]
    pub fn wakes_on(&self, protocol: Protocol) -> bool {
        self.has_sleepers && protocol == Protocol::Tcp
    }

    /// Collects all endpoints that the slices contain for a port.
    pub fn collect_endpoints(
        &self,
        port_name: &str,
        protocol: Protocol,
        node: &str,
    ) -> BTreeMap<Endpoint, EndpointState> {
        let mut states = BTreeMap::new();
        for &(slice, port) in self.by_port.get(&(port_name, protocol)).into_iter().flatten() {
            for endpoint in endpoint_slice::ENDPOINTS.get(slice) {
                let address = endpoint::ADDRESSES.get(endpoint).next();
                let Some(address) = address.and_then(|text| text.parse().ok()) else { continue };
                let local = !node.is_empty() && endpoint::NODE_NAME.get(endpoint) == node;
                let entry = Endpoint { address: SocketAddr::new(address, port), local };
                // A pod may briefly be in two slices. The order of their updates is unknown, so the
                // better state counts.
                let best = states.entry(entry).or_insert(EndpointState::Retired);
                *best = (*best).max(endpoint_state(endpoint::CONDITIONS.get(endpoint)));
            }
        }
        states
    }
}

pub(crate) fn is_ready(conditions: &EndpointConditions) -> bool {
    READY.find(conditions).unwrap_or(true)
}

fn endpoint_state(conditions: &EndpointConditions) -> EndpointState {
    if is_ready(conditions) {
        EndpointState::Ready
    } else if TERMINATING.get(conditions) && SERVING.get(conditions) {
        EndpointState::Terminating
    } else {
        EndpointState::Retired
    }
}

/// Selects the endpoints for new connections, sorted.
pub fn select_endpoints(states: &BTreeMap<Endpoint, EndpointState>, local_only: bool) -> Vec<Endpoint> {
    let candidates = || states.iter().filter(|(endpoint, _)| endpoint.local || !local_only);
    let Some(best) = candidates().map(|(_, state)| *state).max() else { return Vec::new() };
    let best = candidates().filter(|(_, state)| **state == best && best != EndpointState::Retired);
    best.map(|(endpoint, _)| *endpoint).collect()
}
