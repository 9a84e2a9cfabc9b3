//! The server's configuration, read from its pod's environment and ServiceAccount files.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use xebec_apimachinery::ip::{DualStackCidr, address_at};
use xebec_client::{InClusterConfig, InClusterError};
use xebec_service_routes::dns::{Name, ZoneSettings};

/// The host's resolvers, in a pod with `dnsPolicy: Default`.
const RESOLV_CONF: &str = "/etc/resolv.conf";
/// The position of the DNS Service's address in the Service network.
const SERVICE_OFFSET: u32 = 10;

/// The server's configuration.
#[derive(Clone, Debug)]
pub struct DnsConfig {
    /// How the API is reached.
    pub api: ApiAccess,
    /// The address for queries over UDP and TCP.
    pub listen: SocketAddr,
    /// The address for health checks.
    pub health: SocketAddr,
    /// The number of UDP threads.
    pub workers: usize,
    /// How long to serve after a stop request, until clients use other servers.
    pub drain: Duration,
    /// The parameters of the cluster's zone.
    pub zone: ZoneSettings,
    /// Addresses that lead back to this server.
    pub own_addresses: Vec<IpAddr>,
    /// The file with the resolvers for all other names.
    pub resolv_conf: PathBuf,
}

/// How the API is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ApiAccess {
    /// With the ServiceAccount of this pod.
    Pod(InClusterConfig),
    /// With a kubeconfig, outside a cluster.
    Kubeconfig(PathBuf),
}

/// Why the configuration in the environment is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// No master is configured.
    #[error(
        "none of KUBERNETES_SERVICE_HOST, XEBEC_SERVERS and KUBECONFIG is set: list the masters as host:port,host:port"
    )]
    NoServers,
    /// The address or the credentials of the masters are invalid.
    #[error(transparent)]
    Api(InClusterError),
    /// A variable has an invalid value.
    #[error("{variable}: expected {expected}, not {found:?}")]
    Invalid {
        /// The name of the variable.
        variable: &'static str,
        /// The expected value.
        expected: &'static str,
        /// The actual value.
        found: String,
    },
}

impl DnsConfig {
    /// Reads these variables through `lookup`:
    /// - `KUBECONFIG`, outside a cluster;
    /// - `XEBEC_SERVERS`, the masters, which are preferred to the Service `kubernetes`;
    /// - `XEBEC_CLUSTER_DOMAIN` (default cluster.local);
    /// - `XEBEC_SERVICE_CIDR` (10.43.0.0/16) and `XEBEC_POD_CIDR` (10.42.0.0/16);
    /// - `XEBEC_DNS_LISTEN` (port 53) and `XEBEC_DNS_HEALTH` (port 8080);
    /// - `XEBEC_DNS_RESOLV_CONF` (/etc/resolv.conf);
    /// - `POD_IP`.
    ///
    /// # Errors
    /// [`ConfigError`] names the variable.
    pub fn from_environment(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        let text = |variable: &str, default: &str| lookup(variable).unwrap_or_else(|| default.to_owned());
        let network = |variable, default| {
            let found = text(variable, default);
            let expected = "a network such as 10.43.0.0/16";
            found.parse::<DualStackCidr>().map_err(|_| ConfigError::Invalid { variable, expected, found })
        };
        let address = |variable, default: SocketAddr| {
            let found = text(variable, &default.to_string());
            let expected = "an address and a port such as 0.0.0.0:53";
            found.parse().map_err(|_| ConfigError::Invalid { variable, expected, found })
        };
        let services = network("XEBEC_SERVICE_CIDR", "10.43.0.0/16")?;
        let pods = network("XEBEC_POD_CIDR", "10.42.0.0/16")?;
        let pod_ip = lookup("POD_IP").and_then(|text| text.parse::<IpAddr>().ok());
        let service_ip = address_at(services.primary(), SERVICE_OFFSET);
        let own_addresses = std::iter::once(service_ip).chain(pod_ip).collect();
        Ok(Self {
            api: api(&lookup)?,
            listen: address("XEBEC_DNS_LISTEN", (pods.wildcard(), 53).into())?,
            health: address("XEBEC_DNS_HEALTH", (pods.wildcard(), 8080).into())?,
            workers: std::thread::available_parallelism().map_or(1, Into::into).min(MAX_WORKERS),
            drain: DRAIN_TIME,
            zone: zone(text("XEBEC_CLUSTER_DOMAIN", "cluster.local"), [services, pods])?,
            own_addresses,
            resolv_conf: PathBuf::from(text("XEBEC_DNS_RESOLV_CONF", RESOLV_CONF)),
        })
    }
}

/// Long enough for the proxies of all nodes to learn that the endpoint is terminating.
const DRAIN_TIME: Duration = Duration::from_secs(2);
/// One thread answers 100,000 queries a second, so a few are enough.
const MAX_WORKERS: usize = 4;

/// The configured masters, then the Service in front of them.
fn api(lookup: &impl Fn(&str) -> Option<String>) -> Result<ApiAccess, ConfigError> {
    if let Some(path) = lookup("KUBECONFIG").filter(|path| !path.is_empty()) {
        return Ok(ApiAccess::Kubeconfig(path.into()));
    }
    match InClusterConfig::from_environment(lookup) {
        Ok(pod) => Ok(ApiAccess::Pod(pod)),
        Err(InClusterError::NoServers) => Err(ConfigError::NoServers),
        Err(error) => Err(ConfigError::Api(error)),
    }
}

fn zone(domain: String, networks: [DualStackCidr; 2]) -> Result<ZoneSettings, ConfigError> {
    let parse_names =
        || Some((Name::parse(&domain)?, Name::parse(&format!("kube-dns.kube-system.svc.{domain}"))?));
    let variable = "XEBEC_CLUSTER_DOMAIN";
    let expected = "a domain name such as cluster.local";
    let Some((domain, server)) = parse_names() else {
        return Err(ConfigError::Invalid { variable, expected, found: domain });
    };
    Ok(ZoneSettings {
        domain,
        server,
        networks: networks.into_iter().flat_map(DualStackCidr::ranges).collect(),
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn read(pairs: &[(&str, &str)]) -> Result<DnsConfig, ConfigError> {
        DnsConfig::from_environment(|key| pairs.iter().find(|(k, _)| *k == key).map(|(_, v)| (*v).to_owned()))
    }

    #[test]
    fn errors_name_the_variable() {
        let service = ("KUBERNETES_SERVICE_HOST", "10.43.0.1");
        let config = read(&[service, ("XEBEC_SERVERS", "a:1, b:2,"), ("POD_IP", "10.42.0.7")]);
        let config = config.expect("a valid configuration");
        assert_matches!(&config.api, ApiAccess::Pod(pod) if pod.servers().len() == 3, "{:?}", config.api);
        let outside = read(&[service, ("KUBECONFIG", "/admin")]).expect("a valid configuration");
        assert_eq!(outside.api, ApiAccess::Kubeconfig("/admin".into()));
        assert_eq!(
            config.own_addresses.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["10.43.0.10", "10.42.0.7"]
        );
        assert_eq!(config.zone.server.to_string(), "kube-dns.kube-system.svc.cluster.local.");
        let error = read(&[service, ("XEBEC_POD_CIDR", "10/8")]).expect_err("an invalid network");
        assert_eq!(
            error.to_string(),
            "XEBEC_POD_CIDR: expected a network such as 10.43.0.0/16, not \"10/8\""
        );
        let error = read(&[service, ("XEBEC_CLUSTER_DOMAIN", "a..b")]).expect_err("no domain");
        assert!(error.to_string().starts_with("XEBEC_CLUSTER_DOMAIN: expected a domain name"), "{error}");
        assert_matches!(read(&[]), Err(ConfigError::NoServers));
    }
}
