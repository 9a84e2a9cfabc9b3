//! IP families, and networks with a range of each.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use ipnet::IpNet;

/// A version of IP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum IpFamily {
    /// IPv4.
    #[default]
    V4,
    /// IPv6.
    V6,
}

impl IpFamily {
    /// Both families.
    pub const BOTH: [Self; 2] = [Self::V4, Self::V6];

    /// The family of an address.
    #[must_use]
    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }

    /// Reads the name in API objects.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::BOTH.into_iter().find(|family| family.name() == name)
    }

    /// The name in API objects.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.pick("IPv4", "IPv6")
    }

    /// The value for this family.
    pub fn pick<T>(self, for_ipv4: T, for_ipv6: T) -> T {
        match self {
            Self::V4 => for_ipv4,
            Self::V6 => for_ipv6,
        }
    }

    /// The family that this is not.
    #[must_use]
    pub fn other(self) -> Self {
        self.pick(Self::V6, Self::V4)
    }

    /// Whether an address is of this family.
    #[must_use]
    pub fn has(self, address: IpAddr) -> bool {
        Self::of(address) == self
    }

    /// `None` unless the text is an address of this family.
    #[must_use]
    pub fn parse_address(self, text: &str) -> Option<IpAddr> {
        text.parse().ok().filter(|address| self.has(*address))
    }

    /// `0.0.0.0` or `::`.
    #[must_use]
    pub fn unspecified(self) -> IpAddr {
        self.pick(Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into())
    }

    /// `127.0.0.1` or `::1`.
    #[must_use]
    pub fn loopback(self) -> IpAddr {
        self.pick(Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into())
    }

    /// The address with these low bits.
    #[must_use]
    pub fn address(self, bits: u128) -> IpAddr {
        self.pick(Ipv4Addr::from_bits(bits as u32).into(), Ipv6Addr::from_bits(bits).into())
    }
}

/// An address as a number.
#[must_use]
pub fn to_bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// An address as it is in a packet.
#[must_use]
pub fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().into(),
        IpAddr::V6(address) => address.octets().into(),
    }
}

/// The reverse of [`octets`].
#[must_use]
pub fn from_octets(octets: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(octets)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from))
        .ok()
}

/// The address at an offset from the start of a network.
#[must_use]
pub fn address_at(network: IpNet, offset: u32) -> IpAddr {
    IpFamily::of(network.addr()).address(to_bits(network.network()).saturating_add(offset.into()))
}

/// Whether two networks share an address.
#[must_use]
pub fn overlaps(one: IpNet, other: IpNet) -> bool {
    one.contains(&other) || other.contains(&one)
}

/// Whether an address means the host itself, its link, or many hosts at once.
#[must_use]
pub fn is_special(address: IpAddr) -> bool {
    let is_special_in_family = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local() || address.to_ipv4_mapped().is_some(),
    };
    is_special_in_family || address.is_unspecified() || address.is_loopback() || address.is_multicast()
}

/// Checks the key `external_address` of a host whose own address is `own`.
///
/// # Errors
/// No NAT could lead from that address to `own`.
pub fn check_external_address(external: Option<IpAddr>, own: IpAddr) -> Result<(), String> {
    let family = IpFamily::of(own);
    match external {
        Some(external) if is_special(external) || !family.has(external) => Err(format!(
            "external_address = \"{external}\": expected the {} address at which other networks reach this host",
            family.name()
        )),
        _ => Ok(()),
    }
}

/// `host:port`, with brackets around an IPv6 address.
pub fn join_host_port(host: &str, port: impl fmt::Display) -> String {
    if host.parse::<Ipv6Addr>().is_ok() { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// A range, or one of each family: `10.42.0.0/16,fd42::/48`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DualStackCidr {
    primary: IpNet,
    secondary: Option<IpNet>,
}

/// Text that is no [`DualStackCidr`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a CIDR such as \"10.42.0.0/16\", or one of each family such as \"10.42.0.0/16,fd42::/48\"")]
pub struct InvalidCidr;

impl DualStackCidr {
    /// A single IPv4 range.
    ///
    /// # Panics
    /// If the prefix is longer than 32.
    #[must_use]
    pub const fn from_ipv4(address: Ipv4Addr, prefix: u8) -> Self {
        Self { primary: IpNet::new_assert(IpAddr::V4(address), prefix), secondary: None }
    }

    /// The first range.
    #[must_use]
    pub fn primary(self) -> IpNet {
        self.primary
    }

    /// The ranges, the primary one first.
    pub fn ranges(self) -> impl Iterator<Item = IpNet> + Clone {
        std::iter::once(self.primary).chain(self.secondary)
    }

    /// The families of the ranges.
    pub fn families(self) -> impl Iterator<Item = IpFamily> + Clone {
        self.ranges().map(|range| IpFamily::of(range.addr()))
    }

    /// The range of a family.
    #[must_use]
    pub fn range(self, family: IpFamily) -> Option<IpNet> {
        self.ranges().find(|range| family.has(range.addr()))
    }

    /// Whether one of the ranges has the address.
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        self.ranges().any(|range| range.contains(&address))
    }

    /// Whether one of the ranges shares an address with a network.
    #[must_use]
    pub fn overlaps(self, network: IpNet) -> bool {
        self.ranges().any(|range| overlaps(range, network))
    }

    /// The address on which a server hears clients of all ranges. An IPv6 socket takes IPv4 too.
    #[must_use]
    pub fn wildcard(self) -> IpAddr {
        self.families().max().unwrap_or_default().unspecified()
    }
}

impl FromStr for DualStackCidr {
    type Err = InvalidCidr;

    /// Drops the bits after the prefixes.
    fn from_str(text: &str) -> Result<Self, InvalidCidr> {
        let mut ranges = text
            .splitn(2, ',')
            .map(|part| Ok(part.trim().parse::<IpNet>().map_err(|_| InvalidCidr)?.trunc()));
        let primary = ranges.next().ok_or(InvalidCidr)??;
        let secondary = ranges.next().transpose()?;
        match secondary.is_some_and(|other| other.addr().is_ipv4() == primary.addr().is_ipv4()) {
            true => Err(InvalidCidr),
            false => Ok(Self { primary, secondary }),
        }
    }
}

impl fmt::Display for DualStackCidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.primary)?;
        self.secondary.map_or(Ok(()), |range| write!(f, ",{range}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_has_at_most_one_range_of_each_family() {
        let read = |text: &str| text.parse::<DualStackCidr>().map(|network| network.to_string());
        assert_eq!(read("FD42:0::1/48 , 10.42.0.1/16").as_deref(), Ok("fd42::/48,10.42.0.0/16"));
        for text in ["", "10.0.0.0/8,", "10.0.0.0/8,11.0.0.0/8", "10.0.0.0/8,fd00::/8,fc00::/8", "fd00::"] {
            assert_eq!(read(text), Err(InvalidCidr), "{text}");
        }
    }
}
