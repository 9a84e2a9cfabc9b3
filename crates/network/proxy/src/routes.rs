//! The routing table: which endpoints serve an address and port.
//!
//! A new table keeps the state of endpoints that remain (their connection counts and failures) and
//! tells the connections to the others. It shares the routes of all ports that have not changed.

mod backend;
mod backend_list;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ipnet::IpNet;
use xebec_service_routes::{Endpoint, HealthReport, PeerPorts, Protocol, ProxyNode, ServicePort};
use xebec_traffic::ClientAddress;

pub(crate) use backend::{Backend, BackendConnection, BackendState};

use self::backend_list::BackendList;
use crate::nft::SetElements;

/// The endpoints of one Service port.
#[derive(Debug)]
pub(crate) struct Route {
    /// The name of the port, which is part of the key of client affinity.
    pub(crate) name: Arc<str>,
    /// The Service's namespace. Empty for a host port.
    pub(crate) namespace: Arc<str>,
    /// The timeout of client affinity, if the Service has it.
    pub(crate) affinity: Option<Duration>,
    /// Empty only while its workload sleeps or starts.
    pub(crate) backends: Vec<Arc<Backend>>,
    pub(crate) may_sleep: bool,
    /// The endpoints to try first, if the Service prefers those of this node to others.
    nearby: Vec<SocketAddr>,
}

/// Where a client comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ClientOrigin {
    pub(crate) address: IpAddr,
    /// Whether it is a pod or this node itself. Other nodes, and pods that use their addresses, are
    /// known to [`Routes`].
    pub(crate) inside: bool,
}

/// The route of one address.
#[derive(Debug)]
enum AddressRoute {
    /// A ClusterIP: the same route for all clients.
    Cluster(Arc<Route>),
    /// An address that is reachable from outside the cluster.
    External(Arc<ExternalRoute>),
}

/// The routes of an address that is reachable from outside the cluster, by the origin of a client.
#[derive(Debug)]
struct ExternalRoute {
    inside: Option<Arc<Route>>,
    outside: Option<Arc<Route>>,
    /// The networks of allowed clients. Empty allows all.
    sources: Vec<IpNet>,
}

impl ExternalRoute {
    /// Whether it serves only clients inside the cluster.
    fn is_inside_only(&self) -> bool {
        self.outside.is_none()
    }

    fn find(&self, origin: ClientOrigin, nodes: &BTreeSet<IpAddr>) -> Option<&Arc<Route>> {
        let is_allowed =
            self.sources.is_empty() || self.sources.iter().any(|network| network.contains(&origin.address));
        let inside = origin.inside || nodes.contains(&origin.address);
        let route = if inside { &self.inside } else { &self.outside };
        if is_allowed { route.as_ref() } else { None }
    }
}

/// The routes of one port. Each is `None` if it has no endpoints, unless the port is dormant.
#[derive(Clone, Debug)]
struct PortRoutes {
    port: Arc<ServicePort>,
    cluster: Option<Arc<Route>>,
    inside: Option<Arc<Route>>,
    outside: Option<Arc<Route>>,
}

impl PortRoutes {
    fn new(port: &Arc<ServicePort>, backends: &BackendList) -> Self {
        let name: Arc<str> = port.name.as_str().into();
        let namespace: Arc<str> = port.namespace.as_str().into();
        let route = |endpoints: &[Endpoint]| {
            let has_preference = port.prefers_local && endpoints.iter().any(|endpoint| !endpoint.local);
            let nearby = endpoints.iter().filter(|endpoint| has_preference && endpoint.local);
            let route = Route {
                name: Arc::clone(&name),
                namespace: Arc::clone(&namespace),
                affinity: port.affinity,
                may_sleep: port.may_sleep,
                backends: endpoints.iter().map(|endpoint| backends.get(*endpoint)).collect(),
                nearby: nearby.map(|endpoint| endpoint.address).collect(),
            };
            (!endpoints.is_empty() || port.is_dormant).then(|| Arc::new(route))
        };
        Self {
            port: Arc::clone(port),
            cluster: route(&port.endpoints),
            inside: route(&port.inside_endpoints),
            outside: route(&port.outside_endpoints),
        }
    }
}

/// All routes of the node.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    addresses: HashMap<(Protocol, SocketAddr), AddressRoute>,
    node_ports: HashMap<(Protocol, u16), Arc<ExternalRoute>>,
    /// The other nodes whose addresses this proxy serves to its pods.
    peers: BTreeMap<IpAddr, PeerPorts>,
    peer_addresses: HashMap<(Protocol, SocketAddr), Arc<ExternalRoute>>,
    peer_ports: HashMap<(Protocol, u16), Arc<ExternalRoute>>,
    health_checks: HashMap<u16, HealthReport>,
    ports: Vec<PortRoutes>,
    backends: BackendList,
    /// The addresses of the cluster's nodes. Clients from there count as inside.
    nodes: BTreeSet<IpAddr>,
    /// The network of this node's pods.
    pod_range: Option<IpNet>,
}

impl Routes {
    /// Builds a table from these ports. A port without endpoints has no route, so that the kernel
    /// refuses its clients.
    pub(crate) fn build(previous: &Self, ports: &[Arc<ServicePort>]) -> Self {
        let mut routes = Self { backends: previous.backends.successor(), ..Self::default() };
        let mut earlier = HashMap::with_capacity(previous.ports.len());
        for compiled in &previous.ports {
            // Only overlapping host ports have the same name.
            if let Some(namesake) = earlier.insert(compiled.port.name.as_str(), compiled) {
                routes.backends.remove(&namesake.port);
            }
        }
        for port in ports {
            let compiled = match earlier.remove(port.name.as_str()) {
                Some(unchanged) if unchanged.port == *port => unchanged.clone(),
                outdated => {
                    routes.backends.add(port);
                    if let Some(outdated) = outdated {
                        routes.backends.remove(&outdated.port);
                    }
                    PortRoutes::new(port, &routes.backends)
                }
            };
            routes.add(compiled);
        }
        earlier.into_values().for_each(|gone| routes.backends.remove(&gone.port));
        routes
    }

    /// Sets the addresses of the cluster's nodes.
    pub(crate) fn with_nodes(self, nodes: &BTreeSet<IpAddr>) -> Self {
        Self { nodes: nodes.clone(), ..self }
    }

    /// Sets the addresses of all hosts, and the network of this node's pods.
    pub(crate) fn on_node(self, node: &ProxyNode) -> Self {
        Self {
            pod_range: node.pod_range,
            peers: node.peers.clone(),
            ..self.with_nodes(&node.host_addresses())
        }
    }

    /// Whether an address belongs to a pod of this node.
    pub(crate) fn is_local_pod(&self, address: IpAddr) -> bool {
        self.pod_range.is_some_and(|range| range.contains(&address))
    }

    /// Under which client a connection is counted. The addresses of outside clients are not kept.
    pub(crate) fn classify(&self, origin: ClientOrigin) -> ClientAddress {
        // The first address of the range is the node's own in the tunnel.
        if self
            .pod_range
            .is_some_and(|range| range.contains(&origin.address) && range.network() != origin.address)
        {
            ClientAddress::Pod(origin.address)
        } else if origin.inside || self.nodes.contains(&origin.address) {
            ClientAddress::Node
        } else {
            ClientAddress::Outside
        }
    }

    /// The existing state of an endpoint, such as its connection count, or a new one.
    pub(crate) fn backend(&self, endpoint: Endpoint) -> Arc<Backend> {
        self.backends.get(endpoint)
    }

    fn add(&mut self, compiled: PortRoutes) {
        let PortRoutes { port, cluster, inside, outside } = &compiled;
        self.health_checks.extend(port.node_port.zip(port.health.clone()));
        if let Some(route) = cluster {
            let addresses = port.addresses.iter().map(|address| (port.protocol, *address));
            self.addresses
                .extend(addresses.map(|address| (address, AddressRoute::Cluster(Arc::clone(route)))));
        }
        if inside.is_some() || outside.is_some() {
            let external = |sources: &[IpNet]| {
                let inside = inside.clone();
                let outside = outside.clone();
                Arc::new(ExternalRoute { inside, outside, sources: sources.to_vec() })
            };
            let unrestricted = external(&[]);
            let restricted = external(&port.source_ranges);
            let node_port = port.node_port.map(|number| (port.protocol, number));
            let of_node_port = if port.restricts_node_port { &restricted } else { &unrestricted };
            self.node_ports.extend(node_port.map(|number| (number, Arc::clone(of_node_port))));
            self.peer_ports.extend(port.peer_port.map(|it| ((port.protocol, it), Arc::clone(&restricted))));
            for (addresses, route) in
                [(&port.peer_addresses, &unrestricted), (&port.peer_load_balancer_addresses, &restricted)]
            {
                self.peer_addresses
                    .extend(addresses.iter().map(|it| ((port.protocol, *it), Arc::clone(route))));
            }
            for (addresses, route) in
                [(&port.external_addresses, unrestricted), (&port.load_balancer_addresses, restricted)]
            {
                let addresses = addresses.iter().map(|address| (port.protocol, *address));
                self.addresses
                    .extend(addresses.map(|address| (address, AddressRoute::External(Arc::clone(&route)))));
            }
        }
        self.ports.push(compiled);
    }

    /// Adds the ports that may sleep, and that have had a connection since the last call. Returns whether any port that
    /// may sleep has a pod.
    pub(crate) fn take_uses(&self, used_ports: &mut BTreeSet<Arc<str>>) -> bool {
        let mut has_pods = false;
        for PortRoutes { port, .. } in self.ports.iter().filter(|compiled| compiled.port.may_sleep) {
            for endpoint in port.all_endpoints() {
                has_pods = true;
                if self.backend(*endpoint).take_use() {
                    used_ports.insert(port.name.as_str().into());
                }
            }
        }
        has_pods
    }

    /// Tells the endpoints what has changed since the previous table. Call it once this table is in use.
    pub(crate) fn update_backends(&self) {
        self.backends.update_states();
    }

    pub(crate) fn interrupt_relays(&self) {
        self.backends.interrupt_relays();
    }

    /// The answer of a `healthCheckNodePort`.
    pub(crate) fn health_report(&self, destination: SocketAddr) -> Option<HealthReport> {
        if self.serves(Protocol::Tcp, destination) {
            return None;
        }
        self.health_checks.get(&destination.port()).cloned()
    }

    /// Finds the route of a client by its original destination.
    pub(crate) fn find(
        &self,
        protocol: Protocol,
        destination: SocketAddr,
        origin: ClientOrigin,
    ) -> Option<&Arc<Route>> {
        match self.addresses.get(&(protocol, destination)) {
            Some(AddressRoute::Cluster(route)) => Some(route),
            Some(AddressRoute::External(external)) => external.find(origin, &self.nodes),
            None => {
                let node_port = || self.node_ports.get(&(protocol, destination.port()));
                self.find_on_peer(protocol, destination).or_else(node_port)?.find(origin, &self.nodes)
            }
        }
    }

    fn find_on_peer(&self, protocol: Protocol, destination: SocketAddr) -> Option<&Arc<ExternalRoute>> {
        if !self.peers.contains_key(&destination.ip()) {
            return None;
        }
        let on_all = || self.peer_ports.get(&(protocol, destination.port()));
        self.peer_addresses.get(&(protocol, destination)).or_else(on_all)
    }

    /// Whether any client has a route for this address.
    pub(crate) fn serves(&self, protocol: Protocol, destination: SocketAddr) -> bool {
        self.addresses.contains_key(&(protocol, destination))
            || self.node_ports.contains_key(&(protocol, destination.port()))
    }

    /// The elements of the kernel's sets for this table.
    pub(crate) fn elements(&self) -> SetElements {
        let addresses = |is_wanted: fn(&AddressRoute) -> bool| {
            let found = self.addresses.iter().filter(|(_, route)| is_wanted(route));
            found.map(|(address, _)| *address).collect()
        };
        let inside_only_node_ports = self.node_ports.iter().filter(|(_, external)| external.is_inside_only());
        let health_ports = || self.health_checks.keys().map(|port| (Protocol::Tcp, *port));
        let peer_sockets = self.peers.iter().flat_map(|(address, peer)| {
            let contested =
                peer.host_sockets.iter().filter(|it| self.peer_ports.contains_key(&(it.protocol, it.number)));
            contested.map(|port| (port.protocol, SocketAddr::new(*address, port.number)))
        });
        SetElements {
            health_ports: health_ports().collect(),
            services: addresses(|route| matches!(route, AddressRoute::Cluster(_))),
            external: addresses(|route| matches!(route, AddressRoute::External(_))),
            inside_only_external: addresses(
                |route| matches!(route, AddressRoute::External(external) if external.is_inside_only()),
            ),
            node_ports: self.node_ports.keys().copied().chain(health_ports()).collect(),
            inside_only_node_ports: inside_only_node_ports.map(|(port, _)| *port).collect(),
            nodes: self.nodes.clone(),
            peers: self.peers.keys().copied().collect(),
            peer_addresses: self.peer_addresses.keys().copied().collect(),
            peer_ports: self.peer_ports.keys().copied().collect(),
            peer_sockets: peer_sockets.collect(),
            ..SetElements::default()
        }
    }
}

impl Route {
    /// Picks an endpoint: the `preferred` one or a nearby one, else the less busy of two drawn at
    /// random. Never picks one of `tried`. Picks one that failed recently only if there is no other.
    pub(crate) fn pick(
        &self,
        preferred: Option<SocketAddr>,
        tried: &[SocketAddr],
        now_ms: u64,
        draw: &mut impl FnMut(usize) -> usize,
    ) -> Option<&Arc<Backend>> {
        let nearby = || (!self.nearby.is_empty()).then(|| self.nearby[draw(self.nearby.len())]);
        let preferred = preferred.or_else(nearby);
        let is_untried = |backend: &&Arc<Backend>| !tried.contains(&backend.endpoint.address);
        let is_eligible = |backend: &&Arc<Backend>| is_untried(backend) && !backend.is_suspect(now_ms);
        let is_preferred = |backend: &&Arc<Backend>| Some(backend.endpoint.address) == preferred;
        if preferred.is_some()
            && let Some(backend) = self.backends.iter().filter(is_eligible).find(is_preferred)
        {
            return Some(backend);
        }
        let count = self.backends.len();
        if count == 0 {
            return None;
        }
        let [first, second] = [draw(count), draw(count)].map(|index| &self.backends[index]);
        match (is_eligible(&first), is_eligible(&second)) {
            (true, true) if second.connections() < first.connections() => Some(second),
            (true, _) => Some(first),
            (false, true) => Some(second),
            (false, false) => {
                let (before, after) = self.backends.split_at(draw(count));
                let rotated = || after.iter().chain(before);
                rotated().find(is_eligible).or_else(|| rotated().find(is_untried))
            }
        }
    }

    /// Whether new clients may get this endpoint.
    pub(crate) fn has_endpoint(&self, endpoint: Endpoint) -> bool {
        self.backends.iter().any(|backend| backend.endpoint == endpoint)
    }
}

#[cfg(test)]
mod tests;
