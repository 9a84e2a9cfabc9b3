//! Judges one connection as the nodes' rules do, and names the policies that decide.

use std::mem::discriminant;
use std::net::{IpAddr, SocketAddr};

use xebec_service_routes::Protocol;

use crate::network_policy::protocol_number;
use crate::{
    NamespaceIdentity, NetworkPolicy, NodeIdentity, PeerMatch, PodGroup, PodIdentity, PolicyDirection,
    PolicyRule, PolicyTier, PortMatch, RuleAction,
};

/// A client or a server.
pub struct ConnectionEnd {
    /// Its address.
    pub address: IpAddr,
    /// The pod that has the address, unless it uses its host's network.
    pub pod: Option<(PodIdentity, NamespaceIdentity)>,
    /// The node that has the address.
    pub node: Option<NodeIdentity>,
}

/// A connection, after a Service's address was replaced by an endpoint.
pub struct Connection {
    /// Who opens it.
    pub client: ConnectionEnd,
    /// Who accepts it.
    pub server: ConnectionEnd,
    /// The protocol.
    pub protocol: Protocol,
    /// The server's port.
    pub port: u16,
}

/// What the policies of one end say.
#[derive(Debug)]
pub enum PolicyVerdict<'a> {
    /// No policy applies.
    Open,
    /// A rule of this policy allows it.
    Allowed(&'a NetworkPolicy),
    /// The rule with this index forbids it.
    Denied(&'a NetworkPolicy, usize),
    /// These NetworkPolicies isolate the pod, and none allows it.
    Isolated(Vec<&'a NetworkPolicy>),
}

impl ConnectionEnd {
    fn member_of(&self, group: &PodGroup) -> Option<SocketAddr> {
        if let Some(selector) = group.node_selector() {
            return self.node.as_ref()?.labels.satisfy(selector).then_some(SocketAddr::new(self.address, 0));
        }
        let (pod, namespace) = self.pod.as_ref()?;
        if !group.covers_namespace(&namespace.name, Some(&namespace.labels)) {
            return None;
        }
        group.member(self.address, pod)
    }
}

impl Connection {
    /// Judges the client's egress, or the server's ingress.
    #[must_use]
    pub fn judge<'a>(&self, policies: &'a [NetworkPolicy], direction: PolicyDirection) -> PolicyVerdict<'a> {
        let (subject, peer) = match direction {
            PolicyDirection::Egress => (&self.client, &self.server),
            PolicyDirection::Ingress => (&self.server, &self.client),
        };
        let mut applying: Vec<&NetworkPolicy> = policies
            .iter()
            .filter(|it| it.rules(direction).is_some() && subject.member_of(&it.subjects).is_some())
            .collect();
        applying.sort_by_key(|policy| (policy.tier, &policy.name));
        let tiers = applying.chunk_by(|one, other| discriminant(&one.tier) == discriminant(&other.tier));
        'tiers: for tier in tiers {
            for &policy in tier {
                let rules = policy.rules(direction).unwrap_or_default();
                let Some(index) = rules.iter().position(|rule| self.matches(rule, peer)) else { continue };
                match rules[index].action {
                    RuleAction::Accept => return PolicyVerdict::Allowed(policy),
                    RuleAction::Deny => return PolicyVerdict::Denied(policy, index),
                    RuleAction::Pass => continue 'tiers,
                }
            }
            if tier[0].tier == PolicyTier::Namespace {
                return PolicyVerdict::Isolated(tier.to_vec());
            }
        }
        PolicyVerdict::Open
    }

    fn matches(&self, rule: &PolicyRule, peer: &ConnectionEnd) -> bool {
        let has_protocol = |number: u8| protocol_number(self.protocol.name()) == Some(number);
        let is_peer = |candidate: &PeerMatch| match candidate {
            PeerMatch::Any => true,
            PeerMatch::Pods(group) => peer.member_of(group).is_some(),
            PeerMatch::Addresses(range) => range.contains(&peer.address),
        };
        let is_port = |candidate: &PortMatch| match candidate {
            PortMatch::Any => true,
            PortMatch::Numbers(protocol, range) => has_protocol(*protocol) && range.contains(&self.port),
            PortMatch::Named(protocol, group) => {
                has_protocol(*protocol)
                    && self.server.member_of(group).is_some_and(|it| it.port() == self.port)
            }
        };
        rule.peers.iter().any(is_peer) && rule.ports.iter().any(is_port)
    }
}
