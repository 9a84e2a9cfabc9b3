//! Resolves a port of a Service to one of its ready endpoints. This module is pure.

use xebec_apimachinery::object::Object;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{
    Endpoint, Protocol, ServicePort, ServiceType, endpoint, endpoint_port, endpoint_slice, object, pod,
    service, service_port, service_reference,
};
use xebec_state::State;

use super::Destination;
use super::destination::routable;
use crate::store::{codec, lookup};

const SLICES: &str = "discovery.k8s.io/endpointslices";

/// A port of a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServiceReference {
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// The number or the name of the port; `""` for a port without a name.
    pub(crate) port: String,
}

/// Why a Service has no destination.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EndpointError {
    #[error("service {0:?} not found")]
    ServiceNotFound(String),
    #[error("no service port {port:?} found for service {name:?}")]
    UnknownPort { name: String, port: String },
    #[error("no endpoints available for service {0:?}")]
    MissingEndpoints(String),
}

impl ServiceReference {
    /// Reads the `service` field of a webhook or an APIService.
    pub(crate) fn from_field(service: &xebec_model::ServiceReference) -> Self {
        Self {
            namespace: service_reference::NAMESPACE.get(service).to_owned(),
            name: service_reference::NAME.get(service).to_owned(),
            port: service_reference::PORT.find(service).unwrap_or(443).to_string(),
        }
    }

    /// The name that the server's certificate must have.
    pub(crate) fn host(&self) -> String {
        format!("{}.{}.svc", self.name, self.namespace)
    }

    /// The host and the port, as in a URL.
    pub(crate) fn authority(&self) -> String {
        format!("{}:{}", self.host(), self.port)
    }

    /// Picks a ready endpoint by `random`. External names and endpoints without a pod are direct
    /// destinations.
    pub(crate) fn resolve(&self, state: &State, random: u32) -> Result<Destination, EndpointError> {
        let service = lookup::find(state, "services", &self.namespace, &self.name)
            .ok_or_else(|| EndpointError::ServiceNotFound(self.name.clone()))?;
        let unknown_port = || EndpointError::UnknownPort { name: self.name.clone(), port: self.port.clone() };
        if service::spec::TYPE.is(&service, ServiceType::ExternalName) {
            let host = service::spec::EXTERNAL_NAME.get(&service).to_owned();
            return Ok(Destination::Direct { host, port: self.port.parse().map_err(|_| unknown_port())? });
        }
        let port =
            service::spec::PORTS.get(&service).find(|port| self.selects(port)).ok_or_else(unknown_port)?;
        let slices = self.slices(state);
        let mut endpoints: Vec<_> =
            slices.iter().flat_map(|slice| ready_endpoints(slice, service_port::NAME.get(port))).collect();
        let first = (random as usize).checked_rem(endpoints.len()).unwrap_or_default();
        endpoints.rotate_left(first);
        let found =
            endpoints.into_iter().find_map(|(endpoint, port)| self.destination(state, endpoint, port));
        found.ok_or_else(|| EndpointError::MissingEndpoints(self.name.clone()))
    }

    fn selects(&self, port: &ServicePort) -> bool {
        let has_number =
            self.port.parse::<u16>().is_ok_and(|number| service_port::PORT.find(port) == Some(number.into()));
        service_port::PROTOCOL.is(port, Protocol::Tcp)
            && (has_number || service_port::NAME.get(port) == self.port)
    }

    fn slices(&self, state: &State) -> Vec<Object> {
        // Searching the text is far cheaper than parsing the slices of other Services.
        let quoted_name = format!("\"{}\"", self.name);
        let entries = state.list(SLICES, Some(&self.namespace)).map(|(_, _, entry)| entry);
        entries
            .filter(|entry| str::from_utf8(&entry.value).is_ok_and(|json| json.contains(&quoted_name)))
            .filter_map(|entry| codec::decode(entry).ok())
            .filter(|slice| object::metadata::LABELS.get(slice).text(SERVICE_NAME) == self.name)
            .collect()
    }

    /// Only pods of the Service's own namespace count, whatever the slice claims.
    fn destination(&self, state: &State, endpoint: &Endpoint, port: u16) -> Option<Destination> {
        let address = endpoint::ADDRESSES.get(endpoint).next()?;
        if endpoint::target_ref::KIND.get(endpoint) != "Pod" {
            return Some(Destination::Direct { host: routable(address)?, port });
        }
        let pod = lookup::find(state, "pods", &self.namespace, endpoint::target_ref::NAME.find(endpoint)?)?;
        if pod::status::POD_IP.get(&pod) != address {
            return None;
        }
        Destination::from_pod(&pod, port)
    }
}

/// The ready endpoints of a slice, each with the number of the named port.
fn ready_endpoints<'a>(slice: &'a Object, name: &str) -> impl Iterator<Item = (&'a Endpoint, u16)> + use<'a> {
    let port = endpoint_slice::PORTS.get(slice).find(|port| endpoint_port::NAME.get(port) == name);
    let number = port.and_then(|port| u16::try_from(endpoint_port::PORT.find(port)?).ok());
    let endpoints = endpoint_slice::ENDPOINTS.get(slice);
    let ready = endpoints.filter(|endpoint| endpoint::conditions::READY.find(endpoint) != Some(false));
    ready.filter_map(move |endpoint| Some((endpoint, number?)))
}
