//! Compiles Services and EndpointSlices into the ports that one node's proxy serves.
//!
//! - A table has the TCP and UDP ports of one IP family. The proxy refuses other protocols.
//! - A ClusterIP belongs to its Service alone. Any other address and port belongs to the oldest
//!   Service that names it, unless another host or a master uses it (see
//!   [`crate::address_claims`]).
//! - Clients outside the cluster get the endpoints that `externalTrafficPolicy` allows. Clients
//!   inside get all endpoints, also at node ports and external addresses.
//! - A Service beyond its namespace's budget gets no ports (see [`crate::route_budget`]).

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ipnet::IpNet;
use xebec_api::ip::IpFamily;
use xebec_api::object::Object;
use xebec_model::built_in_ingress::{is_disabled, is_ingress_service, needs_true_peers};
use xebec_model::field::Field;
use xebec_model::service::{spec, status};
use xebec_model::{ServiceType, SessionAffinity, TrafficPolicy, load_balancer_ingress, service_port};

use crate::address_claims::AddressClaims;
use crate::endpoints::{Endpoint, Protocol, SlicesByPort, SlicesByService, port_number, select_endpoints};
use crate::host_port_routes::HostPortRoute;
use crate::host_resolver;
use crate::load_balancer::{
    TransportPort, claim_order, declared_ports, granted_ports, has_foreign_addresses, health_check_port,
    pool_addresses,
};
use crate::proxy_node::ProxyNode;
use crate::route_budget::services_over_budget;
use crate::service_pods::ServicePods;
use crate::source_ranges::source_ranges;

/// The affinity timeout of a Service that sets none.
const DEFAULT_AFFINITY_SECONDS: u64 = 10_800;

/// One port of a Service, or a host port.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServicePort {
    /// `NAMESPACE/SERVICE:PORT`, where the port's name may be empty.
    pub name: String,
    /// The Service's namespace. Empty for a host port.
    pub namespace: String,
    /// The protocol.
    pub protocol: Protocol,
    /// The ClusterIPs with the Service's port.
    pub addresses: Vec<SocketAddr>,
    /// The `externalIPs` with the Service's port.
    pub external_addresses: Vec<SocketAddr>,
    /// Load balancer addresses that reach the node unchanged, with the Service's port.
    pub load_balancer_addresses: Vec<SocketAddr>,
    /// Those of them that the nodes announce.
    pub pool_addresses: Vec<SocketAddr>,
    /// Like `external_addresses`, but at [peers](ProxyNode::peers), and only for pods.
    pub peer_addresses: Vec<SocketAddr>,
    /// The same for `load_balancer_addresses`.
    pub peer_load_balancer_addresses: Vec<SocketAddr>,
    /// The load balancer's port at every peer that has no other use for it.
    pub peer_port: Option<u16>,
    /// The client networks that may use `load_balancer_addresses`. Empty allows all.
    pub source_ranges: Vec<IpNet>,
    /// The node port.
    pub node_port: Option<u16>,
    /// The timeout of client affinity (`sessionAffinity: ClientIP`).
    pub affinity: Option<Duration>,
    /// Whether to try the endpoints of this node first: the ingress sees every client's address there, and DNS
    /// needs no other node.
    pub prefers_local: bool,
    /// Endpoints for connections to `addresses`.
    pub endpoints: Vec<Endpoint>,
    /// Endpoints for clients outside the cluster that use `node_port` or an external address.
    pub outside_endpoints: Vec<Endpoint>,
    /// Endpoints for clients inside the cluster that use `node_port` or an external address.
    pub inside_endpoints: Vec<Endpoint>,
    /// Endpoints that get no new connections but still exist, so that open connections may
    /// continue.
    pub retired: Vec<Endpoint>,
    /// The pods among all endpoints that are deleted.
    pub terminating: Vec<IpAddr>,
    /// Set if `node_port` is the Service's `healthCheckNodePort`, which the proxy answers itself.
    pub health: Option<HealthReport>,
}

/// What a node tells a load balancer about a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HealthReport {
    /// The Service's namespace.
    pub namespace: String,
    /// Its name.
    pub service: String,
    /// The number of its ready pods on this node.
    pub local_endpoints: usize,
}

/// Compiles the host ports of `node`, then the ports of every Service with a ClusterIP, the oldest
/// Service first.
#[must_use]
pub fn build_route_table<O: Borrow<Object>>(
    services: &[O],
    slices: &[O],
    node: &ProxyNode,
) -> Vec<ServicePort> {
    let by_service = SlicesByService::new(slices, node.family);
    let over_budget = services_over_budget(services, slices);
    let mut services: Vec<&Object> = services.iter().map(Borrow::borrow).collect();
    services.sort_by_cached_key(|service| claim_order(service));
    let cluster_ips: BTreeSet<IpAddr> = services.iter().copied().flat_map(cluster_addresses).collect();
    let mut claims = AddressClaims::new(node, master_addresses(&by_service));
    let granted = services.iter().copied().flat_map(granted_ports).collect();
    let mut ports: Vec<_> =
        node.host_ports.iter().map(|route| compile_host_port(route, &mut claims)).collect();
    for (address, peer) in &node.peers {
        ports.extend(
            peer.host_ports.iter().filter_map(|it| compile_peer_host_port(it, *address, &mut claims)),
        );
    }
    for service in services {
        let addresses = ServiceAddresses::from_service(service, &cluster_ips, node.family);
        // The proxy ignores headless Services, whatever other addresses they name.
        if addresses.cluster.is_empty() || over_budget.contains(&(service.namespace(), service.name())) {
            continue;
        }
        let pods = ServicePods(by_service.for_service(service.namespace(), service.name()));
        let slices = SlicesByPort::new(pods.0);
        let preferred = pods.preferred_by(node);
        let terminating = pods.terminating();
        ports.extend(compile_health_check(service, &pods, &node.name));
        let is_of_pool = !pool_addresses(service).is_empty();
        let open_on_node = ports_on_node(service, &granted);
        for declared in spec::PORTS.get(service) {
            let on_node = TransportPort::declared(declared).filter(|port| open_on_node.contains(port));
            let Some(mut port) = compile_port(service, declared, &addresses, &slices, &preferred, &node.name)
            else {
                continue;
            };
            let all = [&port.endpoints, &port.outside_endpoints, &port.inside_endpoints, &port.retired]
                .into_iter()
                .flatten();
            port.terminating =
                all.map(|it| it.address.ip()).filter(|pod| terminating.contains(pod)).collect();
            claims.claim(&mut port);
            if is_of_pool {
                port.pool_addresses.clone_from(&port.load_balancer_addresses);
            }
            if let Some(TransportPort { number, protocol }) = on_node {
                let everywhere = SocketAddr::new(node.family.unspecified(), number);
                port.load_balancer_addresses.extend(claims.claim_on_node(protocol, everywhere));
                port.peer_port =
                    claims.claim_on_all_peers(TransportPort { number, protocol }).then_some(number);
            }
            ports.push(port);
        }
    }
    ports.extend(host_resolver::compile(node, &ports));
    ports
}

/// The ports of a Service that are open on the node's addresses. `granted` are those of all load
/// balancers.
fn ports_on_node(service: &Object, granted: &BTreeSet<TransportPort>) -> BTreeSet<TransportPort> {
    if !is_ingress_service(service) || is_disabled(service) {
        return granted_ports(service);
    }
    declared_ports(service).map(|(port, _)| port).filter(|port| !granted.contains(port)).collect()
}

fn compile_health_check(service: &Object, pods: &ServicePods<'_>, node: &str) -> Option<ServicePort> {
    let port = health_check_port(service)?;
    let namespace = service.namespace();
    let name = service.name();
    Some(ServicePort {
        name: format!("{namespace}/{name} health"),
        node_port: Some(port),
        health: Some(HealthReport {
            namespace: namespace.to_owned(),
            service: name.to_owned(),
            local_endpoints: pods.count_ready_on(node),
        }),
        ..ServicePort::default()
    })
}

fn compile_host_port(route: &HostPortRoute, claims: &mut AddressClaims<'_>) -> ServicePort {
    let endpoints = vec![Endpoint { address: route.pod, local: true }];
    ServicePort {
        name: format!("hostPort {}/{}", route.host, route.protocol.name()),
        protocol: route.protocol,
        external_addresses: claims.claim_on_node(route.protocol, route.host),
        outside_endpoints: endpoints.clone(),
        inside_endpoints: endpoints,
        ..ServicePort::default()
    }
}

fn compile_peer_host_port(
    route: &HostPortRoute,
    peer: IpAddr,
    claims: &mut AddressClaims<'_>,
) -> Option<ServicePort> {
    let address = SocketAddr::new(peer, route.host.port());
    claims.claim_on_peer(route.protocol, address).then(|| ServicePort {
        name: format!("hostPort {address}/{}", route.protocol.name()),
        protocol: route.protocol,
        peer_addresses: vec![address],
        inside_endpoints: vec![Endpoint { address: route.pod, local: false }],
        ..ServicePort::default()
    })
}

/// The addresses of the masters: the endpoints of the Service `default/kubernetes`.
fn master_addresses(slices: &SlicesByService<'_>) -> BTreeSet<SocketAddr> {
    let slices = SlicesByPort::new(slices.for_service("default", "kubernetes"));
    let endpoints = slices.collect_endpoints("https", Protocol::Tcp, "");
    endpoints.into_keys().map(|endpoint| endpoint.address).collect()
}

/// The ClusterIPs of a Service; none for a headless or `ExternalName` Service.
fn cluster_addresses(service: &Object) -> BTreeSet<IpAddr> {
    if spec::TYPE.is(service, ServiceType::ExternalName) {
        return BTreeSet::new();
    }
    let one = std::iter::once(spec::CLUSTER_IP.get(service));
    let all = one.chain(spec::CLUSTER_IPS.get(service));
    all.filter_map(|text| text.parse().ok()).collect()
}

/// All addresses of a Service, and who may use those of its load balancer.
struct ServiceAddresses {
    cluster: Vec<IpAddr>,
    external: Vec<IpAddr>,
    load_balancer: Vec<IpAddr>,
    source_ranges: Vec<IpNet>,
}

impl ServiceAddresses {
    /// `cluster_ips` are the ClusterIPs of all Services, which no other Service may use.
    fn from_service(service: &Object, cluster_ips: &BTreeSet<IpAddr>, family: IpFamily) -> Self {
        let external = spec::EXTERNAL_IPS.get(service);
        // The addresses of the nodes count only with the granted ports.
        let is_foreign = has_foreign_addresses(service);
        // A load balancer in `Proxy` mode connects to another address of the node.
        let load_balancer = status::load_balancer::INGRESS
            .get(service)
            .filter(|ingress| is_foreign && load_balancer_ingress::IP_MODE.get(ingress) != "Proxy");
        Self {
            cluster: cluster_addresses(service).into_iter().filter(|address| family.has(*address)).collect(),
            external: parse_other_addresses(external, cluster_ips, family),
            load_balancer: parse_other_addresses(
                load_balancer.map(|ingress| load_balancer_ingress::IP.get(ingress)),
                cluster_ips,
                family,
            ),
            source_ranges: source_ranges(service, family),
        }
    }

    fn has_external_addresses(&self) -> bool {
        !self.external.is_empty() || !self.load_balancer.is_empty()
    }
}

fn parse_other_addresses<'a>(
    texts: impl Iterator<Item = &'a str>,
    cluster_ips: &BTreeSet<IpAddr>,
    family: IpFamily,
) -> Vec<IpAddr> {
    let all: BTreeSet<IpAddr> = texts.filter_map(|text| family.parse_address(text)).collect();
    all.difference(cluster_ips).copied().collect()
}

fn compile_port(
    service: &Object,
    port: &xebec_model::ServicePort,
    addresses: &ServiceAddresses,
    slices: &SlicesByPort<'_>,
    preferred: &BTreeSet<IpAddr>,
    node: &str,
) -> Option<ServicePort> {
    let TransportPort { number, protocol } = TransportPort::declared(port)?;
    let endpoints = slices.collect_endpoints(service_port::NAME.get(port), protocol, node);
    let is_local_policy = |field: Field<Object, TrafficPolicy>| field.is(service, TrafficPolicy::Local);
    let has_node_port =
        matches!(spec::TYPE.find(service), Some(ServiceType::NodePort | ServiceType::LoadBalancer));
    let node_port = if has_node_port { port_number(service_port::NODE_PORT.get(port)) } else { None };
    let has_outside_clients = has_node_port || addresses.has_external_addresses();
    let select = |needed: bool, local_only: bool| {
        let mut selected = if needed { select_endpoints(&endpoints, local_only) } else { Vec::new() };
        let is_preferred = |endpoint: &Endpoint| preferred.contains(&endpoint.address.ip());
        if !local_only && selected.iter().any(is_preferred) {
            selected.retain(is_preferred);
        }
        selected
    };
    let internal = select(true, is_local_policy(spec::INTERNAL_TRAFFIC_POLICY));
    let outside = select(
        has_outside_clients,
        is_local_policy(spec::EXTERNAL_TRAFFIC_POLICY) || needs_true_peers(service),
    );
    let inside = select(has_outside_clients, false);
    debug_assert!([&internal, &outside, &inside].iter().all(|all| all.is_sorted()), "endpoints are sorted");
    let used = |endpoint: &Endpoint| {
        [&internal, &outside, &inside].iter().any(|all| all.binary_search(endpoint).is_ok())
    };
    let retired = endpoints.keys().copied().filter(|endpoint| !used(endpoint)).collect();
    let with_port = |addresses: &[IpAddr]| {
        addresses.iter().map(|address| SocketAddr::new(*address, number)).collect::<Vec<_>>()
    };
    Some(ServicePort {
        name: format!("{}/{}:{}", service.namespace(), service.name(), service_port::NAME.get(port)),
        namespace: service.namespace().to_owned(),
        protocol,
        addresses: with_port(&addresses.cluster),
        external_addresses: with_port(&addresses.external),
        load_balancer_addresses: with_port(&addresses.load_balancer),
        source_ranges: addresses.source_ranges.clone(),
        node_port,
        affinity: affinity(service),
        prefers_local: is_ingress_service(service)
            || (service.namespace(), service.name()) == ("kube-system", "kube-dns"),
        retired,
        endpoints: internal,
        outside_endpoints: outside,
        inside_endpoints: inside,
        ..ServicePort::default()
    })
}

fn affinity(service: &Object) -> Option<Duration> {
    let timeout = spec::session_affinity_config::client_ip::TIMEOUT_SECONDS.find(service);
    let seconds = timeout.and_then(|seconds| u64::try_from(seconds).ok()).unwrap_or(DEFAULT_AFFINITY_SECONDS);
    (spec::SESSION_AFFINITY.is(service, SessionAffinity::ClientIp)).then(|| Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests;
