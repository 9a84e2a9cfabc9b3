//! The addresses that no node gets a server certificate for.
//!
//! A certificate names no port. Clients take whoever has one for a master's address for that master.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use xebec_apimachinery::ip::DualStackCidr;

/// The addresses at which clients expect a master, a Service or a pod.
pub(crate) struct ReservedAddresses(Vec<IpNet>);

impl ReservedAddresses {
    /// Takes the masters' ports as `host:port`, and the cluster's networks.
    pub(crate) fn new(ports: &[String], networks: &[DualStackCidr]) -> Self {
        let hosts =
            ports.iter().filter_map(|port| Some(port.parse::<SocketAddr>().ok()?.ip().to_canonical()));
        Self(hosts.map(IpNet::from).chain(networks.iter().flat_map(|network| network.ranges())).collect())
    }

    /// Adds the addresses among the further names in the API's certificate.
    pub(crate) fn with_api_names(mut self, names: &[String]) -> Self {
        self.0.extend(names.iter().filter_map(|name| name.parse::<IpAddr>().ok()).map(IpNet::from));
        self
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        address.is_loopback()
            || address.is_unspecified()
            || self.0.iter().any(|network| network.contains(&address))
    }
}
