//! Part of the release check: a replicated volume through one fault after the other, in three emulated hosts.

use std::fs;

use anyhow::ensure;
use xebec_tests::child_process::{expect_success, run_command_line};
use xebec_tests::guest_cluster::GuestCluster;
use xebec_tests::ledger_volume::LedgerVolume;
use xebec_tests::suite::TestCase;
use xebec_tests::test_cases;

pub(crate) const TESTS: &[TestCase<GuestCluster>] = test_cases![
    hosts_die_in_turn,
    a_cut_off_primary_confirms_nothing,
    writes_go_on_without_agents_and_masters,
    a_stalled_host_is_taken_down,
    a_person_decides_if_only_one_of_two_hosts_returns,
    a_recovered_master_makes_no_stale_copy_current,
    a_copy_whose_node_stays_away_is_rebuilt,
];

fn hosts_die_in_turn(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "turns", "StatefulSet", "replicated");
    for _ in 0..2 {
        let primary = volume.wait_for_writes(cluster);
        cluster.guest(&primary).cut_power();
        volume.wait_for_failover(cluster, &primary);
        cluster.start_node(&primary);
        assert_eq!(volume.wait_for_two_copies(cluster), primary);
    }
    let secondary = volume.wait_for_two_copies(cluster);
    let runs = volume.ledger.runs().len();
    cluster.guest(&secondary).cut_power();
    volume.wait_for_writes(cluster);
    cluster.start_node(&secondary);
    volume.wait_for_two_copies(cluster);
    assert_eq!(volume.ledger.runs().len(), runs, "the loss of the secondary stops no pod");
    volume.remove(cluster);
}

fn a_cut_off_primary_confirms_nothing(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "cut", "Deployment", "replicated");
    let primary = volume.wait_for_writes(cluster);
    cluster.guest(&primary).set_link(false);
    volume.wait_for_failover(cluster, &primary);
    cluster.guest(&primary).set_link(true);
    assert_eq!(volume.wait_for_two_copies(cluster), primary);
    cluster.guest(&primary).run("! ps | grep [/]data/count").expect("its writer has ended");
    volume.wait_for_writes(cluster);
    volume.remove(cluster);
}

fn writes_go_on_without_agents_and_masters(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "alone", "StatefulSet", "replicated");
    let nodes = [volume.wait_for_writes(cluster), volume.wait_for_two_copies(cluster)];
    let third =
        ["n1", "n2", "n3"].into_iter().find(|node| nodes.iter().all(|it| it != node)).expect("three nodes");
    let address = cluster.guest(&nodes[0]).address();
    let rules = cluster.guest(third).run(&format!("timeout 3 nc {address} 17000; echo $?")).expect("it runs");
    assert!(rules.ends_with("143\n"), "a third node gets no answer, not even a refusal: {rules}");

    cluster.masters.kill("m1");
    for node in &nodes {
        cluster.guest(node).run("kill -9 $(cat /run/agent.pid)").expect("it runs");
    }
    volume.wait_for_writes(cluster);
    cluster.masters.start("m1");
    nodes.iter().for_each(|node| cluster.start_agent(node));
    assert_eq!(volume.wait_for_two_copies(cluster), nodes[1]);
    volume.wait_for_writes(cluster);
    assert_eq!(volume.ledger.runs().len(), 1);
    volume.remove(cluster);
}

fn a_stalled_host_is_taken_down(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "stalled", "StatefulSet", "replicated");
    let nodes = [volume.wait_for_writes(cluster), volume.wait_for_two_copies(cluster)];
    cluster.guest(&nodes[0]).run("kill -9 $(cat /run/agent.pid)").expect("it runs");
    volume.wait_for_failover(cluster, &nodes[0]);
    let guest = cluster.guest(&nodes[0]);
    guest.run("grep ' s---' /proc/drbd").expect("its device is stalled");
    guest
        .run("/xebec down --config /node.toml && ! grep cs: /proc/drbd")
        .expect("its pods and devices are removed");
    cluster.start_agent(&nodes[0]);
    assert_eq!(volume.wait_for_two_copies(cluster), nodes[0]);
    volume.wait_for_writes(cluster);
    volume.remove(cluster);
}

fn a_person_decides_if_only_one_of_two_hosts_returns(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "both", "StatefulSet", "replicated");
    let nodes = [volume.wait_for_writes(cluster), volume.wait_for_two_copies(cluster)];
    nodes.iter().for_each(|node| cluster.guest(node).cut_power());
    nodes.iter().for_each(|node| cluster.start_node(node));
    volume.wait_for_writes(cluster);

    let nodes = [volume.wait_for_writes(cluster), volume.wait_for_two_copies(cluster)];
    nodes.iter().for_each(|node| cluster.guest(node).cut_power());
    cluster.start_node(&nodes[1]);
    let command = format!("volume accept-loss -n default both {}", nodes[1]);
    volume.wait_for_explanation(cluster, &command);
    cluster.expect_xctl(&command);
    // The secondary may have lost its last writes with its cache.
    let runs = volume.ledger.runs().len();
    let found = cluster.wait_for("the writer", || {
        ensure!(volume.ledger.runs().len() > runs, "it has not started");
        Ok(volume.ledger.find_run_beyond(0)?.found)
    });
    assert!(found > 0, "the volume is not empty");
    cluster.start_node(&nodes[0]);
    assert_eq!(volume.wait_for_two_copies(cluster), nodes[0]);
    volume.remove(cluster);
}

fn a_recovered_master_makes_no_stale_copy_current(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "recovered", "StatefulSet", "replicated");
    let first = volume.wait_for_writes(cluster);
    let data = cluster.masters.data_dir("m1");
    let earlier = cluster.dir().join("earlier");
    cluster.masters.kill("m1");
    run_command_line(&format!("cp -a {} {}", data.display(), earlier.display()));
    cluster.masters.start("m1");
    cluster.guest(&first).cut_power();
    volume.wait_for_failover(cluster, &first);

    cluster.masters.kill("m1");
    fs::remove_dir_all(&data).and_then(|()| fs::rename(&earlier, &data)).expect("the folder is replaced");
    expect_success(&mut cluster.masters.command("m1", &["recover"]));
    cluster.masters.start("m1");
    cluster.start_node(&first);
    volume.wait_for_two_copies(cluster);
    volume.wait_for_writes(cluster);
    volume.remove(cluster);
}

fn a_copy_whose_node_stays_away_is_rebuilt(cluster: &mut GuestCluster) {
    cluster.apply(
        "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: impatient}, provisioner: xebec.io/replicated,
          volumeBindingMode: WaitForFirstConsumer, parameters: {rebuildAfterSeconds: '20'}}",
    );
    let volume = LedgerVolume::create(cluster, "rebuilt", "StatefulSet", "impatient");
    let first = volume.wait_for_writes(cluster);
    cluster.guest(&first).cut_power();
    let second = volume.wait_for_failover(cluster, &first);
    let third = volume.wait_for_two_copies(cluster);
    assert_ne!(third, first);
    cluster.guest(&second).cut_power();
    assert_eq!(volume.wait_for_failover(cluster, &second), third);
}
