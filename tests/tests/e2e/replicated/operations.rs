//! Part of the release check: what users do with a replicated volume, in three emulated hosts.

use std::fs;

use anyhow::{Result, ensure};
use xebec_tests::guest_cluster::{GUEST_TIMEOUT, GuestCluster};
use xebec_tests::ledger_volume::LedgerVolume;
use xebec_tests::replicated_claim::wait_for_current_copies;
use xebec_tests::suite::TestCase;
use xebec_tests::test_cases;
use xebec_tests::waiting::eventually;

pub(crate) const TESTS: &[TestCase<GuestCluster>] = test_cases![
    a_drain_switches_over_and_spares_the_last_copy,
    a_host_that_drains_itself_hands_over,
    it_grows_and_comes_back_by_an_undo,
    it_moves_to_its_secondary_and_to_a_third_node,
    claims_of_the_other_classes_become_replicated,
    a_spoiled_block_is_reported_and_repaired,
    it_is_restored_in_place_and_into_a_new_claim,
    a_backup_replaces_two_lost_copies,
    a_host_whose_drbd_has_another_user_is_left_alone,
    its_traffic_is_encrypted_with_that_of_the_pods,
];

fn run_in_pod(cluster: &GuestCluster, pod: &str, commands: &str) -> Result<String> {
    cluster.masters.xctl().run(&["exec", pod, "--", "sh", "-c", commands])
}

fn wait_for_listing(cluster: &GuestCluster, part: &str) {
    cluster.wait_for(part, || {
        let listing = cluster.xctl("volume list")?;
        ensure!(listing.contains(part), "{listing}");
        Ok(())
    });
}

fn a_drain_switches_over_and_spares_the_last_copy(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "drained", "StatefulSet", "replicated");
    let first = volume.wait_for_writes(cluster);
    cluster.expect_xctl(&format!("drain {first} --ignore-daemonsets"));
    let second = volume.wait_for_failover(cluster, &first);
    cluster.guest(&first).cut_power();
    volume.wait_for_writes(cluster);
    let refusal =
        cluster.xctl(&format!("drain {second} --ignore-daemonsets --timeout 2s")).expect_err("it waits");
    assert!(refusal.to_string().contains(&format!("whose copy on node {first} is stale")), "{refusal}");
    cluster.expect_xctl(&format!("uncordon {first} {second}"));
    cluster.start_node(&first);
    volume.wait_for_two_copies(cluster);
    volume.remove(cluster);
}

fn it_grows_and_comes_back_by_an_undo(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "grown", "StatefulSet", "replicated");
    cluster.expect_xctl(r#"patch pvc grown -p {"spec":{"resources":{"requests":{"storage":"48Mi"}}}}"#);
    cluster.expect_xctl("wait pvc/grown --for jsonpath={.status.capacity.storage}=48Mi --timeout 5m");
    let fill =
        ["exec", "grown-0", "--", "sh", "-c", "dd if=/dev/zero of=/data/large bs=1M count=24 conv=fsync"];
    cluster.masters.xctl().run(&fill).expect("it fits");
    volume.wait_for_two_copies(cluster);

    volume.remove(cluster);
    cluster.expect_xctl("undo pvc/grown");
    volume.start_writer(cluster, "StatefulSet");
    let primary = volume.wait_for_writes(cluster);
    volume.wait_for_two_copies(cluster);
    cluster.guest(&primary).cut_power();
    volume.wait_for_failover(cluster, &primary);
    cluster.start_node(&primary);
    volume.wait_for_two_copies(cluster);
    volume.remove(cluster);
}

fn a_host_that_drains_itself_hands_over(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "rebooted", "StatefulSet", "replicated");
    let first = volume.wait_for_writes(cluster);
    cluster.guest(&first).run("/xebec drain --config /node.toml").expect("its pods stop");
    volume.wait_for_failover(cluster, &first);
    cluster.guest(&first).run("/xebec drain --resume --config /node.toml").expect("it takes pods again");
    cluster.wait_for_node(&first);
    assert_eq!(volume.wait_for_two_copies(cluster), first);
    volume.remove(cluster);
}

fn it_moves_to_its_secondary_and_to_a_third_node(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "moved", "StatefulSet", "replicated");
    let nodes = [volume.wait_for_writes(cluster), volume.wait_for_two_copies(cluster)];
    let third = cluster.nodes().into_iter().find(|node| !nodes.contains(node)).expect("three nodes");
    for (from, to) in [(&nodes[0], &nodes[1]), (&nodes[1], &third)] {
        cluster.expect_xctl(&format!("volume move moved {to}"));
        assert_eq!(volume.wait_for_failover(cluster, from), *to);
        assert_eq!(volume.wait_for_two_copies(cluster), *from);
    }
    wait_for_listing(cluster, &format!("Moved to {}, kept until", nodes[1]));
    volume.remove(cluster);
}

fn claims_of_the_other_classes_become_replicated(cluster: &mut GuestCluster) {
    for class in ["local-disk", "local-path"] {
        let volume = LedgerVolume::with_size(cluster, class, "StatefulSet", class, "16Mi");
        let pod = format!("{class}-0");
        if class == "local-path" {
            run_in_pod(cluster, &pod, "dd if=/dev/urandom of=/data/large bs=1M count=15")
                .expect("a folder has no limit");
            let refusal = cluster.xctl("volume replicate local-path").expect_err("ext4 needs room too");
            assert!(refusal.to_string().contains("raise the claim's request"), "{refusal}");
            run_in_pod(cluster, &pod, "rm /data/large").expect("its pod has not stopped");
        }
        cluster.expect_xctl(&format!("volume replicate {class}"));
        assert_eq!(
            cluster.expect_xctl(&format!("get pvc {class} -o jsonpath={{.spec.storageClassName}}")),
            "replicated"
        );
        let first = volume.wait_for_writes(cluster);
        volume.wait_for_two_copies(cluster);
        cluster.expect_xctl(&format!("drain {first} --ignore-daemonsets"));
        volume.wait_for_failover(cluster, &first);
        cluster.expect_xctl(&format!("uncordon {first}"));

        volume.remove(cluster);
        cluster.expect_xctl(&format!("undo pvc/{class}"));
        volume.start_writer(cluster, "StatefulSet");
        volume.wait_for_writes(cluster);
        volume.remove(cluster);
    }
}

fn a_spoiled_block_is_reported_and_repaired(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "compared", "StatefulSet", "replicated");
    assert!(cluster.expect_xctl("volume compare compared").contains("has equal copies"));
    let [_, secondary] = wait_for_current_copies(cluster, volume.name);
    let disk = format!("$(losetup -nO NAME -j {})", secondary.image);
    let spoil = format!("dd if=/dev/urandom of={disk} bs=4096 seek=4000 count=1 oflag=direct");
    let guest = cluster.guest(&secondary.node);

    // A false alarm: DRBD marks a block that is equal by the time of the report.
    let minor = secondary.device.trim_start_matches("/dev/drbd");
    let mark = format!(
        "dd if={disk} of=/tmp/block bs=4096 skip=4000 count=1 iflag=direct && {spoil} \
         && /lib/drbd/drbdsetup-84 verify {minor} --start=0"
    );
    guest.run(&mark).expect("the block is spoiled");
    let is_marked = format!("grep -A1 '{minor}: cs:Connected' /proc/drbd | grep 'oos:4$'");
    eventually("the mark", GUEST_TIMEOUT, || guest.run(&is_marked));
    guest.run(&format!("dd if=/tmp/block of={disk} bs=4096 seek=4000 oflag=direct")).expect("it is put back");
    assert!(cluster.expect_xctl("volume compare compared").contains("has equal copies"));

    cluster.guest(&secondary.node).run(&spoil).expect("the block is written");
    let failure = cluster.xctl("volume compare compared").expect_err("they differ");
    assert!(failure.to_string().contains("differed in 4.00 KiB"), "{failure}");
    let saved = secondary.image.replace("disk.img", "differing-blocks.img");
    let is_saved = format!(
        "dd if={disk} of=/tmp/block bs=4096 skip=4000 count=1 iflag=direct && tail -c 4096 {saved} | cmp - /tmp/block"
    );
    cluster.guest(&secondary.node).run(&is_saved).expect("the secondary's block is saved");
    let metrics = cluster.masters.kubectl().run(&["get", "--raw=/metrics"]).expect("served");
    assert!(metrics.contains(r#"persistentvolumeclaim="compared"} 4096"#), "{metrics}");
    let repair = "volume compare -n default compared --repair";
    volume.wait_for_explanation(cluster, repair);
    assert!(cluster.expect_xctl(repair).contains("has equal copies"));
    volume.wait_for_writes(cluster);
    assert_eq!(volume.ledger.runs().len(), 1);
    volume.remove(cluster);
}

/// Turns backups on, and takes one of a claim with the file `note`, which has its name.
fn save_note(cluster: &GuestCluster, claim: &str) {
    let passphrase = cluster.dir().join("passphrase");
    fs::write(&passphrase, "three masts").expect("the file is written");
    let target = cluster.dir().join("backups");
    cluster.expect_xctl(&format!(
        "backups enable {} --passphrase-file {}",
        target.display(),
        passphrase.display()
    ));
    run_in_pod(cluster, &format!("{claim}-0"), &format!("echo {claim} >/data/note")).expect("it is written");
    cluster.expect_xctl(&format!("volume backup {claim}"));
}

fn read_note(cluster: &GuestCluster, claim: &str) -> String {
    cluster.wait_for("the pod", || run_in_pod(cluster, &format!("{claim}-0"), "cat /data/note"))
}

fn it_is_restored_in_place_and_into_a_new_claim(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "saved", "StatefulSet", "replicated");
    save_note(cluster, volume.name);
    let read_note = |cluster: &GuestCluster| read_note(cluster, "saved");

    run_in_pod(cluster, "saved-0", "echo spoiled >/data/note").expect("it is written");
    cluster.expect_xctl("volume restore saved");
    assert_eq!(read_note(cluster).trim(), "saved");
    let [primary, secondary] = wait_for_current_copies(cluster, volume.name);
    cluster.expect_xctl(&format!("volume move saved {}", secondary.node));
    assert_eq!(read_note(cluster).trim(), "saved", "the other copy has the restored data too");
    wait_for_listing(cluster, "Replaced, kept until");

    volume.remove(cluster);
    cluster.expect_xctl(&format!("volume restore saved --node {}", primary.node));
    volume.start_writer(cluster, "StatefulSet");
    assert_eq!(read_note(cluster).trim(), "saved");
    volume.wait_for_two_copies(cluster);
    let archive = cluster.dir().join("saved.tar");
    cluster.expect_xctl(&format!("volume export saved {}", archive.display()));

    volume.remove(cluster);
    cluster.expect_xctl("backups disable");
    cluster.apply(
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: saved},
          spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}}",
    );
    cluster.expect_xctl(&format!("volume import saved {} --node {}", archive.display(), primary.node));
    volume.start_writer(cluster, "StatefulSet");
    assert_eq!(read_note(cluster).trim(), "saved");
    volume.remove(cluster);
}

fn a_backup_replaces_two_lost_copies(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "lost", "StatefulSet", "replicated");
    save_note(cluster, volume.name);
    let copies = wait_for_current_copies(cluster, volume.name);
    for copy in &copies {
        cluster.guest(&copy.node).run(&format!("rm {}; sync", copy.image)).expect("it is removed");
    }
    copies.iter().for_each(|copy| cluster.guest(&copy.node).cut_power());
    copies.iter().for_each(|copy| cluster.start_node(&copy.node));
    copies.iter().for_each(|copy| cluster.wait_for_node(&copy.node));
    volume.wait_for_explanation(cluster, "`xctl volume restore -n default lost --node");
    let refusal = cluster.xctl("volume restore lost").expect_err("it names no node");
    assert!(refusal.to_string().contains("--node"), "{refusal}");
    cluster.expect_xctl(&format!("volume restore lost --node {}", copies[1].node));
    assert_eq!(read_note(cluster, volume.name).trim(), "lost");
    assert_eq!(volume.wait_for_two_copies(cluster), copies[0].node);
    cluster.expect_xctl("backups disable");
    volume.remove(cluster);
}

fn a_host_whose_drbd_has_another_user_is_left_alone(cluster: &mut GuestCluster) {
    let cure = "remove the DRBD resources that Xebec has not made";
    let setup = "/lib/drbd/drbdsetup-84";
    for node in ["n2", "n3"] {
        let create =
            format!("modprobe drbd; {setup} new-resource own; {setup} new-minor own 0 0; /xebec check; true");
        let findings = cluster.guest(node).run(&create).expect("it runs");
        assert!(findings.contains(cure), "{findings}");
        let support = r"{.metadata.annotations.xebec\.io/replication-support}";
        cluster.expect_xctl(&format!("wait node/{node} --for jsonpath={support}=OtherUser --timeout 5m"));
    }
    let volume = LedgerVolume::without_waiting(cluster, "refused", "StatefulSet", "replicated", "16Mi");
    volume.wait_for_explanation(cluster, cure);
    for node in ["n2", "n3"] {
        cluster.guest(node).run(&format!("{setup} down own")).expect("it is removed");
    }
    volume.wait_for_writes(cluster);
    volume.remove(cluster);
}

fn its_traffic_is_encrypted_with_that_of_the_pods(cluster: &mut GuestCluster) {
    let volume = LedgerVolume::create(cluster, "secret", "StatefulSet", "replicated");
    let wait_for_links = |cluster: &mut GuestCluster, network: &str| {
        let primary = volume.wait_for_writes(cluster);
        let guest = cluster.guest(&primary);
        let are_in_network = format!(
            "netstat -tn | grep ':17... .*ESTABLISHED' >/tmp/links && ! grep -v ' {network}.*{network}' /tmp/links"
        );
        eventually(&format!("the copies to meet in {network}"), GUEST_TIMEOUT, || guest.run(&are_in_network));
        volume.wait_for_writes(cluster);
        volume.wait_for_two_copies(cluster);
        primary
    };
    let config = cluster.masters.read_config("m1");
    cluster.masters.restart_with("m1", &format!("{config}encrypt_pod_traffic = true\n"));
    let primary = wait_for_links(cluster, "10.42");
    assert_eq!(volume.ledger.runs().len(), 1);
    cluster.guest(&primary).cut_power();
    volume.wait_for_failover(cluster, &primary);
    cluster.start_node(&primary);
    volume.wait_for_two_copies(cluster);

    cluster.masters.restart_with("m1", &config);
    wait_for_links(cluster, "10.0.2");
    volume.remove(cluster);
}
