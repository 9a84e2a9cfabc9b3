//! A replicated volume on real agents and the kernel's DRBD, in two emulated hosts. The release check has more faults.

mod faults;
mod operations;
mod seeded;

use std::env;
use std::process::ExitCode;

use anyhow::ensure;
use xebec_tests::guest_cluster::{GuestCluster, GuestLayout};
use xebec_tests::ledger_volume::LedgerVolume;
use xebec_tests::{suite, test_cases};

/// It names a part of the release check, which then runs instead.
const PART_VARIABLE: &str = "XEBEC_REPLICATED_PART";

pub(crate) fn run_suite() -> ExitCode {
    match env::var(PART_VARIABLE).as_deref() {
        Ok("scenarios") => suite::run(boot_three_nodes, &[operations::TESTS, faults::TESTS].concat()),
        Ok("seeded") => suite::run(seeded::boot, test_cases![seeded::no_confirmed_write_is_lost]),
        Ok(other) => panic!("{PART_VARIABLE} has the unknown value {other:?}"),
        Err(_) => suite::run(boot_slow_pair, test_cases![a_stateful_set_survives_the_death_of_its_host]),
    }
}

/// Beside other suites, an emulated agent without optimization misses heartbeats.
fn boot_slow_pair() -> Option<GuestCluster> {
    let settings = "node_timeout_seconds = 30\neviction_timeout_seconds = 30";
    GuestCluster::boot(GuestLayout { settings, ..GuestLayout::PAIR })
}

fn boot_three_nodes() -> Option<GuestCluster> {
    let settings = "node_timeout_seconds = 15\neviction_timeout_seconds = 15";
    GuestCluster::boot(GuestLayout { nodes: 3, settings, ..GuestLayout::PAIR })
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
    let metrics = cluster.masters.kubectl().run(&["get", "--raw=/metrics"]).expect("served");
    assert!(metrics.contains(&format!(r#"persistentvolumeclaim="ledger",node="{first}"}} 0"#)), "{metrics}");
    volume.wait_for_explanation(
        cluster,
        &format!("would not survive the loss of node {second}: node {first} is not ready"),
    );
}
