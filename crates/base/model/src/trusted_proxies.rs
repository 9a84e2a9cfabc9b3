//! The load balancers that may tell the ingress who their clients are.

use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// The annotation of the ingress's Service: addresses and networks, separated by commas.
pub const TRUSTED_PROXIES: &str = "ingress.xebec.io/trusted-proxies";
/// The ingress searches the list for every connection.
const MAX_NETWORKS: usize = 256;

/// The networks of trusted load balancers. The default trusts nobody.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrustedProxies(Vec<IpNet>);

/// Why a list of trusted proxies is invalid.
#[derive(Debug, thiserror::Error)]
pub enum TrustedProxiesError {
    /// An entry is malformed.
    #[error("{0:?} is not an address or a network: write a list such as 192.0.2.7,198.51.100.0/24")]
    Entry(String),
    /// The list is too long.
    #[error("must have at most {MAX_NETWORKS} entries: combine addresses into networks")]
    TooMany,
}

impl TrustedProxies {
    /// Whether an address belongs to a trusted load balancer.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(&address.to_canonical()))
    }
}

impl FromStr for TrustedProxies {
    type Err = TrustedProxiesError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        if entries.clone().count() > MAX_NETWORKS {
            return Err(TrustedProxiesError::TooMany);
        }
        entries.map(parse_network).collect::<Result<_, _>>().map(Self)
    }
}

fn parse_network(entry: &str) -> Result<IpNet, TrustedProxiesError> {
    let network = entry.parse::<IpNet>().or_else(|_| entry.parse::<IpAddr>().map(IpNet::from));
    network.map_err(|_| TrustedProxiesError::Entry(entry.to_owned()))
}
