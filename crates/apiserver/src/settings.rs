//! The configuration of an API server.

pub(crate) mod pod_security_defaults;

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use ipnet::{IpAdd as _, IpNet, Ipv4Net};
use tokio_util::sync::CancellationToken;

use crate::PodSecurityDefaults;
use crate::audit::AuditLog;
use crate::authentication::login::{OidcProvider, TokenWebhook};
use crate::authentication::service_account::TokenKeys;
use crate::clock::{Clock, IdGenerator, RandomIds, SystemClock};

const DEFAULT_POD_CIDR: AddressRange =
    AddressRange(IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(10, 42, 0, 0), 16)));
const DEFAULT_SERVICE_CIDR: ServiceRange = ServiceRange(Ipv4Net::new_assert(Ipv4Addr::new(10, 43, 0, 0), 16));

/// The cluster-wide settings, and the injected clock and ids.
pub struct ApiServerSettings {
    /// The cluster domain, such as `cluster.local`.
    pub cluster_domain: String,
    /// The range of ClusterIPs.
    pub service_cidr: ServiceRange,
    /// The range of NodePorts.
    pub node_ports: RangeInclusive<u16>,
    /// The range of pod addresses.
    pub pod_cidr: AddressRange,
    /// The ranges that `externalIPs` of Services must be in; `None` allows all addresses.
    pub external_ip_ranges: Option<Vec<AddressRange>>,
    /// The Pod Security levels of namespaces without labels.
    pub pod_security: PodSecurityDefaults,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// The id generator.
    pub ids: Arc<dyn IdGenerator>,
    /// The keys that sign and verify ServiceAccount tokens, if they are known at start.
    pub token_keys: Option<TokenKeys>,
    /// The OpenID provider whose tokens log in.
    pub oidc: Option<OidcProvider>,
    /// The webhook that authenticates all other foreign tokens.
    pub token_webhook: Option<TokenWebhook>,
    /// The audit log.
    pub audit_log: Option<Arc<AuditLog>>,
    /// The number of concurrent requests that the priority levels share.
    pub seats: usize,
    /// The maximum number of bodies that are being received, and separately of refusals that are decided
    /// again. More requests wait and are then refused.
    pub max_in_flight: usize,
    /// Ends every watch.
    pub shutdown: CancellationToken,
}

impl fmt::Debug for ApiServerSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiServerSettings")
            .field("cluster_domain", &self.cluster_domain)
            .field("service_cidr", &self.service_cidr)
            .field("node_ports", &self.node_ports)
            .finish_non_exhaustive()
    }
}

impl Default for ApiServerSettings {
    fn default() -> Self {
        Self {
            cluster_domain: "cluster.local".into(),
            service_cidr: DEFAULT_SERVICE_CIDR,
            node_ports: 30_000..=32_767,
            pod_cidr: DEFAULT_POD_CIDR,
            external_ip_ranges: None,
            pod_security: PodSecurityDefaults::default(),
            clock: Arc::new(SystemClock),
            ids: Arc::new(RandomIds),
            token_keys: None,
            oidc: None,
            token_webhook: None,
            audit_log: None,
            seats: 800,
            max_in_flight: 400,
            shutdown: CancellationToken::new(),
        }
    }
}

/// Reads the text file that a key of the configuration names.
pub(crate) fn read_configured_file(key: &str, path: &Path) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|error| format!("{key} = {path:?}: {error}"))?;
    xebec_files::text_file::decode(bytes).map_err(|error| format!("{key} = {path:?}: {error}"))
}

/// An IPv4 or IPv6 network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange(IpNet);

/// The error for an invalid network.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not an address range such as 203.0.113.0/24")]
pub struct AddressRangeError {
    text: String,
}

impl std::str::FromStr for AddressRange {
    type Err = AddressRangeError;

    /// Drops the bits after the prefix.
    fn from_str(text: &str) -> Result<Self, AddressRangeError> {
        let range = text.parse::<IpNet>().map(|range| Self(range.trunc()));
        range.map_err(|_| AddressRangeError { text: text.to_owned() })
    }
}

impl AddressRange {
    /// Whether the range contains an address.
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The IPv4 network of ClusterIPs: between /8 and /30, without bits after its prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceRange(Ipv4Net);

/// The error for an invalid range.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not an IPv4 range between /8 and /30 such as 10.43.0.0/16")]
pub struct ServiceRangeError {
    text: String,
}

impl std::str::FromStr for ServiceRange {
    type Err = ServiceRangeError;

    fn from_str(text: &str) -> Result<Self, ServiceRangeError> {
        let fits = |range: &Ipv4Net| (8..=30).contains(&range.prefix_len()) && *range == range.trunc();
        let range = text.parse::<Ipv4Net>().ok().filter(fits);
        range.map(Self).ok_or_else(|| ServiceRangeError { text: text.to_owned() })
    }
}

impl ServiceRange {
    /// The number of addresses.
    #[must_use]
    pub fn size(self) -> u32 {
        1 << (32 - u32::from(self.0.prefix_len()))
    }

    /// Whether the range contains an address.
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        IpNet::V4(self.0).contains(&address)
    }

    /// The address at an offset from the first one.
    #[must_use]
    pub fn at(self, offset: u32) -> Ipv4Addr {
        self.0.network().saturating_add(offset)
    }

    /// The offset of an address, if the range contains it and it is neither the first nor the last
    /// address.
    #[must_use]
    pub fn offset(self, address: Ipv4Addr) -> Option<u32> {
        let offset = u32::from(address).checked_sub(u32::from(self.0.network()))?;
        (offset > 0 && offset < self.size() - 1).then_some(offset)
    }
}

impl fmt::Display for ServiceRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_validated() {
        let range: ServiceRange = "10.43.0.0/16".parse().expect("a range");
        assert_eq!(range.at(10), Ipv4Addr::new(10, 43, 0, 10));
        assert_eq!(range.offset(Ipv4Addr::new(10, 43, 1, 0)), Some(256));
        assert_eq!(range.offset(Ipv4Addr::new(10, 43, 0, 0)), None);
        assert_eq!(range.offset(Ipv4Addr::new(10, 43, 255, 255)), None);
        assert_eq!(range.offset(Ipv4Addr::new(10, 44, 0, 1)), None);
        for text in ["10.43.0.1/16", "10.43.0.0", "10.43.0.0/33", "10.43.0.0/31", "x/16"] {
            assert!(text.parse::<ServiceRange>().is_err(), "{text}");
        }
    }
}
