//! Compiles Services and EndpointSlices into the ports that one node's proxy serves.
//!
//! - Only TCP, UDP and IPv4 are supported. The proxy refuses everything else.
//! - A ClusterIP belongs to its Service alone. Any other address and port belongs to the oldest
//!   Service that names it, unless another host or a master uses it (see
//!   [`crate::address_claims`]).
//! - Clients outside the cluster get the endpoints that `externalTrafficPolicy` allows. Clients
//!   inside get all endpoints, also at node ports and external addresses.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use ipnet::Ipv4Net;
use serde_json::Value;
use xebec_api::object::Object;

use crate::address_claims::AddressClaims;
use crate::endpoints::{
    Endpoint, Protocol, SlicesByService, collect_endpoints, parse_protocol, select_endpoints,
};
use crate::json_fields::{list, number, text};
use crate::proxy_node::ProxyNode;

/// The affinity timeout of a Service that sets none.
const DEFAULT_AFFINITY_SECONDS: u64 = 10_800;

/// One port of a Service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServicePort {
    /// `NAMESPACE/SERVICE:PORT`, where the port's name may be empty.
    pub name: String,
    /// The protocol.
    pub protocol: Protocol,
    /// The ClusterIPs with the Service's port.
    pub addresses: Vec<SocketAddrV4>,
    /// The `externalIPs` with the Service's port.
    pub external_addresses: Vec<SocketAddrV4>,
    /// Load balancer addresses that reach the node unchanged, with the Service's port.
    pub load_balancer_addresses: Vec<SocketAddrV4>,
    /// The client networks that may use `load_balancer_addresses`. Empty allows all.
    pub source_ranges: Vec<Ipv4Net>,
    /// The node port.
    pub node_port: Option<u16>,
    /// The timeout of client affinity (`sessionAffinity: ClientIP`).
    pub affinity: Option<Duration>,
    /// Endpoints for connections to `addresses`.
    pub endpoints: Vec<Endpoint>,
    /// Endpoints for clients outside the cluster that use `node_port` or an external address.
    pub outside_endpoints: Vec<Endpoint>,
    /// Endpoints for clients inside the cluster that use `node_port` or an external address.
    pub inside_endpoints: Vec<Endpoint>,
    /// Endpoints that get no new connections but still exist, so that open connections may
    /// continue.
    pub retired: Vec<Endpoint>,
}

/// Compiles the ports of every Service with a ClusterIP for the proxy of `node`, the oldest Service
/// first.
#[must_use]
pub fn build_route_table<O: Borrow<Object>>(
    services: &[O],
    slices: &[O],
    node: &ProxyNode,
) -> Vec<ServicePort> {
    let by_service = SlicesByService::new(slices);
    let mut services: Vec<&Object> = services.iter().map(Borrow::borrow).collect();
    services.sort_by(|one, other| creation_order(one).cmp(&creation_order(other)));
    let cluster_ips: BTreeSet<Ipv4Addr> = services.iter().copied().flat_map(cluster_addresses).collect();
    let mut claims = AddressClaims::new(node, master_addresses(&by_service));
    let mut ports = Vec::new();
    for service in services {
        let slices = by_service.for_service(service.namespace(), service.name());
        let addresses = ServiceAddresses::from_service(service, &cluster_ips);
        // The proxy ignores headless Services, whatever other addresses they name.
        if addresses.cluster.is_empty() {
            continue;
        }
        let all = list(service, &["spec", "ports"]);
        for mut port in all.filter_map(|port| compile_port(service, port, &addresses, slices, &node.name)) {
            claims.claim(&mut port);
            ports.push(port);
        }
    }
    ports
}

/// Orders Services by age, and those of the same second by name, so that all nodes agree.
fn creation_order(service: &Object) -> (&str, &str, &str) {
    (service.text(&["metadata", "creationTimestamp"]), service.namespace(), service.name())
}

/// The addresses of the masters: the endpoints of the Service `default/kubernetes`.
fn master_addresses(slices: &SlicesByService<'_>) -> BTreeSet<SocketAddrV4> {
    let endpoints =
        collect_endpoints(slices.for_service("default", "kubernetes"), "https", Protocol::Tcp, "");
    endpoints.into_keys().map(|endpoint| endpoint.address).collect()
}

/// The ClusterIPs of a Service; none for a headless or `ExternalName` Service.
fn cluster_addresses(service: &Object) -> BTreeSet<Ipv4Addr> {
    if service.text(&["spec", "type"]) == "ExternalName" {
        return BTreeSet::new();
    }
    let one = std::iter::once(service.text(&["spec", "clusterIP"]));
    let all = one.chain(list(service, &["spec", "clusterIPs"]).filter_map(Value::as_str));
    all.filter_map(|text| text.parse().ok()).collect()
}

/// All addresses of a Service.
struct ServiceAddresses {
    cluster: Vec<Ipv4Addr>,
    external: Vec<Ipv4Addr>,
    load_balancer: Vec<Ipv4Addr>,
}

impl ServiceAddresses {
    /// `cluster_ips` are the ClusterIPs of all Services, which no other Service may use.
    fn from_service(service: &Object, cluster_ips: &BTreeSet<Ipv4Addr>) -> Self {
        let external = list(service, &["spec", "externalIPs"]).filter_map(Value::as_str);
        let load_balancer = list(service, &["status", "loadBalancer", "ingress"]);
        // A load balancer in `Proxy` mode connects to another address of the node.
        let load_balancer = load_balancer.filter(|ingress| text(ingress, "ipMode") != "Proxy");
        Self {
            cluster: cluster_addresses(service).into_iter().collect(),
            external: parse_other_addresses(external, cluster_ips),
            load_balancer: parse_other_addresses(
                load_balancer.map(|ingress| text(ingress, "ip")),
                cluster_ips,
            ),
        }
    }

    fn has_external_addresses(&self) -> bool {
        !self.external.is_empty() || !self.load_balancer.is_empty()
    }
}

fn parse_other_addresses<'a>(
    texts: impl Iterator<Item = &'a str>,
    cluster_ips: &BTreeSet<Ipv4Addr>,
) -> Vec<Ipv4Addr> {
    let all: BTreeSet<Ipv4Addr> = texts.filter_map(|text| text.parse().ok()).collect();
    all.difference(cluster_ips).copied().collect()
}

fn compile_port(
    service: &Object,
    port: &Value,
    addresses: &ServiceAddresses,
    slices: &[&Object],
    node: &str,
) -> Option<ServicePort> {
    let (port_number, protocol) = (number(port, "port")?, parse_protocol(port)?);
    let endpoints = collect_endpoints(slices, text(port, "name"), protocol, node);
    let is_local_policy = |field: &str| service.text(&["spec", field]) == "Local";
    let has_node_port = matches!(service.text(&["spec", "type"]), "NodePort" | "LoadBalancer");
    let node_port = number(port, "nodePort").filter(|_| has_node_port);
    let has_outside_clients = node_port.is_some() || addresses.has_external_addresses();
    let select = |needed: bool, local_only| match needed {
        true => select_endpoints(&endpoints, local_only),
        false => Vec::new(),
    };
    let internal = select(true, is_local_policy("internalTrafficPolicy"));
    let outside = select(has_outside_clients, is_local_policy("externalTrafficPolicy"));
    let inside = select(has_outside_clients, false);
    let used = |endpoint: &Endpoint| [&internal, &outside, &inside].iter().any(|all| all.contains(endpoint));
    let retired = endpoints.keys().copied().filter(|endpoint| !used(endpoint)).collect();
    let with_port = |addresses: &[Ipv4Addr]| {
        addresses.iter().map(|address| SocketAddrV4::new(*address, port_number)).collect::<Vec<_>>()
    };
    Some(ServicePort {
        name: format!("{}/{}:{}", service.namespace(), service.name(), text(port, "name")),
        protocol,
        addresses: with_port(&addresses.cluster),
        external_addresses: with_port(&addresses.external),
        load_balancer_addresses: with_port(&addresses.load_balancer),
        source_ranges: source_ranges(service),
        node_port,
        affinity: affinity(service),
        retired,
        endpoints: internal,
        outside_endpoints: outside,
        inside_endpoints: inside,
    })
}

/// Only IPv4 ranges count. As in Kubernetes, a Service with IPv6 ranges only allows every IPv4
/// client.
fn source_ranges(service: &Object) -> Vec<Ipv4Net> {
    let ranges = list(service, &["spec", "loadBalancerSourceRanges"]).filter_map(Value::as_str);
    ranges.filter_map(|range| range.trim().parse().ok()).collect()
}

fn affinity(service: &Object) -> Option<Duration> {
    let path = ["spec", "sessionAffinityConfig", "clientIP", "timeoutSeconds"];
    let seconds = service.get(&path).and_then(Value::as_u64).unwrap_or(DEFAULT_AFFINITY_SECONDS);
    (service.text(&["spec", "sessionAffinity"]) == "ClientIP").then(|| Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests;
