//! Encodes the peers and the ports of one rule, so that a packet meets few matches however long the lists are.
//!
//! Equal selectors are matched once. Many addresses or ports become a set, which the kernel searches as a tree.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use xebec_apimachinery::ip::{octets, to_bits};
use xebec_netlink::nftables::NftSet;
use xebec_netlink::nftables::PacketField::{self, Destination, DestinationPort, Source};
use xebec_netlink::nftables::expression::{Expressions, R0};
use xebec_netlink::nftables::matches::transport;
use xebec_network_policy::{NodeRules, PeerMatch, PolicyDirection, PortMatch};

use super::policy_chains::in_group;

/// Up to this many ranges are compared one by one, because each further set makes the table slower to change.
const MAX_COMPARED_RANGES: usize = 8;

/// A constant set of addresses or ports.
pub(super) struct RangeSet {
    pub(super) name: String,
    pub(super) field: PacketField,
    pub(super) ranges: Vec<RangeInclusive<u128>>,
}

/// Matches of which a packet must satisfy one, and the sets that they need.
#[derive(Default)]
pub(super) struct AlternativeMatches {
    pub(super) matches: Vec<Expressions>,
    pub(super) sets: Vec<RangeSet>,
}

impl AlternativeMatches {
    /// Matches the other end of a connection. `rule_name` begins the names of the sets.
    pub(super) fn for_peers(
        node: &NodeRules,
        rule_name: &str,
        peers: &[PeerMatch],
        direction: PolicyDirection,
    ) -> Self {
        let field = if direction == PolicyDirection::Ingress { Source } else { Destination };
        let rule = || Expressions::for_family(node.family);
        let mut result = Self::default();
        let mut groups = BTreeSet::new();
        let mut ranges = Vec::new();
        for peer in peers {
            match peer {
                PeerMatch::Any => result.matches.push(Expressions::default()),
                PeerMatch::Pods(group) if groups.insert(group) => {
                    result.matches.push(in_group(rule(), &[field], node, group))
                }
                PeerMatch::Addresses(range) if node.family.has(*range.start()) => ranges.push(range),
                // A repetition, or a range of the other IP family, which this table never sees.
                PeerMatch::Pods(_) | PeerMatch::Addresses(_) => {}
            }
        }
        if ranges.len() > MAX_COMPARED_RANGES {
            let ranges = ranges.iter().map(|it| to_bits(*it.start())..=to_bits(*it.end())).collect();
            result.add_set(rule(), RangeSet { name: format!("{rule_name}-addresses"), field, ranges });
            return result;
        }
        for range in ranges {
            let address = rule().load_fields(&[field]);
            result.matches.push(address.between(R0, &octets(*range.start()), &octets(*range.end())));
        }
        result
    }

    /// Matches the protocol and the server's port.
    pub(super) fn for_ports(node: &NodeRules, rule_name: &str, ports: &[PortMatch]) -> Self {
        let rule = |protocol: u8| transport(node.family, protocol);
        let mut result = Self::default();
        let mut groups = BTreeSet::new();
        let mut by_protocol = BTreeMap::<u8, Vec<&RangeInclusive<u16>>>::new();
        for port in ports {
            match port {
                PortMatch::Any => result.matches.push(Expressions::default()),
                PortMatch::Numbers(protocol, range) => by_protocol.entry(*protocol).or_default().push(range),
                PortMatch::Named(protocol, group) if groups.insert(group) => {
                    result.matches.push(in_group(
                        rule(*protocol),
                        &[Destination, DestinationPort],
                        node,
                        group,
                    ));
                }
                PortMatch::Named(..) => {}
            }
        }
        for (protocol, ranges) in by_protocol {
            if ranges.len() > MAX_COMPARED_RANGES {
                let name = format!("{rule_name}-ports-{protocol}");
                let ranges =
                    ranges.iter().map(|it| u128::from(*it.start())..=u128::from(*it.end())).collect();
                result.add_set(rule(protocol), RangeSet { name, field: DestinationPort, ranges });
                continue;
            }
            for range in ranges {
                let port = rule(protocol).load_fields(&[DestinationPort]);
                result.matches.push(port.between(
                    R0,
                    &range.start().to_be_bytes(),
                    &range.end().to_be_bytes(),
                ));
            }
        }
        result
    }

    fn add_set(&mut self, rule: Expressions, set: RangeSet) {
        self.matches.push(rule.lookup(NftSet { name: &set.name, key: &[set.field] }));
        self.sets.push(set);
    }
}
