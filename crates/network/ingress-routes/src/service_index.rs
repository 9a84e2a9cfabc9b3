//! Finds the Service port that a rule names, and its endpoints.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;

use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_model::built_in_ingress::{AUTH_NAMESPACES, EXTERNAL_NAMES};
use xebec_model::field::IntOrString;
use xebec_model::ingress_class::IngressDialect;
use xebec_model::service::spec;
use xebec_model::{
    ServiceBackendPort, ServicePort, ServiceType, ingress_backend, ingress_service_backend,
    service_backend_port, service_port,
};
use xebec_service_routes::endpoints::{SlicesByPort, port_number, select_endpoints};
use xebec_service_routes::load_balancer::TransportPort;
use xebec_service_routes::{CatalogEntry, Protocol, ServiceCatalog};

use crate::annotations::service_warnings;
use crate::backend::{ExternalServer, IngressBackend};
use crate::problem::ProblemReason;
use crate::route_policy::EndpointProtocol;
use crate::traefik_annotations::TraefikService;

/// How many ports of a Service a message lists.
const MAX_LISTED_PORTS: usize = 8;

/// Why the backend of a rule was not found.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BackendError<'a> {
    #[error("only Service backends are supported: specify a Service")]
    NotAService,
    #[error("service {name:?} does not exist in namespace {namespace:?}: create it, or specify another")]
    ServiceNotFound { namespace: &'a str, name: &'a str },
    #[error("service {0:?} is of type ExternalName: use a Service with endpoints")]
    ExternalName(&'a str),
    #[error(
        "service {0:?} is of type ExternalName, which an administrator must allow with `xctl annotate -n kube-system service ingress {EXTERNAL_NAMES}=true`"
    )]
    ExternalNamesOff(&'a str),
    #[error("service {name:?} has no {protocol} port {requested}: it has {available}")]
    PortNotFound { name: &'a str, protocol: &'static str, requested: String, available: String },
}

impl BackendError<'_> {
    /// The reason of the event that reports it.
    pub(crate) fn reason(&self) -> ProblemReason {
        match self {
            Self::NotAService | Self::ExternalName(_) | Self::ExternalNamesOff(_) => {
                ProblemReason::UnsupportedBackend
            }
            Self::ServiceNotFound { .. } => ProblemReason::ServiceNotFound,
            Self::PortNotFound { .. } => ProblemReason::PortNotFound,
        }
    }
}

/// The namespace and the name of a Service.
type ServiceKey<'a> = (&'a str, &'a str);

/// How an Ingress uses its Services.
#[derive(Clone, Copy)]
pub(crate) struct ServiceUser<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) dialect: IngressDialect,
    /// Whether a Service's ClusterIP stands for its endpoints.
    pub(crate) uses_cluster_ip: bool,
    pub(crate) may_use_external_names: bool,
}

/// What one build has read of the catalog. Each Service is read once, however many rules name it.
pub(crate) struct ServiceIndex<'a> {
    catalog: &'a ServiceCatalog,
    ports: BTreeMap<(ServiceKey<'a>, Protocol), ServicePorts<'a>>,
    warned: BTreeSet<(ServiceKey<'a>, IngressDialect)>,
}

impl<'a> ServiceIndex<'a> {
    pub(crate) fn new(catalog: &'a ServiceCatalog) -> Self {
        Self { catalog, ports: BTreeMap::new(), warned: BTreeSet::new() }
    }

    /// Gives `backend` the Service port that its Ingress names in `reference`.
    pub(crate) fn connect(
        &mut self,
        backend: &mut IngressBackend,
        user: ServiceUser<'a>,
        reference: &'a xebec_model::IngressBackend,
    ) -> Result<(), BackendError<'a>> {
        let reference = ingress_backend::SERVICE.find(reference).ok_or(BackendError::NotAService)?;
        let name = ingress_service_backend::NAME.get(reference);
        let ports = self.ports_of(user.namespace, name, Protocol::Tcp)?;
        if ports.is_external() && !user.may_use_external_names {
            return Err(BackendError::ExternalNamesOff(name));
        }
        let number = ports.number(ingress_service_backend::PORT.get(reference))?;
        let port = ports.resolve(number)?;
        name.clone_into(&mut backend.service);
        if backend.is_refused {
            return Ok(());
        }
        let mut uses_cluster_ip = user.uses_cluster_ip;
        if user.dialect == IngressDialect::Traefik {
            let settings =
                ports.for_traefik.get_or_insert_with(|| TraefikService::from_service(ports.service));
            uses_cluster_ip |= settings.uses_cluster_ip;
            backend.service_cookie.clone_from(&settings.session_cookie);
            if backend.policy.protocol == EndpointProtocol::default() {
                backend.service_protocol = Some(settings.protocol_at(number, port.name));
            }
        }
        if ports.is_external() {
            backend.external_server = Some(Arc::new(ports.external_server(number, user.dialect)));
        }
        backend.endpoints = port.endpoints;
        backend.may_sleep = port.may_sleep;
        if uses_cluster_ip
            && !backend.endpoints.is_empty()
            && let Ok(address) = spec::CLUSTER_IP.get(ports.service).parse()
        {
            backend.endpoints = [SocketAddr::new(address, number)].into();
        }
        Ok(())
    }

    /// The warnings about a Service's annotations. Only the first Ingress of each dialect gets them.
    pub(crate) fn take_warnings(&mut self, user: ServiceUser<'a>, name: &str) -> Vec<String> {
        let service = self.catalog.service(user.namespace, name);
        let Some(service) = service.filter(|it| it.annotations().next().is_some()) else { return Vec::new() };
        let is_first = self.warned.insert(((user.namespace, service.name()), user.dialect));
        if is_first { service_warnings(service, user.dialect) } else { Vec::new() }
    }

    pub(crate) fn find_port(
        &mut self,
        namespace: &'a str,
        name: &'a str,
        port: TransportPort,
    ) -> Result<ResolvedPort<'a>, BackendError<'a>> {
        let ports = self.ports_of(namespace, name, port.protocol)?;
        if ports.is_external() { Err(BackendError::ExternalName(name)) } else { ports.resolve(port.number) }
    }

    /// The Service, if an `auth-url` of the namespace `user` may lead to it.
    pub(crate) fn find_for_checks(&self, namespace: &str, name: &str, user: &str) -> Option<&'a Object> {
        let service = self.catalog.service(namespace, name)?;
        let mut admitted = service
            .annotation(AUTH_NAMESPACES)
            .unwrap_or_default()
            .split(',')
            .map(str::trim)
            .chain([namespace]);
        admitted.any(|it| [user, "*"].contains(&it)).then_some(service)
    }

    pub(crate) fn has_port_name(&mut self, namespace: &'a str, name: &'a str, port: &str) -> bool {
        self.ports_of(namespace, name, Protocol::Tcp)
            .is_ok_and(|ports| ports.numbers_by_name.contains_key(port))
    }

    /// The Services whose slices have been read.
    pub(crate) fn services_in_use(&self) -> HashSet<NamespacedName> {
        self.ports.keys().map(|&((namespace, name), _)| (namespace.to_owned(), name.to_owned())).collect()
    }

    fn ports_of(
        &mut self,
        namespace: &'a str,
        name: &'a str,
        protocol: Protocol,
    ) -> Result<&mut ServicePorts<'a>, BackendError<'a>> {
        let not_found = || BackendError::ServiceNotFound { namespace, name };
        let entry = self.catalog.get(namespace, name).ok_or_else(not_found)?;
        let service = entry.service.as_deref().ok_or_else(not_found)?;
        let ports = self.ports.entry(((namespace, name), protocol));
        Ok(ports.or_insert_with(|| ServicePorts::new(service, &served_slices(entry), protocol)))
    }
}

/// The slices of the first family that has any, so that a pod of a Service with two families counts once.
fn served_slices(entry: &CatalogEntry) -> Vec<&Object> {
    if entry.is_over_budget {
        return Vec::new();
    }
    let mut by_family = IpFamily::BOTH.into_iter().map(|family| entry.slices_of(family));
    by_family.find(|slices| !slices.is_empty()).unwrap_or_default()
}

/// A port of a Service, with its endpoints in order.
pub(crate) struct ResolvedPort<'a> {
    pub(crate) name: &'a str,
    pub(crate) app_protocol: &'a str,
    pub(crate) endpoints: Arc<[SocketAddr]>,
    pub(crate) may_sleep: bool,
}

/// The ports of one Service that have one protocol.
struct ServicePorts<'a> {
    service: &'a Object,
    protocol: Protocol,
    by_number: BTreeMap<u16, &'a ServicePort>,
    numbers_by_name: BTreeMap<&'a str, u16>,
    /// By the port's name, once a rule needs them.
    endpoints: BTreeMap<&'a str, Arc<[SocketAddr]>>,
    slices: SlicesByPort<'a>,
    /// Read when a rule needs it.
    for_traefik: Option<TraefikService>,
}

impl<'a> ServicePorts<'a> {
    fn new(service: &'a Object, slices: &[&'a Object], protocol: Protocol) -> Self {
        let with_number =
            |port| Some((TransportPort::declared(port).filter(|it| it.protocol == protocol)?.number, port));
        let by_number: BTreeMap<_, _> = spec::PORTS.get(service).filter_map(with_number).collect();
        let numbers_by_name = by_number
            .iter()
            .filter_map(|(number, port)| Some((service_port::NAME.non_empty(*port)?, *number)))
            .collect();
        Self {
            service,
            protocol,
            by_number,
            numbers_by_name,
            endpoints: BTreeMap::new(),
            slices: SlicesByPort::new(slices),
            for_traefik: None,
        }
    }

    fn is_external(&self) -> bool {
        spec::TYPE.is(self.service, ServiceType::ExternalName)
    }

    /// ingress-nginx follows `targetPort`, and Traefik does not.
    fn external_server(&self, number: u16, dialect: IngressDialect) -> ExternalServer {
        let target = match self.by_number.get(&number).and_then(|port| service_port::TARGET_PORT.find(*port))
        {
            Some(IntOrString::Int(target)) if dialect != IngressDialect::Traefik => port_number(target),
            _ => None,
        };
        ExternalServer {
            host: spec::EXTERNAL_NAME.get(self.service).to_owned(),
            port: target.unwrap_or(number),
        }
    }

    fn number(&self, requested: &ServiceBackendPort) -> Result<u16, BackendError<'a>> {
        let name = service_backend_port::NAME.get(requested);
        match service_backend_port::NUMBER.find(requested) {
            Some(number) => port_number(number).ok_or_else(|| self.port_not_found(number.to_string())),
            None => self
                .numbers_by_name
                .get(name)
                .copied()
                .ok_or_else(|| self.port_not_found(format!("{name:?}"))),
        }
    }

    /// Selects endpoints like the Service proxy, on all nodes.
    fn resolve(&mut self, number: u16) -> Result<ResolvedPort<'a>, BackendError<'a>> {
        if self.is_external() {
            // Such a Service need not list its ports.
            let name = self.by_number.get(&number).map_or("", |port| service_port::NAME.get(*port));
            return Ok(ResolvedPort { name, app_protocol: "", endpoints: Arc::default(), may_sleep: false });
        }
        let port = *self.by_number.get(&number).ok_or_else(|| self.port_not_found(number.to_string()))?;
        let name = service_port::NAME.get(port);
        let may_sleep = self.slices.wakes_on(self.protocol);
        let endpoints = self.endpoints.entry(name).or_insert_with(|| {
            // The node's proxy holds the connections to a sleeping workload, wakes it, and knows when it is used.
            if may_sleep && let Ok(address) = spec::CLUSTER_IP.get(self.service).parse() {
                return [SocketAddr::new(address, number)].into();
            }
            let states = self.slices.collect_endpoints(name, self.protocol, "");
            select_endpoints(&states, false).into_iter().map(|it| it.address).collect()
        });
        Ok(ResolvedPort {
            name,
            app_protocol: service_port::APP_PROTOCOL.get(port),
            endpoints: Arc::clone(endpoints),
            may_sleep,
        })
    }

    fn port_not_found(&self, requested: String) -> BackendError<'a> {
        let describe = |(number, port): (&u16, &&ServicePort)| match service_port::NAME.get(port) {
            "" => number.to_string(),
            name => format!("{number} ({name})"),
        };
        let listed: Vec<String> = self.by_number.iter().take(MAX_LISTED_PORTS).map(describe).collect();
        let end = match self.by_number.len() {
            0 => "none",
            1..=MAX_LISTED_PORTS => "",
            _ => " and more",
        };
        BackendError::PortNotFound {
            name: self.service.name(),
            protocol: self.protocol.name(),
            requested,
            available: listed.join(", ") + end,
        }
    }
}
