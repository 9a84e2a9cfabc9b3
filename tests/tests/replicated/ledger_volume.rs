//! A replicated claim with a writer whose syncs are recorded, and the steps that tests take with it.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use xebec_model::{persistent_volume, persistent_volume_claim};
use xebec_tests::guest_cluster::{GuestCluster, HOST_ADDRESS};
use xebec_tests::sync_ledger::SyncLedger;

pub(crate) struct LedgerVolume {
    pub(crate) name: &'static str,
    pub(crate) ledger: SyncLedger,
}

impl LedgerVolume {
    /// Creates the claim and a workload of this kind, both with this name. Returns once both copies are current.
    pub(crate) fn create(cluster: &GuestCluster, name: &'static str, kind: &str, class: &str) -> Self {
        let volume = Self { name, ledger: SyncLedger::start(HOST_ADDRESS) };
        cluster.apply(&format!(
            "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}},
              spec: {{storageClassName: {class}, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 16Mi}}}}}}}}"
        ));
        volume.start_writer(cluster, kind);
        volume.wait_for_writes(cluster);
        volume.wait_for_two_copies(cluster);
        volume
    }

    pub(crate) fn start_writer(&self, cluster: &GuestCluster, kind: &str) {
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
    pub(crate) fn wait_for_writes(&self, cluster: &GuestCluster) -> String {
        // One report may still be on its way.
        let earlier = self.ledger.confirmed() + 1;
        let run = cluster.wait_for("further writes", || self.ledger.find_run_beyond(earlier));
        self.ledger.assert_no_loss();
        run.node
    }

    /// As [`Self::wait_for_writes`], for a writer that must leave a node.
    pub(crate) fn wait_for_failover(&self, cluster: &GuestCluster, from: &str) -> String {
        cluster.wait_for("the writer to change its node", || {
            ensure!(self.ledger.find_run_beyond(0)?.node != from, "it has not");
            Ok(())
        });
        self.wait_for_writes(cluster)
    }

    pub(crate) fn fetch_volume(&self, cluster: &GuestCluster) -> Result<Value> {
        let claim = cluster.api.get(persistent_volume_claim::KIND, "default", self.name)?;
        cluster.api.get(
            persistent_volume::KIND,
            "",
            claim["spec"]["volumeName"].as_str().context("it is unbound")?,
        )
    }

    /// Returns the node of the secondary.
    pub(crate) fn wait_for_two_copies(&self, cluster: &GuestCluster) -> String {
        cluster.wait_for("two current copies", || {
            let volume = self.fetch_volume(cluster)?;
            let text = volume["metadata"]["annotations"]["xebec.io/replication"].as_str().unwrap_or_default();
            let stored: Value = serde_json::from_str(text)?;
            let copies = &stored["record"]["copies"];
            ensure!([0, 1].iter().all(|side| copies[side]["standing"] == "Current"), "{text}");
            let secondary = usize::from(stored["record"]["primary"] == "First");
            Ok(stored["members"][secondary]["node"].as_str().unwrap_or_default().to_owned())
        })
    }

    /// Returns the explanation once it has this text.
    pub(crate) fn wait_for_explanation(&self, cluster: &GuestCluster, part: &str) -> String {
        cluster.wait_for(part, || {
            let output = cluster.master.xctl().output(&["why", "pvc", self.name])?;
            let words = Vec::from_iter(str::from_utf8(&output.stdout)?.split_whitespace()).join(" ");
            ensure!(words.contains(part), "{words}");
            Ok(words)
        })
    }
}
