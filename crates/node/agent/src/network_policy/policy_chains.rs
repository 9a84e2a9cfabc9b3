//! The chains of namespaces and policies. A connection meets only the policies of its own namespaces.
//!
//! ```text
//! chain admin-ingress    { the Admin tier; jump later-ingress }           `Pass` jumps there too
//! chain later-ingress    { ip daddr vmap @isolated-ingress; the Baseline tier; accept }
//! map isolated-ingress   { 10.42.0.7 : jump ingress/shop }
//! chain ingress/shop     { ip daddr @pods-1 jump ingress-4/db; drop }     the policies
//! chain ingress-4/db     { ip saddr @pods-2 jump ingress-4.0 }            the peers of each rule
//! chain ingress-4.0      { tcp dport 5432 accept }                        the ports of one rule
//! ```
//!
//! A rule with several peers has a chain for them, which the first match leaves by `goto`. So a packet meets the ports
//! once, however many peers it matches.

use xebec_netlink::nftables::NftSet;
use xebec_netlink::nftables::PacketField::{self, Destination, Source};
use xebec_netlink::nftables::expression::Expressions;
use xebec_network_policy::{
    NamespaceRules, NetworkPolicy, NodeRules, PodGroup, PolicyDirection, PolicyTier, RuleAction,
};

use super::rule_matches::{AlternativeMatches, RangeSet};

/// What one policy adds to the table.
pub(super) struct PolicyChains {
    /// Each comes after those that it jumps to.
    pub(super) chains: Vec<RegularChain>,
    pub(super) sets: Vec<RangeSet>,
}

/// A chain that other chains jump to, with its rules.
pub(super) struct RegularChain {
    pub(super) name: String,
    pub(super) rules: Vec<Expressions>,
}

fn direction_name(direction: PolicyDirection) -> &'static str {
    match direction {
        PolicyDirection::Ingress => "ingress",
        PolicyDirection::Egress => "egress",
    }
}

/// The map from the address of each isolated pod to the chain of its namespace.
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
    format!("{}/{namespace}", direction_name(direction))
}

/// The name of a policy's chain. The policy's own name is cut, because the kernel takes at most 255 bytes.
fn policy_chain(id: u64, policy: &NetworkPolicy, direction: PolicyDirection) -> String {
    format!("{}-{id}/{:.200}", direction_name(direction), policy.name)
}

/// The rules of a namespace's chain, which drop what none of its policies accepts.
pub(super) fn namespace_rules(
    node: &NodeRules,
    namespace: &NamespaceRules,
    direction: PolicyDirection,
) -> Vec<Expressions> {
    let policies = namespace.policies.iter().filter(|(_, policy)| policy.rules(direction).is_some());
    let jumps = policies.map(|(id, policy)| jump_for_subjects(node, *id, policy, direction));
    jumps.chain([Expressions::default().drop()]).collect()
}

/// The name of the Admin tier's chain, which sees a connection first.
pub(super) fn admin_chain(direction: PolicyDirection) -> String {
    format!("admin-{}", direction_name(direction))
}

/// The name of the chain for the tiers after Admin: the NetworkPolicies, and then Baseline.
pub(super) fn later_chain(direction: PolicyDirection) -> String {
    format!("later-{}", direction_name(direction))
}

/// The chains that lead a connection through the tiers.
pub(super) fn tier_chains(node: &NodeRules, direction: PolicyDirection) -> [RegularChain; 2] {
    let mut admin = Vec::new();
    let mut later = vec![Expressions::for_family(node.family).jump_by_map(isolated_map(direction))];
    for (id, policy) in node.cluster_policies.iter().filter(|(_, policy)| policy.rules(direction).is_some()) {
        let rules = if matches!(policy.tier, PolicyTier::Baseline(_)) { &mut later } else { &mut admin };
        rules.push(jump_for_subjects(node, *id, policy, direction));
    }
    admin.push(Expressions::default().jump(&later_chain(direction)));
    later.push(Expressions::default().accept());
    [
        RegularChain { name: admin_chain(direction), rules: admin },
        RegularChain { name: later_chain(direction), rules: later },
    ]
}

/// The rule that sends the packets of the pods that a policy selects to that policy's chain.
fn jump_for_subjects(
    node: &NodeRules,
    id: u64,
    policy: &NetworkPolicy,
    direction: PolicyDirection,
) -> Expressions {
    in_group(Expressions::for_family(node.family), isolated_map(direction).key, node, &policy.subjects)
        .jump(&policy_chain(id, policy, direction))
}

pub(super) fn policy_chains(node: &NodeRules, id: u64, policy: &NetworkPolicy) -> PolicyChains {
    let mut sets = Vec::new();
    let mut chains = Vec::new();
    for direction in PolicyDirection::BOTH {
        let Some(rules) = policy.rules(direction) else { continue };
        let mut jumps = Vec::new();
        for (index, rule) in rules.iter().enumerate() {
            let conclude = |matched: Expressions| match (rule.action, policy.tier) {
                (RuleAction::Deny, _) => matched.drop(),
                (RuleAction::Pass, PolicyTier::Admin(_)) => matched.jump(&later_chain(direction)),
                (RuleAction::Accept | RuleAction::Pass, _) => matched.accept(),
            };
            let ports_chain = format!("{}-{id}.{index}", direction_name(direction));
            let peers = AlternativeMatches::for_peers(node, &ports_chain, &rule.peers, direction);
            let ports = AlternativeMatches::for_ports(node, &ports_chain, &rule.ports);
            sets.extend(peers.sets.into_iter().chain(ports.sets));
            let verdicts = ports.matches.into_iter().map(conclude).collect();
            chains.push(RegularChain { name: ports_chain.clone(), rules: verdicts });
            if peers.matches.len() > 1 {
                let name = format!("{ports_chain}-peers");
                let rules = peers.matches.into_iter().map(|peer| peer.goto(&ports_chain)).collect();
                jumps.push(Expressions::default().jump(&name));
                chains.push(RegularChain { name, rules });
            } else {
                jumps.extend(peers.matches.into_iter().map(|peer| peer.jump(&ports_chain)));
            }
        }
        chains.push(RegularChain { name: policy_chain(id, policy, direction), rules: jumps });
    }
    PolicyChains { chains, sets }
}

pub(super) fn in_group(
    rule: Expressions,
    key: &[PacketField],
    node: &NodeRules,
    group: &PodGroup,
) -> Expressions {
    rule.lookup(NftSet { name: &group_set(node.groups[group].id), key })
}
