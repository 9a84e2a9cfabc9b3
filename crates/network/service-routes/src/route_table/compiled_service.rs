//! Compiles one Service and its slices into the ports that it asks for. Nothing here depends on another Service, so the
//! result stays valid until this one changes.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ipnet::IpNet;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::built_in_ingress::{is_disabled, is_ingress_service, needs_true_peers};
use xebec_model::field::Field;
use xebec_model::service::{spec, status};
use xebec_model::{ServiceType, SessionAffinity, TrafficPolicy, load_balancer_ingress, service_port};

use super::{HealthReport, ServicePort};
use crate::ServicePortName;
use crate::endpoints::{Endpoint, SlicesByPort, port_number, select_endpoints};
use crate::load_balancer::{
    TransportPort, declared_ports, granted_ports, has_foreign_addresses, health_check_port, pool_addresses,
    wants_node_addresses,
};
use crate::proxy_node::ProxyNode;
use crate::service_catalog::CatalogEntry;
use crate::service_pods::ServicePods;
use crate::source_ranges::source_ranges;

/// The affinity timeout of a Service that sets none.
const DEFAULT_AFFINITY_SECONDS: u64 = 10_800;

pub(super) struct CompiledService {
    pub(super) service: Arc<Object>,
    /// Those of both families. No other Service may use them, even if this one is not served.
    pub(super) cluster_ips: BTreeSet<IpAddr>,
    /// The ports that the leader has granted to it on all nodes.
    pub(super) granted: BTreeSet<TransportPort>,
    pub(super) is_of_pool: bool,
    pub(super) health_check: Option<Arc<ServicePort>>,
    pub(super) ports: Vec<RequestedPort>,
}

/// A port with all addresses that its Service names, whether or not they are free.
pub(super) struct RequestedPort {
    pub(super) declared: TransportPort,
    pub(super) port: Arc<ServicePort>,
}

impl CompiledService {
    /// Reads only the name, the zone and the family of `node`.
    pub(super) fn new(entry: &CatalogEntry, node: &ProxyNode) -> Option<Self> {
        let service = entry.service.as_ref()?;
        let mut compiled = Self {
            service: Arc::clone(service),
            cluster_ips: cluster_addresses(service),
            granted: granted_ports(service),
            is_of_pool: !pool_addresses(service).is_empty(),
            health_check: None,
            ports: Vec::new(),
        };
        let addresses = ServiceAddresses::from_service(service, node.family);
        // The proxy ignores headless Services, whatever other addresses they name.
        if addresses.cluster.is_empty() || entry.is_over_budget {
            return Some(compiled);
        }
        let of_family = entry.slices_of(node.family);
        let pods = ServicePods(&of_family);
        let slices = SlicesByPort::new(pods.0);
        let preferred = pods.preferred_by(node);
        let terminating = pods.terminating();
        compiled.health_check = compile_health_check(service, &pods, &node.name).map(Arc::new);
        compiled.ports.extend(spec::PORTS.get(service).filter_map(|declared| {
            let mut port = compile_port(service, declared, &addresses, &slices, &preferred, &node.name)?;
            let pods = port.all_endpoints().map(|endpoint| endpoint.address.ip());
            port.terminating = pods.filter(|pod| terminating.contains(pod)).collect();
            Some(RequestedPort { declared: TransportPort::declared(declared)?, port: Arc::new(port) })
        }));
        Some(compiled)
    }

    /// Its ports that are open on the node's addresses. `all_granted` are those of all load balancers.
    pub(super) fn ports_on_node(&self, all_granted: &BTreeSet<TransportPort>) -> BTreeSet<TransportPort> {
        if !is_ingress_service(&self.service) || is_disabled(&self.service) {
            return self.granted.clone();
        }
        declared_ports(&self.service)
            .map(|(port, _)| port)
            .filter(|port| !all_granted.contains(port))
            .collect()
    }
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
    is_of_built_in_balancer: bool,
}

impl ServiceAddresses {
    fn from_service(service: &Object, family: IpFamily) -> Self {
        let external = spec::EXTERNAL_IPS.get(service);
        // The addresses of the nodes count only with the granted ports.
        let is_foreign = has_foreign_addresses(service);
        // A load balancer in `Proxy` mode connects to another address of the node.
        let load_balancer = status::load_balancer::INGRESS
            .get(service)
            .filter(|ingress| is_foreign && load_balancer_ingress::IP_MODE.get(ingress) != "Proxy");
        Self {
            cluster: cluster_addresses(service).into_iter().filter(|address| family.has(*address)).collect(),
            external: parse_addresses(external, family),
            load_balancer: parse_addresses(
                load_balancer.map(|ingress| load_balancer_ingress::IP.get(ingress)),
                family,
            ),
            source_ranges: source_ranges(service, family),
            is_of_built_in_balancer: wants_node_addresses(service) || !pool_addresses(service).is_empty(),
        }
    }

    fn has_external_addresses(&self) -> bool {
        !self.external.is_empty() || !self.load_balancer.is_empty()
    }
}

fn parse_addresses<'a>(texts: impl Iterator<Item = &'a str>, family: IpFamily) -> Vec<IpAddr> {
    let all: BTreeSet<IpAddr> = texts.filter_map(|text| family.parse_address(text)).collect();
    all.into_iter().collect()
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
    let may_sleep = slices.wakes_on(protocol);
    let with_port = |addresses: &[IpAddr]| {
        addresses.iter().map(|address| SocketAddr::new(*address, number)).collect::<Vec<_>>()
    };
    Some(ServicePort {
        name: ServicePortName {
            namespace: service.namespace(),
            service: service.name(),
            port: service_port::NAME.get(port),
        }
        .to_string(),
        namespace: service.namespace().to_owned(),
        protocol,
        addresses: with_port(&addresses.cluster),
        external_addresses: with_port(&addresses.external),
        load_balancer_addresses: with_port(&addresses.load_balancer),
        source_ranges: addresses.source_ranges.clone(),
        node_port,
        restricts_node_port: addresses.is_of_built_in_balancer,
        affinity: affinity(service),
        prefers_local: is_ingress_service(service)
            || (service.namespace(), service.name()) == ("kube-system", "kube-dns"),
        retired,
        may_sleep,
        is_dormant: may_sleep && select_endpoints(&endpoints, false).is_empty(),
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
