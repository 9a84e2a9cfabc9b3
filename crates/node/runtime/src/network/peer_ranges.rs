//! Selects which pod CIDRs of other nodes to route. Pure.
//!
//! A Node object can contain any value, and this host's traffic depends on it. A CIDR is therefore
//! rejected if it is invalid, outside the cluster's pod network, or overlaps with that of another
//! node. Other nodes are not affected.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use xebec_apimachinery::ip::{DualStackCidr, IpFamily, overlaps};

use super::pod_range;

/// The accepted CIDRs with the addresses of their nodes, and the reasons for the rejected ones.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct PeerRanges {
    pub(super) routed: Vec<(IpNet, IpAddr)>,
    pub(super) rejected: Vec<String>,
}

/// Selects the CIDRs to route. If two overlap, the first one is accepted. `cluster` is the
/// cluster's pod network, if it is known.
pub(super) fn select_routable(
    own: &[IpNet],
    cluster: Option<DualStackCidr>,
    peers: &[(String, IpAddr)],
) -> PeerRanges {
    // If the cluster's pod network was changed, existing nodes keep their old CIDRs.
    let cluster = cluster.filter(|cluster| own.iter().all(|range| is_inside(*range, *cluster)));
    let mut taken: BTreeMap<IpNet, String> =
        own.iter().map(|range| (*range, "this node".to_owned())).collect();
    let mut chosen = PeerRanges::default();
    for (text, node) in peers {
        match check(text, cluster, &taken) {
            // This node does not have the family yet.
            Ok(range)
                if !own.is_empty()
                    && own.iter().all(|own| own.addr().is_ipv4() != range.addr().is_ipv4()) => {}
            Ok(range) => {
                taken.insert(range, format!("the node at {node}"));
                chosen.routed.push((range, *node));
            }
            Err(reason) => chosen.rejected.push(format!("the range of the node at {node}: {reason}")),
        }
    }
    chosen
}

/// A master that has not been restarted does not know of a new family.
fn is_inside(range: IpNet, cluster: DualStackCidr) -> bool {
    cluster.range(IpFamily::of(range.addr())).is_none_or(|cluster| cluster.contains(&range))
}

fn check(
    text: &str,
    cluster: Option<DualStackCidr>,
    taken: &BTreeMap<IpNet, String>,
) -> Result<IpNet, String> {
    let range = pod_range::parse(text)?;
    if let Some(cluster) = cluster.filter(|cluster| !is_inside(range, *cluster)) {
        return Err(format!("{range} is outside the cluster's pod network {cluster}"));
    }
    // The accepted CIDRs do not overlap, so only the adjacent ones can overlap with this one.
    let adjacent = taken.range(..=range).next_back().into_iter().chain(taken.range(range..).next());
    match adjacent.into_iter().find(|(other, _)| overlaps(range, **other)) {
        Some((other, owner)) => Err(format!("{range} overlaps {other}, the range of {owner}")),
        None => Ok(range),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn net(text: &str) -> IpNet {
        text.parse().expect("a range")
    }

    fn show(own: &[&str], cluster: Option<&str>, peers: &[&str]) -> String {
        let own: Vec<IpNet> = own.iter().map(|text| net(text)).collect();
        let peers =
            (1..).zip(peers).map(|(host, text)| ((*text).to_owned(), IpAddr::from([192, 0, 2, host])));
        let chosen =
            select_routable(&own, cluster.and_then(|text| text.parse().ok()), &peers.collect::<Vec<_>>());
        let routed = chosen.routed.iter().map(|(range, node)| format!("{range} via {node}\n"));
        routed.chain(chosen.rejected.iter().map(|reason| format!("{reason}\n"))).collect()
    }

    #[test]
    fn invalid_range_affects_only_its_node() {
        let peers = [
            "nonsense",
            "10.42.2.0/24",
            "10.42.3.1/24",
            "0.0.0.0/0",
            "192.0.2.0/24",
            "10.42.1.128/25",
            "10.42.0.0/16",
            "10.42.2.0/24",
            "10.42.2.64/26",
            "fd00::/64",
            "10.42.4.0/24",
        ];
        expect![[r#"
            10.42.2.0/24 via 192.0.2.2
            10.42.4.0/24 via 192.0.2.11
            the range of the node at 192.0.2.1: "nonsense" is not a range such as 10.42.1.0/24
            the range of the node at 192.0.2.3: "10.42.3.1/24" has host bits set
            the range of the node at 192.0.2.4: 0.0.0.0/0 is outside the cluster's pod network 10.42.0.0/16
            the range of the node at 192.0.2.5: 192.0.2.0/24 is outside the cluster's pod network 10.42.0.0/16
            the range of the node at 192.0.2.6: 10.42.1.128/25 overlaps 10.42.1.0/24, the range of this node
            the range of the node at 192.0.2.7: 10.42.0.0/16 overlaps 10.42.1.0/24, the range of this node
            the range of the node at 192.0.2.8: 10.42.2.0/24 overlaps 10.42.2.0/24, the range of the node at 192.0.2.2
            the range of the node at 192.0.2.9: 10.42.2.64/26 overlaps 10.42.2.0/24, the range of the node at 192.0.2.2
        "#]]
        .assert_eq(&show(&["10.42.1.0/24"], Some("10.42.0.0/16"), &peers));
    }

    #[test]
    fn old_ranges_stay_routed_after_the_cluster_cidr_changes() {
        let peers = ["10.42.2.0/24", "10.50.0.0/24"];
        let output = show(&["10.42.1.0/24"], Some("10.50.0.0/16"), &peers);
        assert_eq!(output, "10.42.2.0/24 via 192.0.2.1\n10.50.0.0/24 via 192.0.2.2\n");
        assert_eq!(show(&["10.42.1.0/24"], None, &peers), output);
    }
}
