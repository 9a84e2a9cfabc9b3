//! Part of the release check: a replicated volume through one fault after the other, in three emulated hosts.

use std::fs;

use xebec_tests::child_process::{expect_success, run_command_line};
use xebec_tests::guest_cluster::{GUEST_TIMEOUT, GuestCluster};
use xebec_tests::ledger_volume::LedgerVolume;
use xebec_tests::replicated_claim::wait_for_current_copies;
use xebec_tests::suite::TestCase;
use xebec_tests::test_cases;
use xebec_tests::waiting::eventually;

pub(crate) const TESTS: &[TestCase<GuestCluster>] = test_cases![
    hosts_die_in_turn,
    a_cut_off_primary_confirms_nothing,
    a_link_that_breaks_during_a_sync_leaves_nothing_hanging,
    each_write_reaches_both_disks,
    a_file_system_with_errors_is_checked,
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

/// The sync of an unchanged file would be nothing but a flush, and DRBD loses one that is under way when a stall begins.
fn a_link_that_breaks_during_a_sync_leaves_nothing_hanging(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "syncs", "StatefulSet", "replicated");
    let [primary, secondary] = wait_for_current_copies(cluster, volume.name);
    let mount_point = format!("$(awk '$1 == \"{}\" {{ print $2; exit }}' /proc/mounts)", primary.device);
    let syncs = format!(
        "cd {mount_point} && touch idle && for i in 1 2 3 4; do \
         (while sync -d $(yes idle | head -n 1000); do :; done >/dev/null 2>&1 &); done"
    );
    cluster.guest(&primary.node).run(&syncs).expect("the syncs begin");
    let ends = [&secondary, &primary]
        .map(|copy| format!("ipv4:{}:{}", cluster.guest(&copy.node).address(), copy.port));
    for _ in 0..3 {
        let disconnect = format!("/lib/drbd/drbdsetup-84 disconnect {} --force", ends.join(" "));
        cluster.guest(&secondary.node).run(&disconnect).expect("it is connected");
        volume.wait_for_writes(cluster);
        volume.wait_for_two_copies(cluster);
    }
    cluster.guest(&primary.node).run(&format!("rm {mount_point}/idle")).expect("the file is removed");
    volume.remove(cluster);
}

/// The other tests keep direct I/O off, and a power cut drops only the cache of a host and not that of its disk.
fn each_write_reaches_both_disks(cluster: &mut GuestCluster) {
    const WRITES: u64 = 50;
    for guest in cluster.guests() {
        guest.run("mount --bind /usr/sbin/losetup /sbin/losetup").expect("the real program is in its place");
    }
    let volume = LedgerVolume::create(cluster, "direct", "StatefulSet", "replicated");
    let copies = wait_for_current_copies(cluster, volume.name);
    let writer =
        format!("exec {}-0 -- busybox dd if=/dev/zero of=/data/file bs=4096 count={WRITES}", volume.name);
    cluster.expect_xctl(&format!("{writer} conv=fsync"));
    let pause = "kill -STOP $(ps | awk '/[s]h -c n=/ { print $1 }')";
    cluster.guest(&copies[0].node).run(pause).expect("the other writer pauses");
    let count_flushes = |cluster: &mut GuestCluster| {
        copies.each_ref().map(|copy| {
            let probe = "grep -q 1 /sys/block/loop*/loop/dio && awk '{ print $16 }' /sys/block/vdb/stat";
            let count = cluster.guest(&copy.node).run(probe).expect("it has direct I/O");
            count.trim().parse::<u64>().expect("a number")
        })
    };
    let before = count_flushes(cluster);
    cluster.expect_xctl(&format!("{writer} conv=notrunc oflag=direct"));
    let after = count_flushes(cluster);
    assert!((0..2).all(|side| after[side] >= before[side] + WRITES), "from {before:?} to {after:?} flushes");
    volume.remove(cluster);
    for guest in cluster.guests() {
        guest.run("umount /sbin/losetup").expect("the stand-in is back");
    }
}

fn a_file_system_with_errors_is_checked(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "errors", "StatefulSet", "replicated");
    let [primary, _] = wait_for_current_copies(cluster, volume.name);
    let name = primary.device.trim_start_matches("/dev/");
    let fail = format!("echo test >/sys/fs/ext4/{name}/trigger_fs_error");
    cluster.guest(&primary.node).run(&fail).expect("the kernel marks it");
    cluster.expect_xctl("scale statefulset errors --replicas 0");
    let guest = cluster.guest(&primary.node);
    eventually("the unmount", GUEST_TIMEOUT, || guest.run(&format!("test ! -e /sys/fs/ext4/{name}")));
    cluster.expect_xctl("scale statefulset errors --replicas 1");
    volume.wait_for_writes(cluster);
    let errors = cluster.guest(&primary.node).run(&format!("cat /sys/fs/ext4/{name}/errors_count"));
    assert_eq!(errors.expect("it is mounted"), "0\n");
    volume.remove(cluster);
}

fn writes_go_on_without_agents_and_masters(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "alone", "StatefulSet", "replicated");
    let nodes = [volume.wait_for_writes(cluster), volume.wait_for_two_copies(cluster)];
    let third =
        ["n1", "n2", "n3"].into_iter().find(|node| nodes.iter().all(|it| it != node)).expect("three nodes");
    let address = cluster.guest(&nodes[0]).address();
    let [primary, _] = wait_for_current_copies(cluster, volume.name);
    let connect = format!("timeout 3 nc {address} {}; echo $?", primary.port);
    let rules = cluster.guest(third).run(&connect).expect("it runs");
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
    // The copies were connected until the end, so there was nothing to lose.
    assert_eq!(volume.wait_for_failover(cluster, &nodes[0]), nodes[1]);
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
