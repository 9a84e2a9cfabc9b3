//! The addresses that an administrator has set aside for load balancers.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use xebec_apimachinery::ip::{IpFamily, to_bits};

/// The holder of an address claims it several times a second.
const MAX_ADDRESSES: usize = 1024;

/// A set of addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AddressPool(BTreeSet<IpAddr>);

impl AddressPool {
    /// Reads single addresses, ranges such as `192.0.2.10-192.0.2.19`, and CIDRs. A CIDR gives no address that ends in .0 or .255.
    ///
    /// # Errors
    /// The invalid entry, and how to correct it.
    pub fn parse(entries: &[String]) -> Result<Self, String> {
        let mut addresses = BTreeSet::new();
        for entry in entries {
            let (first, last) = parse_bounds(entry).ok_or_else(|| {
                format!("{entry:?} is no address, CIDR or range such as \"192.0.2.10-192.0.2.19\"")
            })?;
            let is_usable =
                |bits: &u128| first.is_ipv6() || !entry.contains('/') || !matches!(bits % 256, 0 | 255);
            addresses.extend(
                (to_bits(first)..=to_bits(last))
                    .filter(is_usable)
                    .take(MAX_ADDRESSES + 1)
                    .map(|bits| IpFamily::of(first).address(bits)),
            );
            if addresses.len() > MAX_ADDRESSES {
                return Err(format!(
                    "with {entry:?} it exceeds {MAX_ADDRESSES} addresses: choose a smaller range"
                ));
            }
        }
        Ok(Self(addresses))
    }

    /// Leaves out addresses that have another use.
    #[must_use]
    pub fn without(self, used: impl IntoIterator<Item = IpAddr>) -> Self {
        Self(&self.0 - &used.into_iter().collect())
    }

    /// In ascending order.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.0.iter().copied()
    }
}

fn parse_bounds(entry: &str) -> Option<(IpAddr, IpAddr)> {
    if let Ok(network) = entry.trim().parse::<IpNet>() {
        return Some((network.network(), network.broadcast()));
    }
    let (first, last) = entry.split_once('-').unwrap_or((entry, entry));
    let first: IpAddr = first.trim().parse().ok()?;
    Some((first, IpFamily::of(first).parse_address(last.trim()).filter(|last| first <= *last)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_addresses_ranges_or_small_networks() {
        let size = |entry: &str| AddressPool::parse(&[entry.to_owned()]).ok().map(|pool| pool.0.len());
        assert_eq!(
            ["192.0.2.7", "192.0.2.7 - 192.0.2.9", "192.0.2.240/28", "fd00::100/120"].map(size),
            [1, 3, 15, 256].map(Some)
        );
        assert_eq!(
            ["", "192.0.2.9-192.0.2.7", "192.0.2.7-9", "192.0.2.7-fd00::1", "::/0"].map(size),
            [None; 5]
        );
    }
}
