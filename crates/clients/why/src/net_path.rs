//! Follows a connection from a pod through Service, endpoints, policies and tunnel, by the same functions that the nodes use.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::well_known::SERVICE_PROXY_NAME;
use xebec_model::{condition, container, container_port, pod, service, service_port};
pub use xebec_network_policy::{CLUSTER_POLICIES, NetworkPolicy};
use xebec_network_policy::{
    Connection, ConnectionEnd, NamespaceIdentity, NodeIdentity, PodIdentity, PolicyDirection, PolicyVerdict,
};
pub use xebec_service_routes::Protocol;
use xebec_service_routes::load_balancer::TransportPort;
use xebec_service_routes::{NodeNetwork, ProxyNode, ServicePort, build_route_table};

use crate::policy_rules::NAMESPACE_NAME;

/// The objects that the user may list.
#[allow(missing_docs, reason = "each field is named after its kind")]
pub struct NetworkFacts {
    pub services: Vec<Object>,
    pub slices: Vec<Object>,
    pub pods: Vec<Object>,
    pub namespaces: Vec<Object>,
    pub nodes: Vec<Object>,
    pub policies: Vec<NetworkPolicy>,
}

/// One line of a trace.
pub struct TraceStep {
    /// What the connection meets, such as `egress`.
    pub stage: &'static str,
    /// What happens there, or why it ends there and what to do.
    pub outcome: Result<String, String>,
}

impl fmt::Display for TraceStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.outcome {
            Ok(text) => write!(f, "ok    {:<10}{text}", self.stage),
            Err(text) => write!(f, "STOP  {:<10}{text}", self.stage),
        }
    }
}

/// The way of a connection, up to the first thing that stops it.
#[derive(Default)]
pub struct NetworkPath {
    /// The steps.
    pub steps: Vec<TraceStep>,
    /// Where it arrives, if nothing stops it.
    pub endpoint: Option<SocketAddr>,
}

impl NetworkPath {
    /// Adds a step. Returns `None` if it stops the connection.
    fn step(&mut self, stage: &'static str, outcome: Result<String, String>) -> Option<()> {
        let goes_on = outcome.is_ok();
        self.steps.push(TraceStep { stage, outcome });
        goes_on.then_some(())
    }

    /// Adds a step that stops the connection, and returns `None`.
    fn stop<T>(&mut self, stage: &'static str, cause: String) -> Option<T> {
        self.steps.push(TraceStep { stage, outcome: Err(cause) });
        None
    }
}

/// `NAMESPACE/NAME`.
#[must_use]
pub fn full_name(object: &Object) -> String {
    format!("{}/{}", object.namespace(), object.name())
}

impl NetworkFacts {
    /// The pod that has an address for itself.
    #[must_use]
    pub fn pod_at(&self, address: IpAddr) -> Option<&Object> {
        self.pods.iter().find(|it| {
            !pod::is_host_network(it) && !pod::is_terminal(it) && pod::addresses(it).any(|own| own == address)
        })
    }

    /// The ports that the Service or the pod at an address declares.
    #[must_use]
    pub fn ports_at(&self, address: IpAddr, protocol: Protocol) -> Vec<u16> {
        let of_service = self.service_at(address).into_iter().flat_map(|it| service::spec::PORTS.get(it));
        let of_pod = self
            .pod_at(address)
            .into_iter()
            .flat_map(pod::long_running_containers)
            .flat_map(|it| container::PORTS.get(it));
        let ports = of_service.map(|it| (service_port::PORT.get(it), service_port::PROTOCOL.text(it))).chain(
            of_pod.map(|it| (container_port::CONTAINER_PORT.get(it), container_port::PROTOCOL.text(it))),
        );
        ports
            .filter(|(_, name)| *name == protocol.name())
            .filter_map(|(number, _)| number.try_into().ok())
            .collect()
    }

    /// Follows a connection. Of several endpoints, it shows one that is not reached, if there is any.
    #[must_use]
    pub fn follow(&self, client: &Object, to: SocketAddr, protocol: Protocol) -> NetworkPath {
        let mut path = NetworkPath::default();
        let mut shown = NetworkPath::default();
        for endpoint in self.find_endpoints(client, to, protocol, &mut path).unwrap_or_default() {
            let mut way = NetworkPath::default();
            if self.reach(client, endpoint, protocol, &mut way).is_none() {
                shown = way;
                break;
            }
            if shown.endpoint.is_none() {
                shown = NetworkPath { endpoint: Some(endpoint), ..way };
            }
        }
        path.steps.extend(shown.steps);
        path.endpoint = shown.endpoint;
        path
    }

    fn service_at(&self, address: IpAddr) -> Option<&Object> {
        self.services
            .iter()
            .find(|it| service::spec::CLUSTER_IPS.get(it).any(|own| own.parse() == Ok(address)))
    }

    fn node_of(&self, pod: &Object) -> Option<&Object> {
        self.nodes.iter().find(|node| Some(node.name()) == pod::node_name(pod))
    }

    fn find_endpoints(
        &self,
        client: &Object,
        to: SocketAddr,
        protocol: Protocol,
        path: &mut NetworkPath,
    ) -> Option<Vec<SocketAddr>> {
        let own = self.node_of(client).map(NodeNetwork::from_node).unwrap_or_default();
        let networks = Vec::from_iter(self.nodes.iter().map(NodeNetwork::from_node));
        let node = ProxyNode {
            name: pod::spec::NODE_NAME.get(client).to_owned(),
            family: IpFamily::of(to.ip()),
            node_addresses: networks.iter().flat_map(|node| &node.addresses).copied().collect(),
            zone: own.zone,
            own_addresses: own.addresses,
            host_ports: own.host_ports,
            ..ProxyNode::default()
        };
        let node = node.with_peers(&networks);
        let called = TransportPort { number: to.port(), protocol };
        let is_free_on_peer =
            node.peers.get(&to.ip()).is_some_and(|peer| !peer.host_sockets.contains(&called));
        let serves = |port: &ServicePort| {
            [
                &port.addresses,
                &port.external_addresses,
                &port.load_balancer_addresses,
                &port.peer_addresses,
                &port.peer_load_balancer_addresses,
            ]
            .iter()
            .any(|all| all.contains(&to))
                || port.peer_port == Some(to.port()) && is_free_on_peer
                || port.node_port == Some(to.port()) && node.node_addresses.contains(&to.ip())
        };
        if let Some(service) =
            self.service_at(to.ip()).filter(|it| it.labels().any(|(key, _)| key == SERVICE_PROXY_NAME))
        {
            let cause =
                format!("the label {SERVICE_PROXY_NAME} leaves {} to another proxy", full_name(service));
            return path.stop("service", cause);
        }
        let routes = build_route_table(&self.services, &self.slices, &node);
        let Some(port) =
            routes.iter().find(|port| port.protocol == protocol && port.health.is_none() && serves(port))
        else {
            let Some(service) = self.service_at(to.ip()).map(full_name) else { return Some(vec![to]) };
            let wanted = format!("{}/{}", to.port(), protocol.name());
            let declared = self.ports_at(to.ip(), protocol);
            let cause = format!("{service} does not serve port {wanted}: use one of {declared:?}");
            return path.stop("service", cause);
        };
        let service = port.name.split(':').next().unwrap_or_default();
        path.step("service", Ok(format!("{to} is {}", port.name.trim_end_matches(':'))))?;
        let endpoints = if port.addresses.contains(&to) { &port.endpoints } else { &port.inside_endpoints };
        let (namespace, name) = service.split_once('/').unwrap_or_default();
        if port.is_dormant {
            path.step("endpoints", Ok("none runs: the attempt wakes the workload".to_owned()))?;
            return Some(Vec::new());
        }
        if endpoints.is_empty() {
            let why = format!("`xctl why service/{name} -n {namespace}`");
            return path.stop("endpoints", format!("none is ready for node {}: see {why}", node.name));
        }
        path.step("endpoints", Ok(format!("{} ready", endpoints.len())))?;
        Some(endpoints.iter().map(|endpoint| endpoint.address).collect())
    }

    fn reach(
        &self,
        client: &Object,
        to: SocketAddr,
        protocol: Protocol,
        path: &mut NetworkPath,
    ) -> Option<()> {
        let family = IpFamily::of(to.ip());
        let Some(from) = pod::addresses(client).find(|address| family.has(*address)) else {
            return path.stop("route", format!("pod {} has no {} address", full_name(client), family.name()));
        };
        if from == to.ip() || to.ip().is_loopback() {
            return path.step("route", Ok("the pod calls itself".to_owned()));
        }
        let server = self.pod_at(to.ip());
        let node = pod::spec::NODE_NAME.get(client);
        let target =
            server.map_or_else(|| to.ip().to_string(), |server| format!("pod {}", full_name(server)));
        let port = format!("port {}/{}", to.port(), protocol.name());
        let mut connection =
            Connection { client: self.end_at(from), server: self.end_at(to.ip()), protocol, port: to.port() };
        let verdict = connection.judge(&self.policies, PolicyDirection::Egress);
        path.step("egress", describe(verdict, "egress", &format!("to {target} on {port}")))?;
        let Some(server) = server else {
            return path.step("route", Ok(format!("{} is no pod, and sees node {node}", to.ip())));
        };
        let other = pod::spec::NODE_NAME.get(server);
        path.step(
            "tunnel",
            match self.node_of(server) {
                _ if other == node => Ok(format!("not needed: both pods are on node {node}")),
                Some(it) if !condition::is_true(it, "Ready") => {
                    Err(format!("node {other} is not ready: see `xctl why node/{other}`"))
                }
                _ => Ok(format!("from node {node} to node {other}")),
            },
        )?;
        if pod::is_host_network(client) {
            if other == node {
                return path.step("ingress", Ok("a node always reaches its own pods".to_owned()));
            }
            // In the tunnel, a node has the first address of its range.
            let ranges = self.node_of(client).map(NodeNetwork::from_node).unwrap_or_default().pod_ranges;
            connection.client.address =
                ranges.iter().map(|range| range.network()).find(|it| family.has(*it)).unwrap_or(from);
        }
        let what = format!("from pod {} to {target} on {port}", full_name(client));
        let verdict = connection.judge(&self.policies, PolicyDirection::Ingress);
        path.step("ingress", describe(verdict, "ingress", &what))
    }

    fn end_at(&self, address: IpAddr) -> ConnectionEnd {
        if let Some(pod) = self.pod_at(address) {
            return pod_end(pod, self.namespaces.iter().find(|it| it.name() == pod.namespace()), address);
        }
        let node = self.nodes.iter().find(|node| NodeNetwork::from_node(node).addresses.contains(&address));
        ConnectionEnd { address, node: node.map(NodeIdentity::from_object), pod: None }
    }
}

/// A pod as one end of a connection. Its namespace is `None` if the user may not read that.
pub(crate) fn pod_end(pod: &Object, namespace: Option<&Object>, address: IpAddr) -> ConnectionEnd {
    let name = pod.namespace();
    // Every namespace has this label.
    let unknown =
        || Object::from_typed(&json!({"metadata": {"name": name, "labels": {NAMESPACE_NAME: name}}}));
    let namespace =
        namespace.map_or_else(|| NamespaceIdentity::from_object(&unknown()), NamespaceIdentity::from_object);
    ConnectionEnd { address, pod: Some((PodIdentity::from_object(pod), namespace)), node: None }
}

fn describe(verdict: PolicyVerdict<'_>, direction: &str, connection: &str) -> Result<String, String> {
    match verdict {
        PolicyVerdict::Open => Ok("no policy restricts it".to_owned()),
        PolicyVerdict::Allowed(policy) => Ok(format!("allowed by {policy}")),
        PolicyVerdict::Denied(policy, index) => {
            Err(format!("denied by spec.{direction}[{index}] of {policy}, {connection}"))
        }
        PolicyVerdict::Isolated(policies) => {
            let names = Vec::from_iter(policies.iter().map(ToString::to_string)).join(" and ");
            Err(format!("denied by {names}: allow {direction} {connection}"))
        }
    }
}
