//! A replicated volume on real agents and the kernel's DRBD, in two emulated hosts. The release check has more faults.

mod faults;
mod ledger_volume;

use std::process::ExitCode;

use anyhow::ensure;
use xebec_tests::guest_cluster::GuestCluster;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::{suite, test_cases};

use self::ledger_volume::LedgerVolume;

/// If it is set, the tests of [`faults`] run instead.
const FAULTS_VARIABLE: &str = "XEBEC_REPLICATED_FAULTS";

fn main() -> ExitCode {
    if std::env::var_os(FAULTS_VARIABLE).is_some() {
        return suite::run(faults::boot, faults::TESTS);
    }
    // Beside other suites, an emulated agent without optimization misses heartbeats.
    let boot = || GuestCluster::boot(2, "node_timeout_seconds = 30\neviction_timeout_seconds = 30");
    suite::run(boot, test_cases![a_stateful_set_survives_the_death_of_its_host])
}

fn a_stateful_set_survives_the_death_of_its_host(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "ledger", "StatefulSet", "replicated");
    // A slow node may miss a listing.
    cluster.wait_for("both copies in the list", || {
        let listing = cluster.xctl("volume list")?;
        let rows = ["Bound, primary, current", "Bound, secondary, current"];
        ensure!(rows.iter().all(|row| listing.contains(row)), "{listing}");
        Ok(())
    });

    let first = volume.wait_for_writes(cluster);
    volume.wait_for_two_copies(cluster);
    cluster.guest(&first).cut_power();
    let second = volume.wait_for_failover(cluster, &first);
    let metrics = Kubectl::new(&cluster.master.dir().join("admin.kubeconfig"))
        .run(&["get", "--raw=/metrics"])
        .expect("served");
    assert!(metrics.contains(&format!(r#"persistentvolumeclaim="ledger",node="{first}"}} 0"#)), "{metrics}");
    volume.wait_for_explanation(
        cluster,
        &format!("would not survive the loss of node {second}: node {first} is not ready"),
    );
}
