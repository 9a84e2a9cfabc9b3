//! Names that encode addresses: `5.1.42.10.in-addr.arpa`, `….ip6.arpa`, and dashed pod names. Also
//! the reverse zones of the cluster's networks, for which it is authoritative.

use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;
use xebec_apimachinery::ip::{IpFamily, to_bits};

use super::name::{Labels, Name};

/// The reverse zone of one of the cluster's networks.
#[derive(Debug)]
pub(super) struct ReverseZone {
    network: IpNet,
    /// The zone of the network's whole labels, which contains the names of all its addresses.
    pub(super) name: Name,
}

impl ReverseZone {
    pub(super) fn for_network(network: IpNet) -> Self {
        let family = IpFamily::of(network.addr());
        let bits = to_bits(network.addr());
        let label_bits = family.pick(8, 4);
        let whole = (1..=network.prefix_len() / label_bits).rev();
        let digits =
            whole.map(|index| (bits >> (network.max_prefix_len() - index * label_bits)) % (1 << label_bits));
        let labels: Vec<String> =
            digits.map(|digit| family.pick(format!("{digit}"), format!("{digit:x}"))).collect();
        let labels = labels.iter().map(String::as_str).chain([family.pick("in-addr", "ip6"), "arpa"]);
        let name = Name::from_labels(labels.map(str::as_bytes)).expect("34 short labels at most");
        Self { network, name }
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.network.contains(&address)
    }
}

/// The address that a complete reverse name encodes.
pub(super) fn parse_reverse_name(labels: &Labels<'_>) -> Option<IpAddr> {
    let zone = labels.count().checked_sub(2)?;
    match (labels.get(zone), labels.get(zone + 1), zone) {
        (b"in-addr", b"arpa", 4) => {
            let mut octets = [0; 4];
            for (index, octet) in octets.iter_mut().rev().enumerate() {
                *octet = parse_octet(labels.get(index))?;
            }
            Some(IpAddr::from(octets))
        }
        (b"ip6", b"arpa", 32) => {
            let mut bits = 0_u128;
            for index in (0..32).rev() {
                let &[digit] = labels.get(index) else { return None };
                bits = bits << 4 | u128::from(char::from(digit).to_digit(16)?);
            }
            Some(IpAddr::V6(Ipv6Addr::from(bits)))
        }
        _ => None,
    }
}

/// Parses a decimal octet without leading zeros.
fn parse_octet(label: &[u8]) -> Option<u8> {
    let plain = label.first().is_some_and(u8::is_ascii_digit) && (label.len() == 1 || label[0] != b'0');
    if !plain {
        return None;
    }
    std::str::from_utf8(label).ok()?.parse().ok()
}

/// Parses the address in a pod's name: `10-42-1-5`, `fd00--5`.
pub(super) fn parse_dashed(label: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(label).ok()?;
    let v4 = || text.replace('-', ".").parse().map(IpAddr::V4).ok();
    let v6 = || text.replace('-', ":").parse().map(IpAddr::V6).ok();
    v4().or_else(v6)
}

/// Formats an address as a label.
pub(super) fn format_dashed(address: IpAddr) -> String {
    address.to_string().replace(['.', ':'], "-")
}
