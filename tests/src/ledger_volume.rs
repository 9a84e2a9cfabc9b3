//! A claim with a writer whose syncs are recorded, and the steps that tests take with it.

use anyhow::ensure;

use crate::guest_cluster::{GUEST_TIMEOUT, GuestCluster, HOST_ADDRESS};
use crate::replicated_claim::wait_for_current_copies;
use crate::sync_ledger::SyncLedger;
use crate::waiting::eventually;

/// A claim and a workload, both with one name.
pub struct LedgerVolume {
    /// In the namespace `default`.
    pub name: &'static str,
    /// What its writers have reported.
    pub ledger: SyncLedger,
}

impl LedgerVolume {
    /// For a replicated class. Returns once both copies are current.
    #[must_use]
    pub fn create(cluster: &GuestCluster, name: &'static str, kind: &str, class: &str) -> Self {
        let volume = Self::with_size(cluster, name, kind, class, "16Mi");
        volume.wait_for_two_copies(cluster);
        volume
    }

    /// For any class. Returns once the workload writes.
    #[must_use]
    pub fn with_size(
        cluster: &GuestCluster,
        name: &'static str,
        kind: &str,
        class: &str,
        size: &str,
    ) -> Self {
        let volume = Self::without_waiting(cluster, name, kind, class, size);
        volume.wait_for_writes(cluster);
        volume
    }

    /// For a claim that may stay pending.
    #[must_use]
    pub fn without_waiting(
        cluster: &GuestCluster,
        name: &'static str,
        kind: &str,
        class: &str,
        size: &str,
    ) -> Self {
        let volume = Self { name, ledger: SyncLedger::start(HOST_ADDRESS) };
        cluster.apply(&format!(
            "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}},
              spec: {{storageClassName: {class}, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {size}}}}}}}}}"
        ));
        volume.start_writer(cluster, kind);
        volume
    }

    /// Creates the workload.
    pub fn start_writer(&self, cluster: &GuestCluster, kind: &str) {
        let name = self.name;
        cluster.apply(&format!(
            "{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: {name}}},
              spec: {{selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}},
                spec: {{terminationGracePeriodSeconds: 1, containers: [{}],
                  volumes: [{{name: data, persistentVolumeClaim: {{claimName: {name}}}}}]}}}}}}}}",
            self.ledger.writer_container()
        ));
    }

    /// Returns the node on which further writes were confirmed, and checks that none is lost.
    pub fn wait_for_writes(&self, cluster: &GuestCluster) -> String {
        // One report may still be on its way.
        let earlier = self.ledger.confirmed() + 1;
        let run = cluster.wait_for("further writes", || self.ledger.find_run_beyond(earlier));
        self.ledger.assert_no_loss();
        run.node
    }

    /// As [`Self::wait_for_writes`], for a writer that must leave a node.
    pub fn wait_for_failover(&self, cluster: &GuestCluster, from: &str) -> String {
        cluster.wait_for("the writer to change its node", || {
            ensure!(self.ledger.find_run_beyond(0)?.node != from, "it has not");
            Ok(())
        });
        self.wait_for_writes(cluster)
    }

    /// Returns the node of the secondary.
    pub fn wait_for_two_copies(&self, cluster: &GuestCluster) -> String {
        let [_, secondary] = wait_for_current_copies(cluster, self.name);
        secondary.node
    }

    /// Returns the explanation once it has this text.
    pub fn wait_for_explanation(&self, cluster: &GuestCluster, part: &str) -> String {
        cluster.wait_for(part, || {
            let output = cluster.masters.xctl().output(&["why", "pvc", self.name])?;
            let words = Vec::from_iter(str::from_utf8(&output.stdout)?.split_whitespace()).join(" ");
            ensure!(words.contains(part), "{words}");
            Ok(words)
        })
    }

    /// Deletes the workload and the claim, which must be the only one. Returns once no host has a device.
    ///
    /// # Panics
    /// If they stay.
    pub fn remove(&self, cluster: &mut GuestCluster) {
        cluster.expect_xctl(&format!("delete deployment,statefulset,pvc {} --ignore-not-found", self.name));
        for node in cluster.nodes() {
            let guest = cluster.guest(&node);
            eventually("the devices to go", GUEST_TIMEOUT, || {
                guest.run("! grep -s cs: /proc/drbd && ! losetup -a | grep disk.img")
            });
        }
        cluster.wait_for("the volume to go", || {
            ensure!(cluster.xctl("get pv -o name")?.is_empty(), "it is there");
            Ok(())
        });
    }
}
