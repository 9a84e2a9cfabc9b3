//! What the ingress knows of a client.

use std::net::IpAddr;
use std::sync::Arc;

use http::HeaderValue;
use xebec_ingress_routes::gateway::Arrival;

use crate::access::client_certificates::PresentedChain;
use crate::downstream::client_slots::ConnectionLoad;

/// The client of a request.
#[derive(Clone, Debug)]
pub(crate) struct ClientInfo {
    pub(crate) ip: IpAddr,
    pub(crate) certificate: Option<Arc<PresentedChain>>,
    /// The address as a header value, formatted once per connection.
    pub(crate) address: HeaderValue,
    pub(crate) arrival: Arc<Arrival>,
    /// The trusted load balancer that sends requests for its clients, if there is one.
    pub(crate) load_balancer: Option<IpAddr>,
    pub(crate) connection_load: ConnectionLoad,
}

impl ClientInfo {
    pub(crate) fn new(ip: IpAddr, arrival: Arc<Arrival>, connection_load: ConnectionLoad) -> Self {
        let address = HeaderValue::try_from(ip.to_string());
        Self {
            address: address.expect("an IP address is a valid header value"),
            arrival,
            ip,
            certificate: None,
            load_balancer: None,
            connection_load,
        }
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.arrival.server_name.is_some()
    }

    /// The address as text, for the log.
    pub(crate) fn text(&self) -> &str {
        self.address.to_str().unwrap_or("-")
    }
}
