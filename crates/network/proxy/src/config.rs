//! The proxy's configuration, read from its pod's environment and ServiceAccount files.

use ipnet::IpNet;
use xebec_apimachinery::ip::DualStackCidr;
use xebec_client::{InClusterConfig, InClusterError};

/// The proxy's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyConfig {
    /// How to reach the masters. The Service `kubernetes` is not enough: it needs a working proxy.
    pub api: InClusterConfig,
    /// The name of this node. If it is empty, no endpoint counts as local.
    pub node_name: String,
    /// The network of ClusterIPs.
    pub service_cidr: DualStackCidr,
    /// The network of pods.
    pub pod_cidr: DualStackCidr,
}

/// Why the configuration in the environment is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The address or the credentials of the masters are missing.
    #[error(transparent)]
    Api(#[from] InClusterError),
    /// A variable is not a network.
    #[error("{variable}: expected a network such as 10.43.0.0/16, not {found:?}")]
    Network {
        /// The name of the variable.
        variable: &'static str,
        /// Its value.
        found: String,
    },
    /// The networks of Services and pods overlap.
    #[error("XEBEC_SERVICE_CIDR {services} and XEBEC_POD_CIDR {pods} overlap: pods would be unreachable")]
    Overlap {
        /// The network of ClusterIPs.
        services: DualStackCidr,
        /// The network of pods.
        pods: DualStackCidr,
    },
}

impl ProxyConfig {
    /// The networks of Services and pods, for each IP family that has both.
    pub(crate) fn networks(&self) -> impl Iterator<Item = (IpNet, IpNet)> {
        self.service_cidr
            .families()
            .filter_map(|family| self.service_cidr.range(family).zip(self.pod_cidr.range(family)))
    }

    /// Reads the API's address ([`InClusterConfig`]), `NODE_NAME`, `XEBEC_SERVICE_CIDR` (default
    /// 10.43.0.0/16) and `XEBEC_POD_CIDR` (default 10.42.0.0/16) through `lookup`.
    ///
    /// # Errors
    /// [`ConfigError`] names the variable.
    pub fn from_environment(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        let api = InClusterConfig::from_environment(&lookup)?;
        let services = service_cidr(&lookup)?;
        let pods = parse_network(&lookup, "XEBEC_POD_CIDR", "10.42.0.0/16")?;
        if services.ranges().any(|range| pods.overlaps(range)) {
            return Err(ConfigError::Overlap { services, pods });
        }
        let node_name = lookup("NODE_NAME").unwrap_or_default();
        Ok(Self { api, node_name, service_cidr: services, pod_cidr: pods })
    }
}

/// Reads only the network of ClusterIPs, which is all that [`clean_up`](crate::clean_up) needs.
///
/// # Errors
/// [`ConfigError`] names the variable.
pub fn service_cidr(lookup: impl Fn(&str) -> Option<String>) -> Result<DualStackCidr, ConfigError> {
    parse_network(lookup, "XEBEC_SERVICE_CIDR", "10.43.0.0/16")
}

/// Parses a network and clears its host bits.
fn parse_network(
    lookup: impl Fn(&str) -> Option<String>,
    variable: &'static str,
    default: &str,
) -> Result<DualStackCidr, ConfigError> {
    let found = lookup(variable).unwrap_or_else(|| default.to_owned());
    match found.parse::<DualStackCidr>() {
        Ok(network) => Ok(network),
        Err(_) => Err(ConfigError::Network { variable, found }),
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    #[test]
    fn errors_name_the_variable() {
        let read = |pairs: &[(&str, &str)]| {
            let pairs: Vec<(String, String)> =
                pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
            ProxyConfig::from_environment(|key| pairs.iter().find(|(k, _)| k == key).map(|(_, v)| v.clone()))
        };
        let config =
            read(&[("XEBEC_SERVERS", "a:1, b:2,"), ("NODE_NAME", "n1")]).expect("a valid configuration");
        assert_eq!((config.api.servers().len(), config.node_name.as_str()), (2, "n1"));
        assert!(config.service_cidr.contains(IpAddr::from([10, 43, 9, 9])));
        let network = service_cidr(|_| Some("10.43.9.9/16".to_owned())).expect("a network");
        assert_eq!(network.to_string(), "10.43.0.0/16");
        let error =
            read(&[("XEBEC_SERVERS", "a:1"), ("XEBEC_POD_CIDR", "10/8")]).expect_err("an invalid network");
        assert_eq!(
            error.to_string(),
            "XEBEC_POD_CIDR: expected a network such as 10.43.0.0/16, not \"10/8\""
        );
        let error = read(&[("XEBEC_SERVERS", "a:1"), ("XEBEC_POD_CIDR", "10.0.0.0/8")])
            .expect_err("the networks overlap");
        assert_eq!(
            error.to_string(),
            "XEBEC_SERVICE_CIDR 10.43.0.0/16 and XEBEC_POD_CIDR 10.0.0.0/8 overlap: pods would be unreachable"
        );
        assert!(read(&[]).expect_err("no servers").to_string().contains("XEBEC_SERVERS"));
    }
}
