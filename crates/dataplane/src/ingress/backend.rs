//! The backend of a rule: a Service port and its current endpoints.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use xebec_api::ip::IpFamily;
use xebec_api::object::Object;
use xebec_model::service::spec;
use xebec_model::{
    ServiceBackendPort, ServiceType, ingress_backend, ingress_service_backend, service_backend_port,
    service_port,
};

use super::pattern::Pattern;
use super::problem::UNSUPPORTED_BACKEND;
use super::route_policy::{Canary, RoutePolicy};
use crate::endpoints::{Protocol, SlicesByPort, SlicesByService, port_number, select_endpoints};
use crate::load_balancer::TransportPort;
use crate::route_budget::services_over_budget;

/// How many ports of a Service a message lists.
const MAX_LISTED_PORTS: usize = 8;

/// One port of a Service.
#[derive(Clone, Debug, Default)]
pub struct IngressBackend {
    /// The namespace of the Service.
    pub namespace: String,
    /// The name of the Ingress that leads here.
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
    pub(super) rank: usize,
    /// The rule's path, if it is a regular expression.
    pub(super) pattern: Option<Arc<Pattern>>,
    /// Whether the policy's rewrite applies to this rule.
    pub(super) is_rewritten: bool,
    /// The default path of the session cookie, unless it is `/`.
    pub(super) cookie_path: Option<String>,
    /// Set while the table is built.
    pub(super) canary: OnceLock<Canary>,
}

/// Why the backend of a rule was not found.
#[derive(Debug, thiserror::Error)]
pub(super) enum BackendError<'a> {
    #[error("only Service backends are supported: specify a Service")]
    NotAService,
    #[error("service {name:?} does not exist in namespace {namespace:?}: create it, or specify another")]
    ServiceNotFound { namespace: &'a str, name: &'a str },
    #[error("service {0:?} is of type ExternalName: use a Service with endpoints")]
    ExternalName(&'a str),
    #[error("service {name:?} has no TCP port {requested}: it has {available}")]
    PortNotFound { name: &'a str, requested: String, available: String },
}

impl BackendError<'_> {
    /// The reason of the event that reports it.
    pub(super) fn reason(&self) -> &'static str {
        match self {
            Self::NotAService | Self::ExternalName(_) => UNSUPPORTED_BACKEND,
            Self::ServiceNotFound { .. } => "ServiceNotFound",
            Self::PortNotFound { .. } => "PortNotFound",
        }
    }
}

type ServiceName<'a> = (&'a str, &'a str);

/// The cluster's Services and slices. Each is read once, however many rules name it.
pub(super) struct ServiceIndex<'a> {
    services: BTreeMap<ServiceName<'a>, &'a Object>,
    slices: [SlicesByService<'a>; 2],
    over_budget: BTreeSet<ServiceName<'a>>,
    ports: BTreeMap<ServiceName<'a>, ServicePorts<'a>>,
}

impl<'a> ServiceIndex<'a> {
    pub(super) fn new<O: Borrow<Object>>(services: &'a [O], slices: &'a [O]) -> Self {
        let key = |object: &'a Object| (object.namespace(), object.name());
        Self {
            services: services.iter().map(Borrow::borrow).map(|service| (key(service), service)).collect(),
            slices: IpFamily::BOTH.map(|family| SlicesByService::new(slices, family)),
            over_budget: services_over_budget(services, slices),
            ports: BTreeMap::new(),
        }
    }

    /// Finds the Service port that an Ingress names as `backend` in its namespace. Returns the Service's
    /// name and the port's endpoints. With `uses_cluster_ip`, that address stands for them, if the Service has one.
    pub(super) fn find(
        &mut self,
        namespace: &'a str,
        backend: &'a xebec_model::IngressBackend,
        uses_cluster_ip: bool,
    ) -> Result<(&'a str, Arc<[SocketAddr]>), BackendError<'a>> {
        let reference = ingress_backend::SERVICE.find(backend).ok_or(BackendError::NotAService)?;
        let name = ingress_service_backend::NAME.get(reference);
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
        let ports = self.ports.entry(key).or_insert_with(|| ServicePorts::new(service, slices));
        let requested = ingress_service_backend::PORT.get(reference);
        let endpoints = ports.endpoints(requested).ok_or_else(|| ports.port_not_found(name, requested))?;
        if uses_cluster_ip
            && !endpoints.is_empty()
            && let Ok(address) = spec::CLUSTER_IP.get(service).parse()
            && let Some(port) = ports.number(requested)
        {
            return Ok((name, [SocketAddr::new(address, port)].into()));
        }
        Ok((name, endpoints))
    }
}

/// The TCP ports of one Service.
struct ServicePorts<'a> {
    names_by_number: BTreeMap<u16, &'a str>,
    numbers_by_name: BTreeMap<&'a str, u16>,
    /// By the port's name, once a rule needs them.
    endpoints: BTreeMap<&'a str, Arc<[SocketAddr]>>,
    slices: SlicesByPort<'a>,
}

impl<'a> ServicePorts<'a> {
    fn new(service: &'a Object, slices: &[&'a Object]) -> Self {
        let tcp_port = |port| {
            let declared = TransportPort::declared(port).filter(|it| it.protocol == Protocol::Tcp)?;
            Some((declared.number, service_port::NAME.get(port)))
        };
        let names_by_number: BTreeMap<_, _> = spec::PORTS.get(service).filter_map(tcp_port).collect();

        let numbers_by_name = names_by_number.iter().map(|(number, name)| (*name, *number)).collect();
        Self {
            names_by_number,
            numbers_by_name,
            endpoints: BTreeMap::new(),
            slices: SlicesByPort::new(slices),
        }
    }

    fn number(&self, requested: &ServiceBackendPort) -> Option<u16> {
        match service_backend_port::NUMBER.find(requested) {
            Some(number) => port_number(number),
            None => self.numbers_by_name.get(service_backend_port::NAME.non_empty(requested)?).copied(),
        }
    }

    /// Selects endpoints like the Service proxy, on all nodes. `None` if there is no such port.
    fn endpoints(&mut self, requested: &ServiceBackendPort) -> Option<Arc<[SocketAddr]>> {
        let name = *self.names_by_number.get(&self.number(requested)?)?;
        let endpoints = self.endpoints.entry(name).or_insert_with(|| {
            let states = self.slices.collect_endpoints(name, Protocol::Tcp, "");
            select_endpoints(&states, false).into_iter().map(|it| it.address).collect()
        });
        Some(Arc::clone(endpoints))
    }

    fn port_not_found(&self, name: &'a str, requested: &ServiceBackendPort) -> BackendError<'a> {
        let requested = match service_backend_port::NUMBER.find(requested) {
            Some(number) => number.to_string(),
            None => format!("{:?}", service_backend_port::NAME.get(requested)),
        };
        let describe = |(number, name): (&u16, &&str)| match *name {
            "" => number.to_string(),
            name => format!("{number} ({name})"),
        };
        let listed: Vec<String> = self.names_by_number.iter().take(MAX_LISTED_PORTS).map(describe).collect();
        let more = if self.names_by_number.len() > MAX_LISTED_PORTS { " and more" } else { "" };
        BackendError::PortNotFound { name, requested, available: listed.join(", ") + more }
    }
}
