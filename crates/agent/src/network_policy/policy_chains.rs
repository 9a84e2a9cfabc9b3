//! The chains of namespaces and policies. A connection meets only the policies of its own namespaces.
//!
//! ```text
//! map isolated-ingress   { 10.42.0.7 : jump ingress/shop }
//! chain ingress/shop     { ip daddr @pods-1 jump ingress-4/db; drop }     the policies
//! chain ingress-4/db     { ip saddr @pods-2 jump ingress-4.0 }            the peers of each rule
//! chain ingress-4.0      { tcp dport 5432 accept }                        the ports of one rule
//! ```

use xebec_api::ip::octets;
use xebec_dataplane::policy::{
    NamespaceRules, NetworkPolicy, NodeRules, PeerMatch, PodGroup, PolicyDirection, PortMatch,
};
use xebec_netlink::nftables::NftSet;
use xebec_netlink::nftables::PacketField::{self, Destination, DestinationPort, Source};
use xebec_netlink::nftables::expression::{Expressions, R0};
use xebec_netlink::nftables::matches::transport;

fn word(direction: PolicyDirection) -> &'static str {
    match direction {
        PolicyDirection::Ingress => "ingress",
        PolicyDirection::Egress => "egress",
    }
}

pub(super) fn isolated_map(direction: PolicyDirection) -> NftSet<'static> {
    match direction {
        PolicyDirection::Ingress => NftSet { name: "isolated-ingress", key: &[Destination] },
        PolicyDirection::Egress => NftSet { name: "isolated-egress", key: &[Source] },
    }
}

pub(super) fn group_set(id: u64) -> String {
    format!("pods-{id}")
}

pub(super) fn namespace_chain(namespace: &str, direction: PolicyDirection) -> String {
    format!("{}/{namespace}", word(direction))
}

/// The kernel takes names of up to 255 bytes.
fn policy_chain(id: u64, policy: &NetworkPolicy, direction: PolicyDirection) -> String {
    format!("{}-{id}/{:.200}", word(direction), policy.name)
}

pub(super) fn namespace_rules(
    node: &NodeRules,
    namespace: &NamespaceRules,
    direction: PolicyDirection,
) -> Vec<Expressions> {
    let policies = namespace.policies.iter().filter(|(_, policy)| policy.rules(direction).is_some());
    let jumps = policies.map(|(id, policy)| {
        in_group(Expressions::for_family(node.family), isolated_map(direction).key, node, &policy.subjects)
            .jump(&policy_chain(*id, policy, direction))
    });
    jumps.chain([Expressions::default().drop()]).collect()
}

/// The chains of a policy with their rules, each after those that it jumps to.
pub(super) fn policy_chains(
    node: &NodeRules,
    id: u64,
    policy: &NetworkPolicy,
) -> Vec<(String, Vec<Expressions>)> {
    let mut chains = Vec::new();
    for direction in PolicyDirection::BOTH {
        let Some(rules) = policy.rules(direction) else { continue };
        let mut peers = Vec::new();
        for (index, rule) in rules.iter().enumerate() {
            let ports_chain = format!("{}-{id}.{index}", word(direction));
            peers.extend(
                rule.peers
                    .iter()
                    .filter_map(|peer| Some(match_peer(node, peer, direction)?.jump(&ports_chain))),
            );
            chains
                .push((ports_chain, rule.ports.iter().map(|port| match_port(node, port).accept()).collect()));
        }
        chains.push((policy_chain(id, policy, direction), peers));
    }
    chains
}

/// `None` for addresses of the other family.
fn match_peer(node: &NodeRules, peer: &PeerMatch, direction: PolicyDirection) -> Option<Expressions> {
    let (rule, address) = (
        Expressions::for_family(node.family),
        [if direction == PolicyDirection::Ingress { Source } else { Destination }],
    );
    match peer {
        PeerMatch::Any => Some(Expressions::default()),
        PeerMatch::Pods(group) => Some(in_group(rule, &address, node, group)),
        PeerMatch::Addresses(range) => {
            let (first, last) = range.clone().into_inner();
            node.family
                .has(first)
                .then(|| rule.load_fields(&address).between(R0, &octets(first), &octets(last)))
        }
    }
}

fn match_port(node: &NodeRules, port: &PortMatch) -> Expressions {
    match port {
        PortMatch::Any => Expressions::default(),
        PortMatch::Numbers(protocol, range) => {
            let port = transport(node.family, *protocol).load_fields(&[DestinationPort]);
            port.between(R0, &range.start().to_be_bytes(), &range.end().to_be_bytes())
        }
        PortMatch::Named(protocol, group) => {
            in_group(transport(node.family, *protocol), &[Destination, DestinationPort], node, group)
        }
    }
}

fn in_group(rule: Expressions, key: &[PacketField], node: &NodeRules, group: &PodGroup) -> Expressions {
    rule.lookup(NftSet { name: &group_set(node.groups[group].id), key })
}
