//! A compiler and a table for each IP family that pods have.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use xebec_api::ip::IpFamily;
use xebec_client::Change;
use xebec_netlink::NetlinkError;
use xebec_network_policy::{NamespaceIdentity, NetworkPolicy, NodeRules, PodIdentity, PolicyCompiler};

use super::change_feed::apply;
use super::cluster_policies::ClusterPolicies;
use super::table::{self, PolicyTable};

/// What one pass takes in.
pub(super) struct PolicyChanges {
    pub(super) namespaces: Vec<Change<NamespaceIdentity>>,
    pub(super) pods: Vec<Change<PodIdentity>>,
    pub(super) policies: Vec<Change<NetworkPolicy>>,
    pub(super) cluster: ClusterPolicies,
    pub(super) local_pods: BTreeMap<IpAddr, Arc<PodIdentity>>,
}

impl PolicyChanges {
    fn families(&self) -> impl Iterator<Item = IpFamily> {
        IpFamily::BOTH.into_iter().filter(|family| {
            self.local_pods.keys().any(|address| family.has(*address))
                || self
                    .pods
                    .iter()
                    .any(|change| matches!(change, Change::Applied(pod) if pod.address(*family).is_some()))
        })
    }
}

pub(super) struct FamilyTables {
    by_family: BTreeMap<IpFamily, (PolicyCompiler, PolicyTable)>,
    /// The families whose tables an earlier agent may have left.
    unused: Vec<IpFamily>,
}

impl FamilyTables {
    pub(super) fn for_pods(first: &PolicyChanges) -> Self {
        let used: Vec<IpFamily> = first.families().collect();
        let start =
            |family: &IpFamily| (*family, (PolicyCompiler::new(*family), PolicyTable::new(used.len() > 1)));
        Self {
            by_family: used.iter().map(start).collect(),
            unused: IpFamily::BOTH.into_iter().filter(|family| !used.contains(family)).collect(),
        }
    }

    pub(super) fn cover(&self, changes: &PolicyChanges) -> bool {
        changes.families().all(|family| self.by_family.contains_key(&family))
    }

    /// Returns the rules of each family, and whether the kernel took them all.
    pub(super) fn sync(
        &mut self,
        changes: &PolicyChanges,
        must_check: bool,
    ) -> (Vec<Arc<NodeRules>>, Result<(), NetlinkError>) {
        let mut all = Vec::new();
        let mut outcome = Ok(());
        for (compiler, table) in self.by_family.values_mut() {
            apply(
                &changes.namespaces,
                compiler,
                PolicyCompiler::set_namespace,
                PolicyCompiler::remove_namespace,
            );
            apply(&changes.pods, compiler, PolicyCompiler::set_pod, PolicyCompiler::remove_pod);
            apply(&changes.policies, compiler, PolicyCompiler::set_policy, PolicyCompiler::remove_policy);
            compiler.set_cluster_policies(changes.cluster.policies(), changes.cluster.nodes());
            compiler.set_local_pods(changes.local_pods.clone());
            let rules = Arc::new(compiler.compile());
            outcome = outcome.and(table.sync(&rules, must_check));
            all.push(rules);
        }
        self.unused.retain(|family| table::remove(*family).is_err());
        (all, outcome)
    }
}
