//! The backend of a rule: a Service port and its current endpoints.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use xebec_api::ip::IpFamily;
use xebec_api::object::Object;
use xebec_model::built_in_ingress::AUTH_NAMESPACES;
use xebec_model::ingress_class::IngressDialect;
use xebec_model::service::spec;
use xebec_model::{
    ServiceBackendPort, ServicePort, ServiceType, ingress_backend, ingress_service_backend,
    service_backend_port, service_port,
};
use xebec_service_routes::Protocol;
use xebec_service_routes::endpoints::{SlicesByPort, SlicesByService, port_number, select_endpoints};
use xebec_service_routes::load_balancer::TransportPort;
use xebec_service_routes::route_budget::services_over_budget;

use crate::access::AccessPolicy;
use crate::annotations::service_warnings;
use crate::pattern::BoundedRegex;
use crate::problem::ProblemReason;
use crate::route_policy::{CanaryBackend, EndpointProtocol, RoutePolicy, SessionCookie};
use crate::traefik_annotations::TraefikService;

/// How many ports of a Service a message lists.
const MAX_LISTED_PORTS: usize = 8;

/// One port of a Service.
#[derive(Clone, Debug)]
pub struct IngressBackend {
    /// The namespace of the Ingress or route.
    pub namespace: String,
    /// The name of the Ingress that leads here, or `KIND/NAME` of a route.
    pub ingress: String,
    /// The name of the Service.
    pub service: String,
    /// The endpoints for requests. Empty if none is ready, or if the Service or port does not
    /// exist. All rules for one port share them.
    pub endpoints: Arc<[SocketAddr]>,
    /// What else the rule does with requests.
    pub policy: Arc<RoutePolicy>,
    /// Whether requests get a 403, because the Ingress asks for a restriction that is not enforced.
    pub is_refused: bool,
    /// The place of the Ingress in the order of precedence, 0 being the first.
    pub(crate) rank: usize,
    /// Whether its prefix may end inside a path element, so that `/api` matches `/apis`.
    pub(crate) is_character_prefix: bool,
    /// What the Service asks for, where the policy says nothing.
    pub(crate) service_protocol: Option<EndpointProtocol>,
    pub(crate) service_cookie: Option<Arc<SessionCookie>>,
    /// The rule's path, if it is a regular expression.
    pub(crate) pattern: Option<Arc<BoundedRegex>>,
    /// Whether the policy's rewrite applies to this rule.
    pub(crate) is_rewritten: bool,
    /// The default path of the session cookie, unless it is `/`.
    pub(crate) cookie_path: Option<String>,
    /// Set while the table is built.
    pub(crate) canary: OnceLock<CanaryBackend>,
    /// The rules of the Ingress that asks for client certificates on its host. Set while the table is built.
    pub(crate) host_access: OnceLock<Arc<AccessPolicy>>,
    /// Who answers `auth-url`. Set while the table is built.
    pub check_server: OnceLock<Arc<IngressBackend>>,
}

/// How many clients a rule keeps out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Strictness {
    Open,
    Protected,
    Refused,
}

impl IngressBackend {
    /// A backend without a Service.
    pub(crate) fn new(namespace: String, ingress: String, policy: Arc<RoutePolicy>) -> Self {
        Self {
            namespace,
            ingress,
            service: String::new(),
            endpoints: Arc::default(),
            policy,
            is_refused: false,
            rank: 0,
            is_character_prefix: false,
            service_protocol: None,
            service_cookie: None,
            pattern: None,
            is_rewritten: false,
            cookie_path: None,
            canary: OnceLock::new(),
            host_access: OnceLock::new(),
            check_server: OnceLock::new(),
        }
    }

    /// What its endpoints speak.
    #[must_use]
    pub fn protocol(&self) -> EndpointProtocol {
        self.service_protocol.unwrap_or(self.policy.protocol)
    }

    pub(crate) fn strictness(&self) -> Strictness {
        match &self.policy.access {
            _ if self.is_refused => Strictness::Refused,
            Some(access) if access.protects() => Strictness::Protected,
            _ => Strictness::Open,
        }
    }

    /// Whether it may turn a client away, if only by a limit.
    pub(crate) fn has_access_rules(&self) -> bool {
        self.is_refused || self.policy.access.is_some() || self.host_access.get().is_some()
    }

    /// Whether it may get a request that, as it was sent, belongs to `other`. Mere limits are no reason to send it to
    /// another Service.
    pub(crate) fn may_take_from(&self, other: &Self) -> bool {
        let has_only_limits = self.strictness() == Strictness::Open && self.certificate_check().is_none();
        !has_only_limits || self.namespace == other.namespace && self.service == other.service
    }

    /// Whoever adds a stricter copy of a rule in its own namespace wants that one.
    pub(crate) fn replaces(&self, older: &Self) -> bool {
        self.strictness() > older.strictness() && self.namespace == older.namespace
    }
}

/// Why the backend of a rule was not found.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BackendError<'a> {
    #[error("only Service backends are supported: specify a Service")]
    NotAService,
    #[error("service {name:?} does not exist in namespace {namespace:?}: create it, or specify another")]
    ServiceNotFound { namespace: &'a str, name: &'a str },
    #[error("service {0:?} is of type ExternalName: use a Service with endpoints")]
    ExternalName(&'a str),
    #[error("service {name:?} has no {protocol} port {requested}: it has {available}")]
    PortNotFound { name: &'a str, protocol: &'static str, requested: String, available: String },
}

impl BackendError<'_> {
    /// The reason of the event that reports it.
    pub(crate) fn reason(&self) -> ProblemReason {
        match self {
            Self::NotAService | Self::ExternalName(_) => ProblemReason::UnsupportedBackend,
            Self::ServiceNotFound { .. } => ProblemReason::ServiceNotFound,
            Self::PortNotFound { .. } => ProblemReason::PortNotFound,
        }
    }
}

type ServiceName<'a> = (&'a str, &'a str);

/// How an Ingress uses its Services.
#[derive(Clone, Copy)]
pub(crate) struct ServiceUser<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) dialect: IngressDialect,
    /// Whether a Service's ClusterIP stands for its endpoints.
    pub(crate) uses_cluster_ip: bool,
}

/// The cluster's Services and slices. Each is read once, however many rules name it.
pub(crate) struct ServiceIndex<'a> {
    services: BTreeMap<ServiceName<'a>, &'a Object>,
    slices: [SlicesByService<'a>; 2],
    over_budget: BTreeSet<ServiceName<'a>>,
    ports: BTreeMap<(ServiceName<'a>, Protocol), ServicePorts<'a>>,
    warned: BTreeSet<(ServiceName<'a>, IngressDialect)>,
}

impl<'a> ServiceIndex<'a> {
    pub(crate) fn new<O: Borrow<Object>>(services: &'a [O], slices: &'a [O]) -> Self {
        let key = |object: &'a Object| (object.namespace(), object.name());
        Self {
            services: services.iter().map(Borrow::borrow).map(|service| (key(service), service)).collect(),
            slices: IpFamily::BOTH.map(|family| SlicesByService::new(slices, family)),
            over_budget: services_over_budget(services, slices),
            ports: BTreeMap::new(),
            warned: BTreeSet::new(),
        }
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
        backend.endpoints = port.endpoints;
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
        let service: Option<&'a Object> = self.services.get(&(user.namespace, name)).copied();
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
        self.ports_of(namespace, name, port.protocol)?.resolve(port.number)
    }

    /// The Service, if an `auth-url` of the namespace `user` may lead to it.
    pub(crate) fn find_for_checks(&self, namespace: &str, name: &str, user: &str) -> Option<&'a Object> {
        let service: &'a Object = self.services.get(&(namespace, name)).copied()?;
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

    fn ports_of(
        &mut self,
        namespace: &'a str,
        name: &'a str,
        protocol: Protocol,
    ) -> Result<&mut ServicePorts<'a>, BackendError<'a>> {
        let key = (namespace, name);
        let service = *self.services.get(&key).ok_or(BackendError::ServiceNotFound { namespace, name })?;
        if spec::TYPE.is(service, ServiceType::ExternalName) {
            return Err(BackendError::ExternalName(name));
        }
        // A pod of a Service with two families counts once.
        let by_family = self.slices.each_ref().map(|slices| slices.for_service(namespace, name));
        let slices = by_family
            .into_iter()
            .find(|slices| !slices.is_empty() && !self.over_budget.contains(&key))
            .unwrap_or_default();
        Ok(self.ports.entry((key, protocol)).or_insert_with(|| ServicePorts::new(service, slices, protocol)))
    }
}

/// A port of a Service, with its endpoints in order.
pub(crate) struct ResolvedPort<'a> {
    pub(crate) name: &'a str,
    pub(crate) app_protocol: &'a str,
    pub(crate) endpoints: Arc<[SocketAddr]>,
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
        let port = *self.by_number.get(&number).ok_or_else(|| self.port_not_found(number.to_string()))?;
        let name = service_port::NAME.get(port);
        let endpoints = self.endpoints.entry(name).or_insert_with(|| {
            let states = self.slices.collect_endpoints(name, self.protocol, "");
            select_endpoints(&states, false).into_iter().map(|it| it.address).collect()
        });
        Ok(ResolvedPort {
            name,
            app_protocol: service_port::APP_PROTOCOL.get(port),
            endpoints: Arc::clone(endpoints),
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
