//! Decides how packets reach the pods of each other node, and how large they may be. Pure.
//!
//! Two nodes must come to the same decision, because a node without tunnel peers has no tunnel
//! device. They use the tunnel if both ask for it, or if a router is between them. Pod ranges of another IP
//! family than the nodes' addresses always use it.

use std::net::IpAddr;

use ipnet::IpNet;
use xebec_apimachinery::ip::IpFamily;

/// The MTU of Ethernet, for a path that cannot be measured.
pub(super) const DEFAULT_MTU: u32 = 1500;
/// The outer UDP and VXLAN headers, and the inner Ethernet header.
const TUNNEL_OVERHEAD: u32 = 30;
/// The UDP header, and the header and tag of WireGuard.
const WIREGUARD_OVERHEAD: u32 = 40;
/// Below it, an interface loses its IPv6 addresses.
pub(super) const MIN_IPV6_MTU: u32 = 1280;
/// Every IPv4 host accepts packets of this size.
const MIN_MTU: u32 = 576;
/// The size of jumbo frames.
const MAX_MTU: u32 = 9000;

/// The way to another node.
#[derive(Clone, Copy)]
pub(super) struct PeerPath {
    pub(super) range: IpNet,
    pub(super) node: IpAddr,
    pub(super) asks_for_tunnel: bool,
    pub(super) is_behind_router: bool,
    pub(super) is_encrypted: bool,
    pub(super) mtu: Option<u32>,
}

/// The pod CIDRs of other nodes with the nodes' addresses, by the way to them.
#[derive(Debug, Default)]
pub(super) struct RoutePlan {
    pub(super) direct: Vec<(IpNet, IpAddr)>,
    pub(super) tunneled: Vec<(IpNet, IpAddr)>,
    pub(super) encrypted: Vec<(IpNet, IpAddr)>,
    /// The pod network, if no packet for it may take the default route.
    pub(super) closed: Vec<IpNet>,
    /// The MTU of the tunnel and of new pods. Older pods learn it by ICMP from their own node.
    pub(super) mtu: u32,
}

/// Plans the routes of a node. `own_mtu` is the MTU of the interface with the node's address.
pub(super) fn plan_routes(
    asks_for_tunnel: bool,
    family: IpFamily,
    own_mtu: Option<u32>,
    peers: &[PeerPath],
) -> RoutePlan {
    let mut plan = RoutePlan::default();
    for peer in peers {
        let is_other_family = !IpFamily::of(peer.node).has(peer.range.addr());
        let uses_tunnel =
            peer.is_behind_router || is_other_family || (asks_for_tunnel && peer.asks_for_tunnel);
        let routes = if peer.is_encrypted {
            &mut plan.encrypted
        } else if uses_tunnel {
            &mut plan.tunneled
        } else {
            &mut plan.direct
        };
        routes.push((peer.range, peer.node));
    }
    let path_mtu = peers.iter().filter_map(|peer| peer.mtu).chain(own_mtu).min().unwrap_or(DEFAULT_MTU);
    // A single node leaves room too: its pods still run when a second node joins.
    let overhead = if !plan.encrypted.is_empty() {
        family.pick(20, 40) + WIREGUARD_OVERHEAD
    } else if asks_for_tunnel || !plan.tunneled.is_empty() {
        family.pick(20, 40) + TUNNEL_OVERHEAD
    } else {
        0
    };
    plan.mtu = path_mtu.saturating_sub(overhead).clamp(MIN_MTU, MAX_MTU);
    plan
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(asks_for_tunnel: bool, is_behind_router: bool, mtu: Option<u32>) -> PeerPath {
        PeerPath {
            range: IpNet::default(),
            node: IpAddr::from([192, 0, 2, 2]),
            asks_for_tunnel,
            is_encrypted: false,
            is_behind_router,
            mtu,
        }
    }

    #[test]
    fn both_nodes_choose_the_same_way() {
        for (one, other, router, tunnels) in [
            (true, true, false, 1),
            (true, false, false, 0),
            (false, false, false, 0),
            (true, false, true, 1),
            (false, false, true, 1),
        ] {
            for (own, remote) in [(one, other), (other, one)] {
                let plan = plan_routes(own, IpFamily::V4, None, &[peer(remote, router, None)]);
                assert_eq!(
                    (plan.tunneled.len(), plan.direct.len()),
                    (tunnels, 1 - tunnels),
                    "{own} {remote} {router}"
                );
            }
        }
    }

    #[test]
    fn narrowest_path_sets_the_mtu() {
        assert_eq!(plan_routes(true, IpFamily::V4, None, &[]).mtu, 1450);
        assert_eq!(plan_routes(true, IpFamily::V4, Some(9001), &[]).mtu, 8951);
        assert_eq!(plan_routes(false, IpFamily::V4, Some(1460), &[peer(true, false, Some(1460))]).mtu, 1460);
        assert_eq!(plan_routes(false, IpFamily::V4, Some(1500), &[peer(false, true, Some(1280))]).mtu, 1230);
        assert_eq!(plan_routes(true, IpFamily::V4, Some(0), &[]).mtu, MIN_MTU);
    }
}
