//! Judges one connection as the nodes' rules do, and names the policies that decide.

use std::net::{IpAddr, SocketAddr};

use xebec_service_routes::Protocol;

use crate::network_policy::protocol_number;
use crate::pod_group::GroupSelector;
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
        if let GroupSelector::Nodes(selector) = &*group.0 {
            return self.node.as_ref()?.labels.satisfy(selector).then_some(SocketAddr::new(self.address, 0));
        }
        let (pod, namespace) = self.pod.as_ref()?;
        group
            .member(self.address, pod)
            .filter(|_| group.covers_namespace(&namespace.name, Some(&namespace.labels)))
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
        for tier in applying
            .chunk_by(|one, other| std::mem::discriminant(&one.tier) == std::mem::discriminant(&other.tier))
        {
            let mut rules = tier.iter().flat_map(|policy| {
                policy.rules(direction).into_iter().flatten().enumerate().map(move |rule| (*policy, rule))
            });
            match rules
                .find(|(_, (_, rule))| self.matches(rule, peer))
                .map(|(policy, (index, rule))| (rule.action, policy, index))
            {
                Some((RuleAction::Accept, policy, _)) => return PolicyVerdict::Allowed(policy),
                Some((RuleAction::Deny, policy, index)) => return PolicyVerdict::Denied(policy, index),
                None if tier[0].tier == PolicyTier::Namespace => {
                    return PolicyVerdict::Isolated(tier.to_vec());
                }
                None | Some((RuleAction::Pass, ..)) => {}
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
