//! Part of the release check: a replicated volume through each fault and each operation, in three emulated hosts.

use std::fs;
use std::process::Command;

use anyhow::ensure;
use xebec_tests::child_process::{expect_success, run_command_line};
use xebec_tests::guest_cluster::{GUEST_TIMEOUT, GuestCluster};
use xebec_tests::suite::TestCase;
use xebec_tests::waiting::eventually;
use xebec_tests::{programs, test_cases};

use crate::ledger_volume::LedgerVolume;

pub(crate) const TESTS: &[TestCase<GuestCluster>] = test_cases![
    hosts_die_in_turn,
    a_cut_off_primary_confirms_nothing,
    writes_go_on_without_agents_and_masters,
    a_drain_switches_over_and_spares_the_last_copy,
    it_grows_and_comes_back_by_an_undo,
    a_person_decides_if_only_one_of_two_hosts_returns,
    a_recovered_master_makes_no_stale_copy_current,
    a_copy_whose_node_stays_away_is_rebuilt,
];

pub(crate) fn boot() -> Option<GuestCluster> {
    GuestCluster::boot(3, "node_timeout_seconds = 15\neviction_timeout_seconds = 15")
}

fn xctl(cluster: &GuestCluster, line: &str) -> String {
    cluster.xctl(line).expect("the command succeeds")
}

/// Returns once no host has a device.
fn remove(cluster: &mut GuestCluster, volume: &LedgerVolume) {
    xctl(cluster, &format!("delete deployment,statefulset,pvc {} --ignore-not-found", volume.name));
    for node in ["n1", "n2", "n3"] {
        let guest = cluster.guest(node);
        eventually("the devices to go", GUEST_TIMEOUT, || {
            guest.run("! grep -s cs: /proc/drbd && ! losetup -a | grep disk.img")
        });
    }
    cluster.wait_for("the volume to go", || {
        ensure!(cluster.xctl("get pv -o name")?.is_empty(), "it is there");
        Ok(())
    });
}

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
    remove(cluster, &volume);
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
    remove(cluster, &volume);
}

fn writes_go_on_without_agents_and_masters(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "alone", "StatefulSet", "replicated");
    let nodes = [volume.wait_for_writes(cluster), volume.wait_for_two_copies(cluster)];
    let third =
        ["n1", "n2", "n3"].into_iter().find(|node| nodes.iter().all(|it| it != node)).expect("three nodes");
    let address = cluster.guest(&nodes[0]).address();
    let rules = cluster.guest(third).run(&format!("timeout 3 nc {address} 17000; echo $?")).expect("it runs");
    assert!(rules.ends_with("143\n"), "a third node gets no answer, not even a refusal: {rules}");

    cluster.master.kill();
    for node in &nodes {
        cluster.guest(node).run("kill -9 $(cat /run/agent.pid)").expect("it runs");
    }
    volume.wait_for_writes(cluster);
    cluster.master.start(&[]);
    nodes.iter().for_each(|node| cluster.start_agent(node));
    assert_eq!(volume.wait_for_two_copies(cluster), nodes[1]);
    volume.wait_for_writes(cluster);
    assert_eq!(volume.ledger.runs().len(), 1);
    remove(cluster, &volume);
}

fn a_drain_switches_over_and_spares_the_last_copy(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "drained", "StatefulSet", "replicated");
    let first = volume.wait_for_writes(cluster);
    xctl(cluster, &format!("drain {first} --ignore-daemonsets"));
    let second = volume.wait_for_failover(cluster, &first);
    cluster.guest(&first).cut_power();
    volume.wait_for_writes(cluster);
    let refusal =
        cluster.xctl(&format!("drain {second} --ignore-daemonsets --timeout 2s")).expect_err("it waits");
    assert!(refusal.to_string().contains(&format!("whose copy on node {first} is stale")), "{refusal}");
    xctl(cluster, &format!("uncordon {first} {second}"));
    cluster.start_node(&first);
    volume.wait_for_two_copies(cluster);
    remove(cluster, &volume);
}

fn it_grows_and_comes_back_by_an_undo(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "grown", "StatefulSet", "replicated");
    xctl(cluster, r#"patch pvc grown -p {"spec":{"resources":{"requests":{"storage":"48Mi"}}}}"#);
    xctl(cluster, "wait pvc/grown --for jsonpath={.status.capacity.storage}=48Mi --timeout 5m");
    let fill =
        ["exec", "grown-0", "--", "sh", "-c", "dd if=/dev/zero of=/data/large bs=1M count=24 conv=fsync"];
    cluster.master.xctl().run(&fill).expect("it fits");
    volume.wait_for_two_copies(cluster);

    remove(cluster, &volume);
    xctl(cluster, "undo pvc/grown");
    volume.start_writer(cluster, "StatefulSet");
    let primary = volume.wait_for_writes(cluster);
    volume.wait_for_two_copies(cluster);
    cluster.guest(&primary).cut_power();
    volume.wait_for_failover(cluster, &primary);
    cluster.start_node(&primary);
    volume.wait_for_two_copies(cluster);
    remove(cluster, &volume);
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
    xctl(cluster, &command);
    // The secondary may have lost its last writes with its cache.
    let runs = volume.ledger.runs().len();
    let found = cluster.wait_for("the writer", || {
        ensure!(volume.ledger.runs().len() > runs, "it has not started");
        Ok(volume.ledger.find_run_beyond(0)?.found)
    });
    assert!(found > 0, "the volume is not empty");
    cluster.start_node(&nodes[0]);
    assert_eq!(volume.wait_for_two_copies(cluster), nodes[0]);
    remove(cluster, &volume);
}

fn a_recovered_master_makes_no_stale_copy_current(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "recovered", "StatefulSet", "replicated");
    let first = volume.wait_for_writes(cluster);
    let data = cluster.master.dir().join("data");
    let earlier = cluster.master.dir().join("earlier");
    cluster.master.kill();
    run_command_line(&format!("cp -a {} {}", data.display(), earlier.display()));
    cluster.master.start(&[]);
    cluster.guest(&first).cut_power();
    volume.wait_for_failover(cluster, &first);

    cluster.master.kill();
    fs::remove_dir_all(&data).and_then(|()| fs::rename(&earlier, &data)).expect("the folder is replaced");
    let config = cluster.master.dir().join("master.toml");
    let mut recover = Command::new(programs::xebec());
    expect_success(recover.args(["recover", "--config"]).arg(config));
    cluster.master.start(&[]);
    cluster.start_node(&first);
    volume.wait_for_two_copies(cluster);
    volume.wait_for_writes(cluster);
    remove(cluster, &volume);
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
