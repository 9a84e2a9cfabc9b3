//! The backend of a rule: a Service port and its current endpoints.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde_json::Value;
use xebec_api::object::Object;

use crate::endpoints::{Protocol, SlicesByService, collect_endpoints, parse_protocol, select_endpoints};
use crate::json_fields::{list, text};

/// One port of a Service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IngressBackend {
    /// The namespace of the Service.
    pub namespace: String,
    /// The name of the Ingress that leads here.
    pub ingress: String,
    /// The name of the Service.
    pub service: String,
    /// The endpoints for requests. Empty if none is ready, or if the Service or port does not
    /// exist.
    pub endpoints: Vec<SocketAddr>,
    /// How long an endpoint may be silent; `None` for the default.
    pub read_timeout_seconds: Option<u32>,
}

/// The cluster's Services and slices, indexed by name.
pub(super) struct ServiceIndex<'a> {
    services: BTreeMap<(&'a str, &'a str), &'a Object>,
    slices: SlicesByService<'a>,
}

/// Why a backend was not found: the reason in CamelCase and a message.
pub(super) type BackendError = (&'static str, String);

impl<'a> ServiceIndex<'a> {
    pub(super) fn new<O: Borrow<Object>>(services: &'a [O], slices: &'a [O]) -> Self {
        let key = |object: &'a Object| (object.namespace(), object.name());
        let services = services.iter().map(Borrow::borrow).map(|service| (key(service), service)).collect();
        Self { services, slices: SlicesByService::new(slices) }
    }

    /// Finds the Service port that an Ingress names as `backend` in its namespace.
    pub(super) fn find(&self, namespace: &str, backend: &Value) -> Result<IngressBackend, BackendError> {
        let Some(reference) = backend.get("service") else {
            return Err((
                "UnsupportedBackend",
                "only Service backends are supported: specify a Service".to_owned(),
            ));
        };
        let name = text(reference, "name");
        let service = self.services.get(&(namespace, name));
        let Some(service) = service else {
            let message = format!(
                "service {name:?} does not exist in namespace {namespace:?}: create it, or specify another"
            );
            return Err(("ServiceNotFound", message));
        };
        if service.text(&["spec", "type"]) == "ExternalName" {
            let message = format!("service {name:?} is of type ExternalName: use a Service with endpoints");
            return Err(("UnsupportedBackend", message));
        }
        let requested = reference.get("port").unwrap_or(&Value::Null);
        let port = ports(service).find(|port| matches_port(port, requested));
        let Some(port) = port else { return Err(("PortNotFound", port_not_found(name, service, requested))) };
        Ok(IngressBackend {
            namespace: namespace.to_owned(),
            service: name.to_owned(),
            endpoints: self.endpoints(namespace, name, text(port, "name")),
            ..IngressBackend::default()
        })
    }

    /// Selects endpoints like the Service proxy, on all nodes.
    fn endpoints(&self, namespace: &str, service: &str, port_name: &str) -> Vec<SocketAddr> {
        let states =
            collect_endpoints(self.slices.for_service(namespace, service), port_name, Protocol::Tcp, "");
        select_endpoints(&states, false).into_iter().map(|endpoint| endpoint.address.into()).collect()
    }
}

fn port_not_found(name: &str, service: &Object, requested: &Value) -> String {
    let requested = match requested.get("number") {
        Some(number) => number.to_string(),
        None => format!("{:?}", text(requested, "name")),
    };
    let describe = |port: &Value| match (port.get("port").unwrap_or(&Value::Null), text(port, "name")) {
        (number, "") => number.to_string(),
        (number, name) => format!("{number} ({name})"),
    };
    let all: Vec<String> = ports(service).map(describe).collect();
    format!("service {name:?} has no TCP port {requested}: it has {}", all.join(", "))
}

fn ports(service: &Object) -> impl Iterator<Item = &Value> {
    list(service, &["spec", "ports"]).filter(|port| parse_protocol(port) == Some(Protocol::Tcp))
}

fn matches_port(port: &Value, requested: &Value) -> bool {
    match requested.get("number") {
        Some(number) => port.get("port") == Some(number),
        None => !text(requested, "name").is_empty() && text(port, "name") == text(requested, "name"),
    }
}
