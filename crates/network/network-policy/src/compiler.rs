//! Follows pods, namespaces and policies, and keeps the groups that this node's rules need.
//!
//! A node judges its own pods. It also judges the ingress of every pod that admits clients by address: its proxy relays
//! outside clients to other nodes from the node's address, so only this node knows who they are.
//!
//! ClusterNetworkPolicies are judged on the client's node and on the server's. At first only its own node knows a new pod,
//! and a `Deny` must not miss it. The Baseline tier applies only to pods that no NetworkPolicy isolates, so while it has
//! a policy, each node needs the NetworkPolicies of all pods.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use xebec_apimachinery::ip::IpFamily;

use crate::address_owners::{OwnerChange, PodsByAddress};
use crate::group_index::GroupIndex;
use crate::{
    NamespaceIdentity, NamespaceRules, NetworkPolicy, NodeIdentity, NodeRules, PodGroup, PodIdentity,
    PolicyDirection, PolicyTier,
};

/// The limit for the policies of one namespace on one node. A member of a group counts 1.
pub const MAX_NAMESPACE_SIZE: usize = 1_000_000;
/// What a policy adds to the size of its namespace, and so does each of its peers and ports.
const MATCH_SIZE: usize = 20;
/// What a group adds beside its members.
const GROUP_SIZE: usize = 200;

/// Takes changes in any order, and compiles the rules of one node for one IP family.
#[derive(Default)]
pub struct PolicyCompiler {
    family: IpFamily,
    index: GroupIndex,
    policies: BTreeMap<String, NamespacePolicies>,
    cluster_policies: Vec<NumberedPolicy>,
    nodes: Vec<Arc<NodeIdentity>>,
    last_policy_id: u64,
}

impl PolicyCompiler {
    /// A compiler that knows nothing yet.
    #[must_use]
    pub fn new(family: IpFamily) -> Self {
        Self { family, ..Self::default() }
    }

    /// Adds or replaces a policy.
    pub fn set_policy(&mut self, policy: Arc<NetworkPolicy>) {
        self.last_policy_id += 1;
        let namespace = self.policies.entry(policy.namespace.clone()).or_default();
        namespace.by_name.insert(policy.name.clone(), NumberedPolicy { id: self.last_policy_id, policy });
        namespace.selection = None;
    }

    /// Removes the policy of this name.
    pub fn remove_policy(&mut self, policy: &NetworkPolicy) {
        let Some(namespace) = self.policies.get_mut(&policy.namespace) else { return };
        namespace.by_name.remove(&policy.name);
        namespace.selection = None;
        if namespace.by_name.is_empty() {
            self.policies.remove(&policy.namespace);
        }
    }

    /// Sets all ClusterNetworkPolicies, and the nodes that they may name.
    pub fn set_cluster_policies(&mut self, policies: &[Arc<NetworkPolicy>], nodes: &[Arc<NodeIdentity>]) {
        let had_baseline = self.has_baseline();
        let old = std::mem::take(&mut self.cluster_policies);
        let known: BTreeMap<&str, &NumberedPolicy> =
            old.iter().map(|it| (it.policy.name.as_str(), it)).collect();
        for policy in policies {
            self.last_policy_id += 1;
            let id = match known.get(policy.name.as_str()) {
                Some(known) if known.policy == *policy => known.id,
                _ => self.last_policy_id,
            };
            self.cluster_policies.push(NumberedPolicy { id, policy: policy.clone() });
        }
        self.cluster_policies.sort_by_cached_key(|it| (it.policy.tier, it.policy.name.clone()));
        self.nodes = nodes.to_vec();
        if self.has_baseline() != had_baseline {
            self.policies.values_mut().for_each(|namespace| namespace.selection = None);
        }
    }

    fn has_baseline(&self) -> bool {
        self.cluster_policies.iter().any(|it| matches!(it.policy.tier, PolicyTier::Baseline(_)))
    }

    /// The rules of the ClusterNetworkPolicies. Their size has no limit, because only administrators write
    /// them.
    fn compile_cluster_policies(&mut self) -> NodeRules {
        let mut rules = NodeRules {
            family: self.family,
            cluster_policies: self.cluster_policies.iter().map(|it| (it.id, it.policy.clone())).collect(),
            ..NodeRules::default()
        };

        for group in self.cluster_policies.iter().flat_map(|it| it.policy.groups()) {
            if let Some(selector) = group.node_selector() {
                let selected = self
                    .nodes
                    .iter()
                    .filter(|node| node.labels.satisfy(selector))
                    .flat_map(|node| &node.addresses);
                self.index.assign(group, selected.copied().filter(|address| self.family.has(*address)));
            }
            rules.groups.insert(group.clone(), self.index.members(group).clone());
        }
        rules
    }

    /// Adds or replaces a pod of any node.
    pub fn set_pod(&mut self, pod: Arc<PodIdentity>) {
        let old = self.index.pods.remove_claim(&pod);
        let new = self.index.pods.add_claim(pod, self.family);
        self.settle(BTreeSet::from_iter(old.into_iter().chain(new)));
    }

    /// Removes the pod of this name.
    pub fn remove_pod(&mut self, pod: &PodIdentity) {
        let address = self.index.pods.remove_claim(pod);
        self.settle(address);
    }

    /// Sets the pods of this node, by the addresses of their sandboxes. A status has the address only after the pod's start.
    pub fn set_local_pods(&mut self, mut pods: BTreeMap<IpAddr, Arc<PodIdentity>>) {
        pods.retain(|address, _| self.family.has(*address));
        let old = std::mem::replace(&mut self.index.pods.local, pods);
        let new = &self.index.pods.local;
        let changed: BTreeSet<_> =
            old.keys().chain(new.keys()).filter(|it| old.get(it) != new.get(it)).copied().collect();
        self.settle(changed);
    }

    /// Adds or replaces a namespace.
    pub fn set_namespace(&mut self, namespace: Arc<NamespaceIdentity>) {
        self.index.relabel(&namespace.name, Some(&namespace.labels));
    }

    /// Removes the namespace of this name.
    pub fn remove_namespace(&mut self, namespace: &NamespaceIdentity) {
        self.index.relabel(&namespace.name, None);
    }

    fn settle(&mut self, addresses: impl IntoIterator<Item = IpAddr>) {
        for address in addresses {
            let OwnerChange { old, new } = self.index.settle(address);
            for pod in old.into_iter().chain(new) {
                if let Some(namespace) = self.policies.get_mut(&pod.namespace) {
                    namespace.selection = None;
                }
            }
        }
    }

    /// The rules for the present state.
    pub fn compile(&mut self) -> NodeRules {
        let mut rules = self.compile_cluster_policies();
        let mut measured = BTreeSet::new();
        let judges_all = self.has_baseline();
        for (name, NamespacePolicies { by_name, selection }) in &mut self.policies {
            let Some(pods) = self.index.pods.by_namespace.get(name) else { continue };
            let judged = if judges_all { pods } else { &self.index.pods.local };
            let selection = selection.get_or_insert_with(|| select(by_name, pods, judged));
            if selection.isolated.is_empty() {
                continue;
            }
            let (fitting, groups) = count_fitting(&selection.policies, &mut self.index);
            measured.extend(groups);
            let (kept, omitted) = selection.policies.split_at(fitting);
            let groups = kept.iter().flat_map(|it| it.policy.groups());
            rules.groups.extend(groups.map(|group| (group.clone(), self.index.members(group).clone())));
            let namespace = NamespaceRules {
                isolated: selection.isolated.clone(),
                policies: kept.iter().map(|it| (it.id, it.policy.clone())).collect(),
                first_omitted: omitted.first().map(|it| it.policy.name.clone()),
            };
            rules.namespaces.insert(name.clone(), namespace);
        }
        self.index.groups.retain(|group, _| measured.contains(group) || rules.groups.contains_key(group));
        rules
    }
}

/// A policy with the ID that it has in [`NodeRules`].
#[derive(Clone)]
struct NumberedPolicy {
    id: u64,
    policy: Arc<NetworkPolicy>,
}

#[derive(Default)]
struct NamespacePolicies {
    by_name: BTreeMap<String, NumberedPolicy>,
    /// The cached result of [`select`]. `None` after a change in the namespace.
    selection: Option<PolicySelection>,
}

/// The policies of a namespace that select a pod which this node judges, in the order of their names.
struct PolicySelection {
    policies: Vec<NumberedPolicy>,
    isolated: Arc<BTreeSet<(PolicyDirection, IpAddr)>>,
}

/// Finds the isolated ones among a namespace's `pods`, and their policies. Those in `fully_judged` count in
/// both directions. Of the others, only the ingress of pods that admit clients by address counts.
fn select(
    all: &BTreeMap<String, NumberedPolicy>,
    pods: &PodsByAddress,
    fully_judged: &PodsByAddress,
) -> PolicySelection {
    let by_address: BTreeSet<_> =
        all.values().filter(|it| it.policy.admits_by_address()).map(|it| &it.policy.subjects).collect();
    let mut isolated = BTreeSet::new();
    let mut selected = vec![false; all.len()];
    for (address, pod) in pods {
        let selects = |subjects: &PodGroup| subjects.member(*address, pod).is_some();
        let judged: &[PolicyDirection] = if fully_judged.contains_key(address) {
            &PolicyDirection::BOTH
        } else if by_address.iter().copied().any(selects) {
            &[PolicyDirection::Ingress]
        } else {
            continue;
        };
        for direction in judged {
            let mut is_isolated = false;
            for (NumberedPolicy { policy, .. }, is_selected) in all.values().zip(&mut selected) {
                // A match would change nothing, so the selector need not run.
                if is_isolated && *is_selected {
                    continue;
                }
                if policy.rules(*direction).is_some() && selects(&policy.subjects) {
                    is_isolated = true;
                    *is_selected = true;
                }
            }
            if is_isolated {
                isolated.insert((*direction, *address));
            }
        }
    }
    let policies = all
        .values()
        .zip(selected)
        .filter(|(_, is_selected)| *is_selected)
        .map(|(it, _)| it.clone())
        .collect();
    PolicySelection { policies, isolated: Arc::new(isolated) }
}

/// How many of the policies fit into the limit, and the groups that were measured for that.
fn count_fitting<'a>(
    policies: &'a [NumberedPolicy],
    index: &mut GroupIndex,
) -> (usize, BTreeSet<&'a PodGroup>) {
    let mut size = 0;
    let mut measured = BTreeSet::new();
    let fitting = policies.iter().take_while(|NumberedPolicy { policy, .. }| {
        size += MATCH_SIZE * (1 + policy.match_count());
        policy.groups().all(|group| {
            if measured.insert(group) {
                size += GROUP_SIZE + index.members(group).members.len();
            }
            size <= MAX_NAMESPACE_SIZE
        })
    });
    (fitting.count(), measured)
}
