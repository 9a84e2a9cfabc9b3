//! Decides which nodes this one reaches by WireGuard, and through whom. Pure. Both ends read the same Nodes, and so agree.
//!
//! | two nodes | way |
//! |---|---|
//! | without NAT between them | WireGuard if one of them encrypts everything |
//! | one is behind NAT | WireGuard; that one calls |
//! | behind two NATs | WireGuard to a relay: the oldest reachable node without NAT |
//!
//! Where nodes have external addresses, the others of their network are hidden, as if behind a NAT that they share.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use ipnet::IpNet;
use xebec_apimachinery::object::Object;
use xebec_model::node;
use xebec_model::taint::taints;
use xebec_netlink::wireguard::{WireGuardPeer, WireGuardPeers};
use xebec_runtime::{WIREGUARD_PORT, WireGuardKey, WireGuardNetwork};
use xebec_service_routes::load_balancer::external_address;

use super::addresses::internal_ips;
use super::wireguard_identity::WireGuardIdentity;

/// The NAT of hidden nodes. No node has this name.
const HIDDEN: &str = "(hidden)";

struct WireGuardNode<'a> {
    object: &'a Object,
    identity: WireGuardIdentity,
    key: Option<[u8; 32]>,
    ranges: Vec<IpNet>,
}

/// Takes the Nodes, the oldest first. Of two with the same key or range, the older one keeps it. `must_encrypt` is the cluster's setting, which
/// holds even if no Node says so yet.
pub(super) fn plan_wireguard(
    own_name: &str,
    key: &WireGuardKey,
    must_encrypt: bool,
    nodes: &[&Object],
) -> Option<WireGuardNetwork> {
    if !must_encrypt && nodes.iter().all(|node| WireGuardIdentity::from_node(node).is_none()) {
        return None;
    }
    let mut taken_keys = BTreeSet::new();
    let mut taken_ranges = BTreeSet::new();
    let mut nodes: Vec<WireGuardNode<'_>> = nodes
        .iter()
        .map(|object| {
            let identity = WireGuardIdentity::from_node(object).unwrap_or_default();
            let ranges = node::spec::POD_CIDRS
                .get(object)
                .filter_map(|text| text.parse().ok())
                .filter(|range| taken_ranges.insert(*range));
            WireGuardNode {
                object,
                key: identity.key().filter(|key| taken_keys.insert(*key)),
                identity,
                ranges: ranges.collect(),
            }
        })
        .collect();
    hide_private_nodes(&mut nodes);
    let own = nodes.iter().find(|node| node.object.name() == own_name)?;
    let must_encrypt = must_encrypt || own.identity.encrypts_all;
    let is_unreachable = |node: &&WireGuardNode<'_>| {
        taints(node.object).iter().any(|taint| taint.key == "node.kubernetes.io/unreachable")
    };
    let relay = nodes
        .iter()
        .filter(|node| node.identity.nat.is_none() && node.key.is_some())
        .min_by_key(is_unreachable);
    let mut ranges = BTreeSet::new();
    let mut peers = WireGuardPeers::new();
    for other in nodes.iter().filter(|node| node.object.name() != own_name) {
        let here = &own.identity.nat;
        let there = &other.identity.nat;
        // Without a relay, the private addresses are the only hope. They work in a cloud that gives each node its own NAT.
        let needs_relay = here != there && here.is_some() && there.is_some();
        let crosses_nat =
            here != there && own.key.is_some() && other.key.is_some() && (relay.is_some() || !needs_relay);
        if !(crosses_nat || must_encrypt || other.identity.encrypts_all) {
            continue;
        }
        ranges.extend(&other.ranges);
        let via = if needs_relay { relay.unwrap_or(other) } else { other };
        let is_far = via.identity.nat.is_none() && here.as_deref().is_some_and(|nat| nat != HIDDEN);
        let external = if is_far { external_address(via.object) } else { None };
        let calls = here.is_some() || there.is_none();
        let address = if calls { external.or(internal_ips(via.object).next()) } else { None };
        let peer = WireGuardPeer {
            endpoint: address.map(|address| SocketAddr::new(address, WIREGUARD_PORT)),
            ranges: Vec::new(),
        };
        if let Some(key) = via.key {
            peers.entry(key).or_insert(peer).ranges.extend(&other.ranges);
        }
    }
    (must_encrypt || !ranges.is_empty()).then(|| WireGuardNetwork { key: key.clone(), ranges, peers })
}

fn hide_private_nodes(nodes: &mut [WireGuardNode<'_>]) {
    let (inside, far): (Vec<_>, Vec<_>) = nodes.iter_mut().partition(|node| node.identity.nat.is_none());
    let (public, private): (Vec<_>, Vec<_>) =
        inside.into_iter().partition(|node| external_address(node.object).is_some());
    if !far.is_empty() && !public.is_empty() {
        private.into_iter().for_each(|node| node.identity.nat = Some(HIDDEN.to_owned()));
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use xebec_json::json;

    use super::*;

    fn node(number: u8, nat: Option<&str>, encrypts_all: bool) -> Object {
        let key = base64::engine::general_purpose::STANDARD.encode([number; 32]);
        let identity = json!({"publicKey": key, "nat": nat, "encryptsAll": encrypts_all}).to_string();
        Object::from_typed(&json!({
            "metadata": {"name": number.to_string(), "annotations": {"xebec.io/wireguard": identity}},
            "spec": {"podCIDRs": [format!("{number}.0.0.0/8")]},
            "status": {"addresses": [{"type": "InternalIP", "address": format!("192.0.2.{number}")}]}}))
    }

    /// The nodes that need WireGuard, and each peer with those that it carries.
    fn describe(own: &str, nodes: &[Object]) -> String {
        let plan =
            plan_wireguard(own, &WireGuardKey([0; 32]), false, &Vec::from_iter(nodes)).expect("a plan");
        let peers = plan.peers.iter().map(|(key, peer)| {
            format!(" {} {} {:?}", peer.endpoint.map_or("awaits", |_| "calls"), key[0], peer.ranges)
        });
        format!("{:?}{}", plan.ranges, peers.collect::<String>()).replace(".0.0.0/8", "")
    }

    #[test]
    fn nodes_behind_two_nats_meet_at_a_reachable_relay() {
        let mut nodes = [(1, None), (2, None), (3, Some("a")), (4, Some("a")), (5, Some("b"))]
            .map(|(number, nat)| node(number, nat, false));
        assert_eq!(describe("1", &nodes), "{3, 4, 5} awaits 3 [3] awaits 4 [4] awaits 5 [5]");
        assert_eq!(describe("3", &nodes), "{1, 2, 5} calls 1 [1, 5] calls 2 [2]");
        nodes[0].set(
            &["spec", "taints"],
            json!([{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]),
        );
        assert_eq!(describe("5", &nodes), "{1, 2, 3, 4} calls 1 [1] calls 2 [2, 3, 4]");
    }

    #[test]
    fn an_encrypting_node_does_not_talk_to_one_without_a_key() {
        let mut nodes = [node(1, None, true), node(2, None, false), node(3, None, false)];
        nodes[2].set(&["metadata", "annotations"], json!({}));
        assert_eq!(describe("1", &nodes), "{2, 3} calls 2 [2]");
        assert_eq!(describe("2", &nodes), "{1} calls 1 [1]");
    }
}
