//! The chains of namespaces and policies. A connection meets only the policies of its own namespaces.
//!
//! ```text
//! map isolated-ingress   { 10.42.0.7 : jump ingress/shop }
//! chain ingress/shop     { ip daddr @pods-1 jump ingress-4/db; drop }     the policies
//! chain ingress-4/db     { ip saddr @pods-2 jump ingress-4.0 }            the peers of each rule
//! chain ingress-4.0      { tcp dport 5432 accept }                        the ports of one rule
//! ```

use xebec_dataplane::policy::{
    Direction, NamespaceRules, NetworkPolicy, NodeRules, PeerMatch, PodGroup, PortMatch,
};
use xebec_netlink::nftables::expression::{Expressions, Header, R0, R1};
use xebec_netlink::nftables::matches::{DESTINATION, SOURCE, ipv4, ipv4_protocol};

fn word(direction: Direction) -> &'static str {
    match direction {
        Direction::Ingress => "ingress",
        Direction::Egress => "egress",
    }
}

pub(super) fn isolated_map(direction: Direction) -> String {
    format!("isolated-{}", word(direction))
}

pub(super) fn group_set(id: u64) -> String {
    format!("pods-{id}")
}

pub(super) fn namespace_chain(namespace: &str, direction: Direction) -> String {
    format!("{}/{namespace}", word(direction))
}

/// The kernel takes names of up to 255 bytes.
fn policy_chain(id: u64, policy: &NetworkPolicy, direction: Direction) -> String {
    format!("{}-{id}/{:.200}", word(direction), policy.name)
}

/// Loads the address of the pod that a policy isolates.
pub(super) fn load_subject(rule: Expressions, direction: Direction) -> Expressions {
    rule.payload(Header::Network, if direction == Direction::Ingress { DESTINATION } else { SOURCE }, 4, R0)
}

pub(super) fn namespace_rules(
    node: &NodeRules,
    namespace: &NamespaceRules,
    direction: Direction,
) -> Vec<Expressions> {
    let policies = namespace.policies.iter().filter(|(_, policy)| policy.rules(direction).is_some());
    let jumps = policies.map(|(id, policy)| {
        in_group(load_subject(ipv4(), direction), node, &policy.subjects)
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
    for direction in Direction::BOTH {
        let Some(rules) = policy.rules(direction) else { continue };
        let mut peers = Vec::new();
        for (index, rule) in rules.iter().enumerate() {
            let ports_chain = format!("{}-{id}.{index}", word(direction));
            peers.extend(rule.peers.iter().map(|peer| match_peer(node, peer, direction).jump(&ports_chain)));
            chains
                .push((ports_chain, rule.ports.iter().map(|port| match_port(node, port).accept()).collect()));
        }
        chains.push((policy_chain(id, policy, direction), peers));
    }
    chains
}

fn match_peer(node: &NodeRules, peer: &PeerMatch, direction: Direction) -> Expressions {
    let address = || {
        ipv4().payload(
            Header::Network,
            if direction == Direction::Ingress { SOURCE } else { DESTINATION },
            4,
            R0,
        )
    };
    match peer {
        PeerMatch::Any => Expressions::default(),
        PeerMatch::Pods(group) => in_group(address(), node, group),
        PeerMatch::Addresses(range) => address().between(R0, &range.start().octets(), &range.end().octets()),
    }
}

fn match_port(node: &NodeRules, port: &PortMatch) -> Expressions {
    match port {
        PortMatch::Any => Expressions::default(),
        PortMatch::Numbers(protocol, range) => {
            let port = ipv4_protocol(*protocol).payload(Header::Transport, 2, 2, R0);
            port.between(R0, &range.start().to_be_bytes(), &range.end().to_be_bytes())
        }
        PortMatch::Named(protocol, group) => {
            let server = ipv4_protocol(*protocol).payload(Header::Network, DESTINATION, 4, R0);
            in_group(server.payload(Header::Transport, 2, 2, R1), node, group)
        }
    }
}

/// The kernel finds the set by its name.
fn in_group(rule: Expressions, node: &NodeRules, group: &PodGroup) -> Expressions {
    rule.lookup(&group_set(node.groups[group].id), 0, R0)
}
