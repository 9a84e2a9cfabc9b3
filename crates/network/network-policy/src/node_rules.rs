//! The compiler's result. Two results share their unchanged parts, so comparing those costs nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::pod;

use crate::{NetworkPolicy, PeerMatch, PodGroup, PolicyDirection, PolicyTier, PortMatch, RuleAction};

/// What one node enforces. An ID is never used twice by one compiler.
#[derive(Clone, Debug, Default)]
pub struct NodeRules {
    /// The family of the pods' addresses.
    pub family: IpFamily,
    /// The namespaces with isolated pods, by name.
    pub namespaces: BTreeMap<String, NamespaceRules>,
    /// The ClusterNetworkPolicies with their IDs, in the order in which they apply.
    pub cluster_policies: Vec<(u64, Arc<NetworkPolicy>)>,
    /// Each group that a policy names.
    pub groups: BTreeMap<PodGroup, GroupMembers>,
}

impl NodeRules {
    /// Whether the node's table lets a client open this connection. `protocol` is its number.
    #[must_use]
    pub fn allows(&self, protocol: u8, client: IpAddr, server: SocketAddr) -> bool {
        let is_member = |group: &PodGroup, member: SocketAddr| self.groups[group].members.contains(&member);
        let is_port = |port: &PortMatch| match port {
            PortMatch::Any => true,
            PortMatch::Numbers(wanted, range) => *wanted == protocol && range.contains(&server.port()),
            PortMatch::Named(wanted, group) => *wanted == protocol && is_member(group, server),
        };
        let allows = |direction: PolicyDirection, subject: IpAddr, other: IpAddr| {
            let is_peer = |peer: &PeerMatch| match peer {
                PeerMatch::Any => true,
                PeerMatch::Pods(group) => is_member(group, (other, 0).into()),
                PeerMatch::Addresses(range) => range.contains(&other),
            };
            self.passes_tiers(direction, subject, |policy| {
                if !is_member(&policy.subjects, (subject, 0).into()) {
                    return None;
                }
                let mut rules = policy.rules(direction)?.iter();
                Some(rules.find(|it| it.peers.iter().any(is_peer) && it.ports.iter().any(is_port))?.action)
            })
        };
        allows(PolicyDirection::Egress, client, server.ip())
            && allows(PolicyDirection::Ingress, server.ip(), client)
    }

    /// `action_of` returns the action of a policy's first rule that matches.
    fn passes_tiers(
        &self,
        direction: PolicyDirection,
        subject: IpAddr,
        action_of: impl Fn(&NetworkPolicy) -> Option<RuleAction>,
    ) -> bool {
        let admin_count = self.cluster_policies.partition_point(|(_, it)| it.tier < PolicyTier::Namespace);
        let (admin, baseline) = self.cluster_policies.split_at(admin_count);
        match admin.iter().find_map(|(_, policy)| action_of(policy)) {
            Some(RuleAction::Accept) => return true,
            Some(RuleAction::Deny) => return false,
            Some(RuleAction::Pass) | None => {}
        }
        match self.namespaces.values().find(|it| it.isolated.contains(&(direction, subject))) {
            Some(namespace) => namespace.policies.values().any(|policy| action_of(policy).is_some()),
            None => baseline.iter().find_map(|(_, policy)| action_of(policy)) != Some(RuleAction::Deny),
        }
    }

    /// A ClusterNetworkPolicy for this pod that [has unknown parts](NetworkPolicy::has_unknown_parts).
    #[must_use]
    pub fn unclear_policy_for(&self, pod: &Object) -> Option<&NetworkPolicy> {
        let mut unclear = self
            .cluster_policies
            .iter()
            .map(|(_, policy)| &**policy)
            .filter(|policy| policy.has_unknown_parts);
        unclear.find(|policy| {
            pod::addresses(pod)
                .any(|address| self.groups[&policy.subjects].members.contains(&(address, 0).into()))
        })
    }
}

/// The rules of one namespace. An isolated pod has only the connections that one of the policies allows for
/// it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamespaceRules {
    /// The isolated pods, by direction and address. No other namespace has the same address.
    pub isolated: Arc<BTreeSet<(PolicyDirection, IpAddr)>>,
    /// The policies that select those pods, by ID. A changed policy gets a new ID.
    pub policies: BTreeMap<u64, Arc<NetworkPolicy>>,
    /// The first policy that exceeds the namespace's limit. It is left out, like all after it.
    pub first_omitted: Option<String>,
}

/// The pods of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMembers {
    /// The group's ID, which stays the same while the group is in use.
    pub id: u64,
    /// Their addresses, with a port if the group [has ports](PodGroup::has_ports).
    pub members: Arc<BTreeSet<SocketAddr>>,
}
