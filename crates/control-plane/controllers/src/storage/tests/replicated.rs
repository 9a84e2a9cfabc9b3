//! Where the copies of a replicated volume go, and when the other one takes over.

use expect_test::expect;
use xebec_volume_records::replication::ReplicatedVolume;

use super::*;
use crate::resources::PODS;

fn put_capable_node(cluster: &mut TestCluster, name: &str, zone: &str) {
    cluster.put_node(name);
    cluster.edit(NODES, "", name, |node| {
        let annotations = json!({"xebec.io/local-path-root": "/data", "xebec.io/local-disk-room": "10Gi",
            "xebec.io/replication-support": "Ready"});
        node.set(&["metadata", "annotations"], annotations);
        node.set(&["metadata", "labels", "topology.kubernetes.io/zone"], zone);
    });
}

/// The pod `db` of a StatefulSet is on `n1`, with the claim `data`. The nodes `n1`, `n2` and so on are in these zones.
fn cluster_with_pod(zones: &[&str]) -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}));
    for (index, zone) in zones.iter().enumerate() {
        put_capable_node(&mut cluster, &format!("n{}", index + 1), zone);
    }
    cluster.run_controllers(&[&LocalPathClass]);
    put_claim(&mut cluster, "data", &json!({"storageClassName": "replicated"}));
    put_pod(&mut cluster, "db", "n1", &uses("data"));
    let owner =
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "x", "uid": "x", "controller": true});
    cluster.edit(PODS, "default", "db", |pod| pod.set(&["metadata", "ownerReferences"], json!([owner])));
    cluster
}

fn stored(cluster: &TestCluster) -> ReplicatedVolume {
    ReplicatedVolume::from_volume(&cluster.list(VOLUMES, None)[0]).expect("it is replicated")
}

/// The primary's node comes first.
fn nodes(cluster: &TestCluster) -> String {
    format!("{} {}", stored(cluster).primary().node, stored(cluster).peer().node)
}

/// As the agents of the first and the second copy would.
fn commit(cluster: &mut TestCluster, standings: [&str; 2]) {
    let mut record = json!(stored(cluster));
    for (index, standing) in standings.into_iter().enumerate() {
        record["record"]["copies"][index]["standing"] = standing.into();
    }
    let wanted: ReplicatedVolume = xebec_json::from_value(&record).expect("it is a record");
    let name = cluster.names(VOLUMES).remove(0);
    cluster.edit(VOLUMES, "", &name, |volume| wanted.clone().set(volume));
    assert_eq!(stored(cluster).record, wanted.record);
}

fn pass_time(cluster: &mut TestCluster, seconds: u64, silent: &[&str]) -> String {
    cluster.advance(seconds);
    cluster.heartbeat_all_except(silent);
    let name = cluster.names(VOLUMES).remove(0);
    cluster.run_controllers(&[&ReplicatedVolumes]).replace(&name, "v")
}

#[test]
fn the_second_copy_goes_to_another_zone_and_a_single_node_gets_no_volume() {
    assert_eq!(nodes(&cluster_with_pod(&["a", "a", "a", "b", "a"])), "n1 n4");
    assert_eq!(binding(&cluster_with_pod(&["a"]), "data"), "Pending WaitForFirstConsumer ProvisioningFailed");
}

#[test]
fn the_name_of_a_lost_pod_is_freed_only_once_the_other_copy_is_alone() {
    let mut cluster = cluster_with_pod(&["a", "b"]);
    commit(&mut cluster, ["Current", "Current"]);
    assert_eq!(pass_time(&mut cluster, 9, &["n1"]), "");
    expect![[r#"
        update PersistentVolume v
          Normal PersistentVolumeClaim/data: PrimaryChanged
        delete Pod db
          Normal Pod/db: VolumeFailedOver
    "#]]
    .assert_eq(&pass_time(&mut cluster, 100, &["n1"]));
    assert_eq!(nodes(&cluster), "n2 n1");
    commit(&mut cluster, ["Out", "Alone"]);
    expect![[r#"
        delete Pod db within 0
          Normal Pod/db: VolumeFailedOver
    "#]]
    .assert_eq(&pass_time(&mut cluster, 1, &["n1"]));
}

#[test]
fn a_volume_stays_on_a_lost_node_unless_its_pod_can_start_on_a_current_copy() {
    let changes: [fn(&mut TestCluster); 4] = [
        |cluster| commit(cluster, ["Current", "Joined"]),
        |cluster| cluster.edit(NODES, "", "n2", |node| node.set(&["spec", "unschedulable"], true)),
        |cluster| {
            cluster.edit(PODS, "default", "db", |pod| pod.set(&["metadata", "ownerReferences"], json!([])))
        },
        |cluster| {
            let selector = json!({"kubernetes.io/hostname": "n1"});
            cluster.edit_unchecked(PODS, "default", "db", |pod| pod.set(&["spec", "nodeSelector"], selector));
        },
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let mut cluster = cluster_with_pod(&["a", "b"]);
        commit(&mut cluster, ["Current", "Current"]);
        change(&mut cluster);
        assert_eq!(pass_time(&mut cluster, 100, &["n1"]), "", "change {index}");
    }
}

#[test]
fn a_failover_waits_for_a_written_toleration() {
    let mut cluster = cluster_with_pod(&["a", "b"]);
    commit(&mut cluster, ["Current", "Current"]);
    let toleration =
        json!([{"key": "node.kubernetes.io/unreachable", "operator": "Exists", "tolerationSeconds": 60}]);
    cluster.edit_unchecked(PODS, "default", "db", |pod| pod.set(&["spec", "tolerations"], toleration));
    pass_time(&mut cluster, 6, &["n1"]);
    cluster.run_controllers(&[&crate::nodes::node_lifecycle::NodeLifecycle]);
    assert_eq!(pass_time(&mut cluster, 50, &["n1"]), "");
    pass_time(&mut cluster, 20, &["n1"]);
    assert_eq!(nodes(&cluster), "n2 n1");
}

#[test]
fn a_cordon_waits_for_the_pod_and_a_failed_disk_does_not() {
    let mut cluster = cluster_with_pod(&["a", "b"]);
    commit(&mut cluster, ["Current", "Current"]);
    cluster.edit(NODES, "", "n1", |node| node.set(&["spec", "unschedulable"], true));
    assert_eq!(pass_time(&mut cluster, 60, &[]), "");
    cluster.delete(PODS, "default", "db", Some(0));
    pass_time(&mut cluster, 0, &[]);
    assert_eq!(nodes(&cluster), "n2 n1");

    let mut cluster = cluster_with_pod(&["a", "b"]);
    commit(&mut cluster, ["Out", "Current"]);
    expect![[r#"
        update PersistentVolume v
          Normal PersistentVolumeClaim/data: PrimaryChanged
        delete Pod db
          Normal Pod/db: VolumeFailedOver
    "#]]
    .assert_eq(&pass_time(&mut cluster, 60, &[]));
}

#[test]
fn a_copy_is_rebuilt_after_ten_minutes_and_only_from_a_primary_that_is_alone() {
    let mut cluster = cluster_with_pod(&["a", "b", "a"]);
    commit(&mut cluster, ["Alone", "Out"]);
    cluster.edit_unchecked(NODES, "", "n2", |node| node.set(&["status", "conditions"], json!([])));
    assert_eq!(pass_time(&mut cluster, 599, &["n2"]), "");
    commit(&mut cluster, ["Joined", "Out"]);
    assert_eq!(pass_time(&mut cluster, 2, &["n2"]), "");
    commit(&mut cluster, ["Alone", "Out"]);
    pass_time(&mut cluster, 0, &["n2"]);
    assert_eq!(nodes(&cluster), "n1 n3");
}

#[test]
fn a_shutdown_hands_over_once_the_pod_has_stopped_and_the_other_copy_is_current() {
    let set_state = |cluster: &mut TestCluster, state: Value| {
        cluster.edit_unchecked(PODS, "default", "db", |pod| {
            pod.set(
                &["status", "containerStatuses"],
                json!([{"name": "main", "containerID": "xebec://1", "state": state}]),
            );
        });
    };
    let mut cluster = cluster_with_pod(&["a", "b"]);
    commit(&mut cluster, ["Current", "Current"]);
    set_state(&mut cluster, json!({"running": {"startedAt": "2026-01-01T00:00:00Z"}}));
    let shutdown = json!([{"type": "Ready", "status": "False", "reason": "NodeShutdown"}]);
    cluster.edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "conditions"], shutdown));
    assert_eq!(pass_time(&mut cluster, 1, &[]), "");
    commit(&mut cluster, ["Current", "Joined"]);
    set_state(&mut cluster, json!({"waiting": {"reason": "NodeShutdown"}}));
    assert_eq!(pass_time(&mut cluster, 1, &[]), "");
    commit(&mut cluster, ["Current", "Current"]);
    expect![[r#"
        update PersistentVolume v
          Normal PersistentVolumeClaim/data: PrimaryChanged
        delete Pod db
          Normal Pod/db: VolumeFailedOver
    "#]]
    .assert_eq(&pass_time(&mut cluster, 1, &[]));
}

#[test]
fn a_volume_returns_to_a_pod_that_has_no_controller() {
    let mut cluster = cluster_with_pod(&["a", "b"]);
    cluster.edit(PODS, "default", "db", |pod| pod.set(&["metadata", "ownerReferences"], json!([])));
    commit(&mut cluster, ["Out", "Current"]);
    pass_time(&mut cluster, 60, &[]);
    assert_eq!(nodes(&cluster), "n2 n1");
    cluster.edit(NODES, "", "n1", |node| node.set(&["spec", "unschedulable"], true));
    commit(&mut cluster, ["Current", "Current"]);
    pass_time(&mut cluster, 1, &[]);
    assert_eq!(nodes(&cluster), "n1 n2");
}

#[test]
fn copies_that_differ_change_sides_only_after_a_failure() {
    let mut cluster = cluster_with_pod(&["a", "b"]);
    commit(&mut cluster, ["Current", "Current"]);
    let mut differing = stored(&cluster);
    differing.comparison.differing_bytes = 4096;
    let name = cluster.names(VOLUMES).remove(0);
    cluster.edit(VOLUMES, "", &name, |volume| differing.clone().set(volume));
    cluster.edit(NODES, "", "n1", |node| node.set(&["spec", "unschedulable"], true));
    cluster.delete(PODS, "default", "db", Some(0));
    assert_eq!(pass_time(&mut cluster, 1, &[]), "");
    pass_time(&mut cluster, 100, &["n1"]);
    assert_eq!(nodes(&cluster), "n2 n1");
    assert!(stored(&cluster).is_failover);
}
