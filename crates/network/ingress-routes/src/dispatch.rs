//! Decides whether a client is served by a Gateway or by the Ingresses.
//!
//! Where both share a port, each host belongs to one side as a whole, so that neither opens a path that the other
//! protects. A route with the exact name comes first, then an Ingress that names the host, then any route, then
//! Ingresses without a host.

use std::sync::Arc;

use http::{Request, StatusCode};
use xebec_traffic::IngressFault;

use crate::gateway::{Arrival, GatewayPort, HTTP_POD_PORT, HTTPS_POD_PORT, PortProtocol, is_shared_port};
use crate::ingress_table::normalize_host;
use crate::{ErrorReason, IngressBackend, IngressTable};

impl IngressTable {
    /// What clients speak at a port of the pod. `None` if it is closed.
    #[must_use]
    pub fn protocol_at(&self, pod_port: u16) -> Option<PortProtocol> {
        match pod_port {
            HTTP_POD_PORT => Some(PortProtocol::Http),
            HTTPS_POD_PORT => Some(PortProtocol::Tls),
            _ => self.gateway_ports.get(&pod_port).map(|port| port.protocol),
        }
    }

    /// The port of the Gateway that a host belongs to.
    #[must_use]
    pub fn gateway_for(&self, pod_port: u16, host: &str) -> Option<&GatewayPort> {
        let port = self.gateway_ports.get(&pod_port)?;
        if !is_shared_port(pod_port) {
            return Some(port);
        }
        let host = normalize_host(host);
        let listener = port.listener(&host)?;
        (listener.names_host(&host) || (listener.has_routes_for(&host) && !self.names_host(&host)))
            .then_some(port)
    }

    /// Finds the backend for a request. `random` chooses among those of a rule.
    ///
    /// # Errors
    /// The error that the client gets.
    pub fn route(
        &self,
        arrival: &Arrival,
        host: &str,
        request: &Request<impl Sized>,
        random: u64,
    ) -> Result<&Arc<IngressBackend>, ErrorReason> {
        let backend = match self.gateway_for(arrival.pod_port, host) {
            Some(port) => port.find(arrival, host, request)?.and_then(|backends| backends.choose(random)),
            None if is_shared_port(arrival.pod_port) => {
                self.rules_at(arrival.pod_port).find(host, request.uri().path())?
            }
            None => None,
        };
        backend.ok_or(
            ErrorReason::new(StatusCode::NOT_FOUND, "no rule for this host and path")
                .with_fault(IngressFault::NoRule),
        )
    }

    /// The rule whose Ingress counts the requests for a host that match no path. `None` if no Ingress names the host.
    #[must_use]
    pub fn first_rule_of(&self, pod_port: u16, host: &str) -> Option<&Arc<IngressBackend>> {
        if !is_shared_port(pod_port) || self.gateway_for(pod_port, host).is_some() {
            return None;
        }
        self.rules_at(pod_port).narrowest_rules(&normalize_host(host)).first_rule.as_ref()
    }

    fn rules_at(&self, pod_port: u16) -> &Self {
        match &self.for_plain_http {
            Some(table) if pod_port == HTTP_POD_PORT => table,
            _ => self,
        }
    }
}
