//! The compiler's result. Two results share their unchanged parts, so comparing those costs nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use xebec_api::ip::IpFamily;
use xebec_api::object::Object;
use xebec_model::pod;

use crate::{NetworkPolicy, PodGroup, PolicyDirection};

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
