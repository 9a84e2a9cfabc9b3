//! Compiles Services and EndpointSlices into the ports that one node's proxy serves.
//!
//! - A table has the TCP and UDP ports of one IP family. The proxy refuses other protocols.
//! - A ClusterIP belongs to its Service alone. Any other address and port belongs to the oldest
//!   Service that names it, unless another host or a master uses it (see
//!   [`crate::address_claims`]).
//! - Clients outside the cluster get the endpoints that `externalTrafficPolicy` allows. Clients
//!   inside get all endpoints, also at node ports and external addresses.
//! - A Service beyond its namespace's budget gets no ports (see [`crate::route_budget`]).
//!
//! Only a Service that has changed is compiled again. The addresses are then given out to all Services anew, which reads
//! no endpoint.

mod compiled_service;

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ipnet::IpNet;
use xebec_apimachinery::object::{NamespacedName, Object};

use self::compiled_service::{CompiledService, RequestedPort};
use crate::address_claims::AddressClaims;
use crate::endpoints::{Endpoint, Protocol, SlicesByPort};
use crate::host_port_routes::HostPortRoute;
use crate::host_resolver;
use crate::load_balancer::{TransportPort, claim_order};
use crate::proxy_node::ProxyNode;
use crate::service_catalog::ServiceCatalog;

/// One port of a Service, or a host port.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServicePort {
    /// For a Service's port, a [`ServicePortName`](crate::ServicePortName).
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
    /// Whether `source_ranges` hold at the node port too. Another controller's load balancer may call that from
    /// addresses of its own.
    pub restricts_node_port: bool,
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
    /// Whether a workload behind it may sleep. Its use is then reported, and its clients wait for a pod that accepts them.
    pub may_sleep: bool,
    /// Whether it may sleep, and has no endpoint on any node. It takes clients all the same.
    pub is_dormant: bool,
    /// Set if `node_port` is the Service's `healthCheckNodePort`, which the proxy answers itself.
    pub health: Option<HealthReport>,
}

impl ServicePort {
    /// The endpoints of all its lists. One may come several times.
    pub fn all_endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        [&self.endpoints, &self.outside_endpoints, &self.inside_endpoints, &self.retired]
            .into_iter()
            .flatten()
    }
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

/// Compiles the tables of one node and family, one after the other.
#[derive(Default)]
pub struct RouteCompiler {
    catalog: ServiceCatalog,
    services: BTreeMap<NamespacedName, CompiledService>,
    /// What they were compiled for.
    node: ProxyNode,
}

impl RouteCompiler {
    /// Returns the host ports of `node`, then the ports of every Service with a ClusterIP, the oldest Service first.
    /// `services` and `slices` are the current lists of the caches.
    pub fn compile(
        &mut self,
        services: Vec<Arc<Object>>,
        slices: Vec<Arc<Object>>,
        node: &ProxyNode,
    ) -> Vec<Arc<ServicePort>> {
        let place = ProxyNode {
            name: node.name.clone(),
            zone: node.zone.clone(),
            family: node.family,
            ..ProxyNode::default()
        };
        if self.node != place {
            *self = Self { node: place, ..Self::default() };
        }
        for key in self.catalog.update(services, slices).touched {
            let (namespace, name) = &key;
            match self.catalog.get(namespace, name).and_then(|entry| CompiledService::new(entry, &self.node))
            {
                Some(compiled) => self.services.insert(key, compiled),
                None => self.services.remove(&key),
            };
        }
        self.assign_addresses(node)
    }

    fn assign_addresses(&self, node: &ProxyNode) -> Vec<Arc<ServicePort>> {
        let mut services = Vec::from_iter(self.services.values());
        services.sort_by_cached_key(|compiled| claim_order(&compiled.service));
        let cluster_ips: HashSet<IpAddr> = services.iter().flat_map(|it| &it.cluster_ips).copied().collect();
        let granted = services.iter().flat_map(|it| &it.granted).copied().collect();
        let mut claims = AddressClaims::new(node, self.master_addresses(), cluster_ips);
        let mut ports = Vec::from_iter(
            node.host_ports.iter().map(|route| Arc::new(compile_host_port(route, &mut claims))),
        );
        for (address, peer) in &node.peers {
            let free =
                peer.host_ports.iter().filter_map(|it| compile_peer_host_port(it, *address, &mut claims));
            ports.extend(free.map(Arc::new));
        }
        for service in services {
            ports.extend(service.health_check.clone());
            let open_on_node = service.ports_on_node(&granted);
            for RequestedPort { declared, port } in &service.ports {
                let mut port = Arc::clone(port);
                claims.claim(&mut port);
                if service.is_of_pool {
                    let port = Arc::make_mut(&mut port);
                    port.pool_addresses.clone_from(&port.load_balancer_addresses);
                }
                if open_on_node.contains(declared) {
                    open_on_all_nodes(Arc::make_mut(&mut port), *declared, node, &mut claims);
                }
                ports.push(port);
            }
        }
        let of_resolver = host_resolver::compile(node, &ports);
        ports.extend(of_resolver.into_iter().map(Arc::new));
        ports
    }

    /// The addresses of the masters: the endpoints of the Service `default/kubernetes`.
    fn master_addresses(&self) -> BTreeSet<SocketAddr> {
        let Some(entry) = self.catalog.get("default", "kubernetes") else { return BTreeSet::new() };
        let slices = SlicesByPort::new(&entry.slices_of(self.node.family));
        let endpoints = slices.collect_endpoints("https", Protocol::Tcp, "");
        endpoints.into_keys().map(|endpoint| endpoint.address).collect()
    }
}

/// The first table of a [`RouteCompiler`].
#[must_use]
pub fn build_route_table<O: Borrow<Object>>(
    services: &[O],
    slices: &[O],
    node: &ProxyNode,
) -> Vec<ServicePort> {
    let share = |objects: &[O]| objects.iter().map(|object| Arc::new(object.borrow().clone())).collect();
    let ports = RouteCompiler::default().compile(share(services), share(slices), node);
    ports.into_iter().map(Arc::unwrap_or_clone).collect()
}

fn open_on_all_nodes(
    port: &mut ServicePort,
    declared: TransportPort,
    node: &ProxyNode,
    claims: &mut AddressClaims<'_>,
) {
    let everywhere = SocketAddr::new(node.family.unspecified(), declared.number);
    port.load_balancer_addresses.extend(claims.claim_on_node(declared.protocol, everywhere));
    port.peer_port = claims.claim_on_all_peers(declared).then_some(declared.number);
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

#[cfg(test)]
mod tests;
