//! A compiler and a table for each IP family that pods have.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use xebec_apimachinery::ip::IpFamily;
use xebec_client::Change;
use xebec_netlink::{NetlinkError, NetworkWatch};
use xebec_network_policy::{NamespaceIdentity, NetworkPolicy, NodeRules, PodIdentity, PolicyCompiler};

use super::change_feed::apply;
use super::cluster_policies::ClusterPolicies;
use super::table::{self, PolicyTable};

/// The input of one pass: the changes since the last pass, and all current cluster policies and local pods.
pub(super) struct PolicyChanges {
    pub(super) namespaces: Vec<Change<NamespaceIdentity>>,
    pub(super) pods: Vec<Change<PodIdentity>>,
    pub(super) policies: Vec<Change<NetworkPolicy>>,
    pub(super) cluster: ClusterPolicies,
    pub(super) local_pods: BTreeMap<IpAddr, Arc<PodIdentity>>,
}

impl PolicyChanges {
    /// The IP families in which the local and the changed pods have addresses.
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

/// The result of one pass.
#[derive(Default)]
pub(super) struct SyncOutcome {
    /// The rules of each family, also if the kernel has refused them.
    pub(super) rules: Vec<Arc<NodeRules>>,
    /// The kernel's first refusal.
    pub(super) failure: Option<NetlinkError>,
}

struct FamilyTable {
    compiler: PolicyCompiler,
    table: PolicyTable,
}

pub(super) struct FamilyTables {
    by_family: BTreeMap<IpFamily, FamilyTable>,
    /// The families without pods whose tables are still to be removed. An earlier agent may have left one.
    unused: Vec<IpFamily>,
}

impl FamilyTables {
    pub(super) fn for_pods(first: &PolicyChanges, are_expected: bool) -> Self {
        let used: Vec<IpFamily> = first.families().collect();
        let is_dual_stack = used.len() > 1;
        let start = |family| FamilyTable {
            compiler: PolicyCompiler::new(family),
            table: PolicyTable::new(family, is_dual_stack, are_expected),
        };
        Self {
            by_family: used.iter().map(|&family| (family, start(family))).collect(),
            unused: IpFamily::BOTH.into_iter().filter(|family| !used.contains(family)).collect(),
        }
    }

    /// Whether each IP family in the changes has a table.
    pub(super) fn cover(&self, changes: &PolicyChanges) -> bool {
        changes.families().all(|family| self.by_family.contains_key(&family))
    }

    /// Waits until another program has removed or changed a table. Cancel safe.
    pub(super) async fn wait_for_damage(&self, host: &mut NetworkWatch) {
        loop {
            host.check_due().await;
            if self.by_family.values().any(|it| it.table.is_damaged()) {
                return;
            }
        }
    }

    /// Compiles the changes, and writes the rules of each family to the kernel.
    pub(super) fn sync(&mut self, changes: &PolicyChanges, must_check: bool) -> SyncOutcome {
        let mut outcome = SyncOutcome::default();
        for FamilyTable { compiler, table } in self.by_family.values_mut() {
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
            if let Err(error) = table.sync(&rules, must_check) {
                outcome.failure.get_or_insert(error);
            }
            outcome.rules.push(rules);
        }
        self.unused.retain(|family| table::remove(*family).is_err());
        outcome
    }
}
