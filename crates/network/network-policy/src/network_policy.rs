//! Reads a NetworkPolicy. In the result, an empty list matches nothing, so that leaving out an entry never opens a rule.

use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;
use serde::Deserialize;
use xebec_apimachinery::ip::{IpFamily, to_bits};
use xebec_apimachinery::object::Object;
use xebec_model::field::{IntOrString, Items};
use xebec_model::network_policy::spec;
use xebec_model::{
    NetworkPolicyPeer, NetworkPolicyPort, network_policy_egress_rule as egress_rule,
    network_policy_ingress_rule as ingress_rule, network_policy_peer as peer, network_policy_port as port,
};

use crate::identity::PortName;
use crate::pod_group::{GroupSelector, PodGroup};

/// The side of a connection on which a policy's pod is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PolicyDirection {
    /// The pod is the server.
    Ingress,
    /// The pod is the client.
    Egress,
}

impl PolicyDirection {
    /// Both directions.
    pub const BOTH: [Self; 2] = [Self::Ingress, Self::Egress];
}

/// The order in which policies apply. The number is the priority, of which the lower comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PolicyTier {
    /// A ClusterNetworkPolicy that namespaces cannot override.
    Admin(i64),
    /// A NetworkPolicy.
    Namespace,
    /// A ClusterNetworkPolicy for pods that no NetworkPolicy isolates.
    Baseline(i64),
}

/// What a rule does with a connection that it matches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub enum RuleAction {
    /// Allows it. A NetworkPolicy has only such rules.
    Accept,
    /// Leaves it to the next tier.
    Pass,
    /// Forbids it.
    #[default]
    #[serde(other)]
    Deny,
}

/// A NetworkPolicy or a ClusterNetworkPolicy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkPolicy {
    pub(crate) namespace: String,
    /// Its name in its namespace.
    pub name: String,
    /// Its `resourceVersion`.
    pub revision: u64,
    /// The pods that it isolates.
    pub subjects: PodGroup,
    /// Its place among the others.
    pub tier: PolicyTier,
    /// Whether a rule has something that nodes cannot match, and so fails closed.
    pub has_unknown_parts: bool,
    pub(crate) ingress: Option<Vec<PolicyRule>>,
    pub(crate) egress: Option<Vec<PolicyRule>>,
}

/// Applies to connections that match one of the peers and one of the ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyRule {
    /// The outcome.
    pub action: RuleAction,
    /// The other end.
    pub peers: Vec<PeerMatch>,
    /// The server's port.
    pub ports: Vec<PortMatch>,
}

/// Matches the other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMatch {
    /// Every address.
    Any,
    /// The members of a group.
    Pods(PodGroup),
    /// These addresses, whether or not they belong to pods.
    Addresses(RangeInclusive<IpAddr>),
}

/// Matches the protocol, by its number, and the server's port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PortMatch {
    /// Every port of every protocol, and ICMP.
    Any,
    /// These ports.
    Numbers(u8, RangeInclusive<u16>),
    /// A port by its name. The group has the number for each pod that declares the name.
    Named(u8, PodGroup),
}

impl NetworkPolicy {
    /// Reads any stored policy.
    #[must_use]
    pub fn from_object(policy: &Object) -> Self {
        let namespace = policy.namespace();
        let types = spec::POLICY_TYPES.get(policy);
        let has_type = |name: &str, by_default: bool| {
            types.texts().any(|it| it == name) || types.is_empty() && by_default
        };
        let ingress = spec::INGRESS
            .get(policy)
            .map(|it| read_rule(namespace, ingress_rule::FROM.get(it), ingress_rule::PORTS.get(it)));
        let egress = spec::EGRESS
            .get(policy)
            .map(|it| read_rule(namespace, egress_rule::TO.get(it), egress_rule::PORTS.get(it)));
        let pods = spec::POD_SELECTOR.get(policy).parse();
        Self {
            namespace: namespace.to_owned(),
            name: policy.name().to_owned(),
            revision: policy.resource_version().parse().unwrap_or_default(),
            subjects: PodGroup::new(GroupSelector::InNamespace { namespace: namespace.to_owned(), pods }),
            tier: PolicyTier::Namespace,
            has_unknown_parts: false,
            ingress: has_type("Ingress", true).then(|| ingress.collect()),
            egress: has_type("Egress", !spec::EGRESS.get(policy).is_empty()).then(|| egress.collect()),
        }
    }

    /// The rules for one direction. `None` if the policy does not isolate its pods in it.
    #[must_use]
    pub fn rules(&self, direction: PolicyDirection) -> Option<&[PolicyRule]> {
        match direction {
            PolicyDirection::Ingress => self.ingress.as_deref(),
            PolicyDirection::Egress => self.egress.as_deref(),
        }
    }

    fn all_rules(&self) -> impl Iterator<Item = &PolicyRule> {
        self.ingress.iter().chain(&self.egress).flatten()
    }

    /// The number of its peers and ports.
    pub(crate) fn match_count(&self) -> usize {
        self.all_rules().map(|rule| rule.peers.len() + rule.ports.len()).sum()
    }

    pub(crate) fn groups(&self) -> impl Iterator<Item = &PodGroup> {
        let peers = self.all_rules().flat_map(|rule| &rule.peers).filter_map(|peer| match peer {
            PeerMatch::Pods(group) => Some(group),
            _ => None,
        });
        let ports = self.all_rules().flat_map(|rule| &rule.ports).filter_map(|port| match port {
            PortMatch::Named(_, group) => Some(group),
            _ => None,
        });
        peers.chain(ports).chain([&self.subjects])
    }

    /// Whether an ingress rule has an `ipBlock`.
    pub(crate) fn admits_by_address(&self) -> bool {
        self.ingress
            .iter()
            .flatten()
            .flat_map(|rule| &rule.peers)
            .any(|peer| matches!(peer, PeerMatch::Addresses(_)))
    }
}

impl fmt::Display for NetworkPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.tier {
            PolicyTier::Namespace => write!(f, "NetworkPolicy {}/{}", self.namespace, self.name),
            PolicyTier::Admin(_) | PolicyTier::Baseline(_) => write!(f, "ClusterNetworkPolicy {}", self.name),
        }
    }
}

pub(crate) fn protocol_number(name: &str) -> Option<u8> {
    match name {
        "TCP" | "" => Some(6),
        "UDP" => Some(17),
        "SCTP" => Some(132),
        _ => None,
    }
}

fn read_rule(
    namespace: &str,
    peers: Items<'_, NetworkPolicyPeer>,
    ports: Items<'_, NetworkPolicyPort>,
) -> PolicyRule {
    let any_peer = peers.is_empty().then_some(PeerMatch::Any);
    let any_port = ports.is_empty().then_some(PortMatch::Any);
    PolicyRule {
        action: RuleAction::Accept,
        peers: peers.flat_map(|peer| read_peer(namespace, peer)).chain(any_peer).collect(),
        ports: ports.filter_map(read_port).chain(any_port).collect(),
    }
}

fn read_peer(namespace: &str, peer: &NetworkPolicyPeer) -> Vec<PeerMatch> {
    let pods = peer::POD_SELECTOR.get(peer).parse();
    let membership = match peer::NAMESPACE_SELECTOR.find(peer) {
        Some(namespaces) => GroupSelector::AcrossNamespaces { namespaces: namespaces.parse(), pods },
        None if peer::POD_SELECTOR.is_set(peer) => {
            GroupSelector::InNamespace { namespace: namespace.to_owned(), pods }
        }
        None => return read_block(peer).unwrap_or_default(),
    };
    vec![PeerMatch::Pods(PodGroup::new(membership))]
}

/// The ranges of an `ipBlock` without its exceptions.
fn read_block(peer: &NetworkPolicyPeer) -> Option<Vec<PeerMatch>> {
    let bounds = |text: &str| text.parse::<IpNet>().ok().map(|it| (it.network(), it.broadcast()));
    let (mut first, last) = bounds(peer::ip_block::CIDR.get(peer))?;
    let mut exceptions: Vec<_> = peer::ip_block::EXCEPT.get(peer).map(bounds).collect::<Option<_>>()?;
    exceptions.sort_unstable();
    let family = IpFamily::of(first);
    let mut ranges = Vec::new();
    for (start, end) in exceptions.into_iter().filter(|(start, _)| family.has(*start) && *start <= last) {
        if first < start {
            ranges.push(PeerMatch::Addresses(first..=family.address(to_bits(start) - 1)));
        }
        if end >= last {
            return Some(ranges);
        }
        first = first.max(family.address(to_bits(end) + 1));
    }
    ranges.push(PeerMatch::Addresses(first..=last));
    Some(ranges)
}

fn read_port(port: &NetworkPolicyPort) -> Option<PortMatch> {
    let protocol = protocol_number(port::PROTOCOL.text(port))?;
    Some(match port::PORT.find(port) {
        None => PortMatch::Numbers(protocol, 0..=u16::MAX),
        Some(IntOrString::Int(first)) => {
            let last = port::END_PORT.find(port).filter(|last| *last >= first).unwrap_or(first);
            PortMatch::Numbers(protocol, first.try_into().ok()?..=last.try_into().ok()?)
        }
        Some(IntOrString::String(name)) => PortMatch::Named(
            protocol,
            PodGroup::new(GroupSelector::WithPort(PortName { protocol, name: name.to_owned() })),
        ),
    })
}
