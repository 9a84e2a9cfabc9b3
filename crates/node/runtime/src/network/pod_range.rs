//! A node's pod CIDR, such as `10.42.1.0/24`.

use std::net::IpAddr;

use ipnet::IpNet;
use xebec_apimachinery::ip::{address_at, to_bits};

/// Pods use no more of a range.
const MAX_OFFSET: u32 = 0xffff;

/// Parses a CIDR. Rejects host bits, since the kernel would reject the route.
pub(super) fn parse(text: &str) -> Result<IpNet, String> {
    let range = text.parse::<IpNet>().map_err(|_| format!("{text:?} is not a range such as 10.42.1.0/24"))?;
    if range != range.trunc() {
        return Err(format!("{text:?} has host bits set"));
    }
    Ok(range)
}

/// The smallest range that contains both.
pub(super) fn common_supernet(one: IpNet, other: IpNet) -> IpNet {
    std::iter::successors(Some(one), IpNet::supernet).find(|range| range.contains(&other)).unwrap_or_default()
}

/// The addresses for pods: all except the first, the last, and the second, which is reserved for
/// the node.
pub(super) fn pod_addresses(range: IpNet) -> impl ExactSizeIterator<Item = IpAddr> {
    let last = u32::try_from(to_bits(range.hostmask())).unwrap_or(u32::MAX).min(MAX_OFFSET);
    (2..last).map(move |offset| address_at(range, offset))
}

/// The number of addresses for pods in a node's range. `None` if the node cannot use the range.
#[must_use]
pub fn count_pod_addresses(range: &str) -> Option<usize> {
    Some(pod_addresses(parse(range).ok()?).len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_checked() {
        let show = |text: &str| match parse(text) {
            Ok(range) => range.to_string(),
            Err(message) => message,
        };
        let output = ["10.42.1.0/24", "0.0.0.0/0", "10.42.1.1/24", "10.42.1.0/33", "x"].map(show);
        expect_test::expect![[r#"
            10.42.1.0/24
            0.0.0.0/0
            "10.42.1.1/24" has host bits set
            "10.42.1.0/33" is not a range such as 10.42.1.0/24
            "x" is not a range such as 10.42.1.0/24
        "#]]
        .assert_eq(&(output.join("\n") + "\n"));
    }

    #[test]
    fn first_second_and_last_address_are_reserved() {
        let addresses = |text: &str| -> Vec<String> {
            pod_addresses(parse(text).expect("a range")).map(|ip| ip.to_string()).collect()
        };
        assert_eq!(
            addresses("10.42.1.8/29"),
            ["10.42.1.10", "10.42.1.11", "10.42.1.12", "10.42.1.13", "10.42.1.14"]
        );
        assert_eq!(addresses("255.255.255.252/30"), ["255.255.255.254"]);
        let small = ["10.42.1.0/31", "10.42.1.0/32", "255.255.255.254/31", "255.255.255.255/32"];
        assert!(small.iter().all(|text| addresses(text).is_empty()));
    }
}
