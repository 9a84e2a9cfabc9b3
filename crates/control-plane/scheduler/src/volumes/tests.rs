//! Pods with claims, on the node `n1` in zone `a` and `n2` in zone `b`.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_model::storage::SELECTED_NODE;

use super::inventory::{CLAIMS, VOLUMES};
use crate::tests::{TestScheduler, node, pod, with};

const CLASSES: &str = "storage.k8s.io/storageclasses";

fn class(provisioner: &str) -> Value {
    json!({"metadata": {"name": "late"}, "provisioner": provisioner, "volumeBindingMode": "WaitForFirstConsumer"})
}

fn cluster(class: Value) -> TestScheduler {
    let mut scheduler = TestScheduler::with_two_nodes();
    scheduler.put(CLASSES, class);
    scheduler
}

fn claim(name: &str, size: &str) -> Value {
    json!({"metadata": {"namespace": "default", "name": name, "uid": name}, "spec": {"storageClassName": "late",
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}})
}

fn bound(name: &str, volume: &str) -> Value {
    with(with(claim(name, "1Gi"), "spec.volumeName", volume), "status.phase", "Bound")
}

fn volume(name: &str, size: &str, host: &str) -> Value {
    let terms = json!([{"matchExpressions": [{"key": "host", "operator": "In", "values": [host]}]}]);
    json!({"metadata": {"name": name}, "status": {"phase": "Available"}, "spec": {"storageClassName": "late",
        "accessModes": ["ReadWriteOnce"], "capacity": {"storage": size},
        "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}})
}

fn user(name: &str, cpu: &str, claims: &[&str]) -> Value {
    let volumes =
        claims.iter().map(|claim| json!({"name": claim, "persistentVolumeClaim": {"claimName": claim}}));
    with(pod(name, cpu), "spec.volumes", volumes.collect::<Vec<_>>())
}

/// The objects that the first decision of the last pass writes.
fn written(scheduler: &TestScheduler) -> Vec<Value> {
    scheduler.decisions[0].outcome.updates().iter().map(|update| update.object.clone().into_value()).collect()
}

#[test]
fn unusable_claims_are_reported_in_kubernetes_wording() {
    let mut scheduler = cluster(class("csi"));
    scheduler
        .put(CLAIMS, with(claim("deleted", "1Gi"), "metadata.deletionTimestamp", "2026-01-01T00:00:00Z"))
        .put(CLAIMS, with(claim("immediate", "1Gi"), "spec.storageClassName", "other"))
        .put(CLAIMS, with(bound("lost", "v"), "status.phase", "Lost"))
        .put(CLAIMS, bound("orphan", "v"))
        .put(CLAIMS, claim("x-scratch", "1Gi"));
    for name in ["deleted", "immediate", "lost", "missing", "orphan"] {
        scheduler.put("pods", user(name, "0", &[name]));
    }
    for name in ["x", "y"] {
        scheduler
            .put("pods", with(pod(name, "0"), "spec.volumes", json!([{"name": "scratch", "ephemeral": {}}])));
    }
    expect![[r#"
        deleted: 0/2 nodes are available: persistentvolumeclaim "deleted" is being deleted.
        immediate: 0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims.
        lost: 0/2 nodes are available: persistentvolumeclaim "lost" bound to non-existent persistentvolume "v".
        missing: 0/2 nodes are available: persistentvolumeclaim "missing" not found.
        orphan: 0/2 nodes are available: 2 node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s).
        x: 0/2 nodes are available: PVC default/x-scratch was not created for pod default/x (pod is not owner).
        y: 0/2 nodes are available: waiting for ephemeral volume controller to create the persistentvolumeclaim "y-scratch"."#]]
    .assert_eq(&scheduler.pass());
    let owned = with(
        claim("y-scratch", "1Gi"),
        "metadata.ownerReferences",
        json!([{"uid": "y", "controller": true}]),
    );
    assert_eq!(scheduler.put(CLAIMS, owned).pass(), r#"y waits on n1, writes ["y-scratch"]"#);
}

#[test]
fn a_pod_follows_its_bound_volume() {
    let zonal =
        |name, zones| json!({"metadata": {"name": name, "labels": {"topology.kubernetes.io/zone": zones}}});
    let mut scheduler = TestScheduler::with_two_nodes();
    for (name, volume) in [
        ("a", volume("a", "1Gi", "n2")),
        ("b", volume("b", "1Gi", "gone")),
        ("c", zonal("c", "c__b")),
        ("d", zonal("d", "c")),
    ] {
        scheduler.put(VOLUMES, volume).put(CLAIMS, bound(name, name)).put("pods", user(name, "0", &[name]));
    }
    expect![[r#"
        a -> n2
        b: 0/2 nodes are available: 2 node(s) didn't match PersistentVolume's node affinity.
        c -> n2
        d: 0/2 nodes are available: 2 node(s) had no available volume zone."#]]
    .assert_eq(&scheduler.pass());
}

#[test]
fn a_pod_keeps_its_room_until_its_volume_is_provisioned() {
    let mut scheduler = cluster(class("csi"));
    scheduler.put(CLAIMS, claim("data", "1Gi")).put("pods", user("db", "2", &["data"]));
    assert_eq!(scheduler.pass(), r#"db waits on n1, writes ["data"]"#);
    assert_eq!(written(&scheduler)[0]["metadata"]["annotations"][SELECTED_NODE], "n1");
    expect![[r#"
        a -> n2
        b: 0/2 nodes are available: 2 Insufficient cpu.
        db waits on n1, writes []"#]]
    .assert_eq(&scheduler.put("pods", pod("a", "2")).put("pods", pod("b", "2")).pass());
    assert_eq!(scheduler.pass(), "");
    assert_eq!(
        scheduler.put(VOLUMES, volume("v", "1Gi", "n1")).put(CLAIMS, bound("data", "v")).pass(),
        "db -> n1"
    );
}

#[test]
fn the_first_pods_of_an_affine_group_get_their_volumes_on_one_node() {
    let mut scheduler = cluster(class("csi"));
    let terms = json!([{"topologyKey": "host", "labelSelector": {"matchLabels": {"app": "db"}}}]);
    for (name, favorite) in [("a", "n1"), ("b", "n2")] {
        let member = with(user(name, "500m", &[name]), "metadata.labels.app", "db");
        let on_favorite =
            json!({"matchExpressions": [{"key": "host", "operator": "In", "values": [favorite]}]});
        let path = "spec.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution";
        let member = with(member, path, json!([{"weight": 100, "preference": on_favorite}]));
        let path = "spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution";
        scheduler.put(CLAIMS, claim(name, "1Gi")).put("pods", with(member, path, terms.clone()));
    }
    expect![[r#"
        a waits on n1, writes ["a"]
        b waits on n1, writes ["b"]"#]]
    .assert_eq(&scheduler.pass());
}

#[test]
fn a_new_leader_finds_the_reservation_in_the_objects() {
    let mut scheduler = cluster(class("csi"));
    scheduler
        .put(CLAIMS, with(claim("data", "1Gi"), "metadata.annotations", json!({SELECTED_NODE: "n2"})))
        .put("pods", with(pod("a", "2"), "spec.nodeSelector.host", "n2"))
        .put("pods", with(user("db", "2", &["data"]), "status.nominatedNodeName", "n2"));
    assert!(scheduler.pass().starts_with("db waits on n2, writes []\na: 0/2 nodes"));
}

#[test]
fn a_higher_priority_takes_reserved_room_without_a_victim() {
    let mut scheduler = cluster(class("csi"));
    scheduler.delete("nodes", node("n2", "b")).put(CLAIMS, claim("data", "1Gi"));
    scheduler.put("pods", user("db", "2", &["data"])).pass();
    assert_eq!(scheduler.pass(), "db waits on n1, writes []");
    assert_eq!(scheduler.put("pods", with(pod("high", "2"), "spec.priority", 9)).pass(), "high -> n1");
    assert_eq!(scheduler.pass(), "db: 0/1 nodes are available: 1 Insufficient cpu.");
}

#[test]
fn each_claim_reserves_the_smallest_free_volume_on_one_node() {
    let mut scheduler = cluster(class("kubernetes.io/no-provisioner"));
    for (name, size, host) in
        [("alone", "5Gi", "n1"), ("huge", "9Gi", "n2"), ("large", "3Gi", "n2"), ("small", "1Gi", "n2")]
    {
        scheduler.put(VOLUMES, volume(name, size, host));
    }
    scheduler.put(VOLUMES, with(volume("block", "9Gi", "n1"), "spec.volumeMode", "Block"));
    for (name, size) in [("a1", "2Gi"), ("a2", "1Gi"), ("b", "6Gi"), ("c", "6Gi")] {
        scheduler.put(CLAIMS, claim(name, size));
    }
    scheduler.put("pods", user("a", "0", &["a1", "a2"])).put("pods", user("b", "0", &["b"]));
    expect![[r#"
        a waits on n2, writes ["small", "large"]
        b waits on n2, writes ["huge"]
        c: 0/2 nodes are available: 2 node(s) didn't find available persistent volumes to bind."#]]
    .assert_eq(&scheduler.put("pods", user("c", "0", &["c"])).pass());
    assert_eq!(written(&scheduler)[0]["spec"]["claimRef"]["uid"], "a2");
    expect![[r#"
        a waits on n2, writes []
        b waits on n2, writes []
        c waits on n1, writes ["new"]"#]]
    .assert_eq(&scheduler.put(VOLUMES, volume("new", "6Gi", "n1")).pass());
}

#[test]
fn provisioning_needs_the_topology_and_the_capacity() {
    let topologies = json!([{"matchLabelExpressions": [{"key": "host", "values": ["n2"]}]}]);
    let capacity = |size| json!({"metadata": {"name": "c"}, "storageClassName": "late", "nodeTopology": {}, "capacity": size});
    let mut scheduler = cluster(with(class("csi"), "allowedTopologies", topologies));
    scheduler
        .put(
            "storage.k8s.io/csidrivers",
            json!({"metadata": {"name": "csi"}, "spec": {"storageCapacity": true}}),
        )
        .put("storage.k8s.io/csistoragecapacities", capacity("1Gi"))
        .put(CLAIMS, claim("data", "2Gi"));
    expect!["db: 0/2 nodes are available: 1 node(s) did not have enough free storage, 1 node(s) didn't find available persistent volumes to bind."]
        .assert_eq(&scheduler.put("pods", user("db", "0", &["data"])).pass());
    scheduler.put("storage.k8s.io/csistoragecapacities", capacity("2Gi"));
    assert_eq!(scheduler.pass(), r#"db waits on n2, writes ["data"]"#);
}

#[test]
fn the_maximum_volume_size_limits_a_claim_despite_free_capacity() {
    let capacity = |maximum: &str| {
        json!({"metadata": {"name": "c"}, "storageClassName": "late", "nodeTopology": {},
            "capacity": "100Gi", "maximumVolumeSize": maximum})
    };
    let driver = json!({"metadata": {"name": "csi"}, "spec": {"storageCapacity": true}});
    let mut scheduler = cluster(class("csi"));
    scheduler
        .put("storage.k8s.io/csidrivers", driver)
        .put("storage.k8s.io/csistoragecapacities", capacity("1Gi"))
        .put(CLAIMS, claim("data", "2Gi"))
        .put("pods", user("db", "0", &["data"]));
    assert_eq!(scheduler.pass(), "db: 0/2 nodes are available: 2 node(s) did not have enough free storage.");
    scheduler.put("storage.k8s.io/csistoragecapacities", capacity("2Gi"));
    assert_eq!(scheduler.pass(), r#"db waits on n1, writes ["data"]"#);
}

#[test]
fn local_path_needs_an_agent_with_a_folder() {
    let mut scheduler = cluster(class("xebec.io/local-path"));
    scheduler.put(CLAIMS, claim("data", "1Gi")).put("pods", user("db", "0", &["data"]));
    assert!(scheduler.pass().contains("2 node(s) didn't find"));
    let upgraded = with(node("n2", "b"), "metadata.annotations", json!({"xebec.io/local-path-root": "/v"}));
    assert_eq!(scheduler.put("nodes", upgraded).pass(), r#"db waits on n2, writes ["data"]"#);
}

#[test]
fn local_disks_never_exceed_the_room_of_their_node() {
    let mut scheduler = cluster(class("xebec.io/local-disk"));
    let with_room =
        with(node("n2", "b"), "metadata.annotations", json!({"xebec.io/local-disk-room": "10Gi"}));
    let old = json!({"metadata": {"name": "old", "labels": {"xebec.io/local-path-node": "n2"},
        "annotations": {"pv.kubernetes.io/provisioned-by": "xebec.io/local-disk"}},
        "spec": {"capacity": {"storage": "3Gi"}, "claimRef": {"namespace": "default", "name": "old"}}});
    scheduler.put("nodes", with_room).put(VOLUMES, old.clone());
    let passing = with(pod("passing", "0"), "spec.nodeName", "n2");
    scheduler.put("pods", passing.clone()).delete("pods", passing);
    for name in ["a", "b1", "b2", "c"] {
        scheduler.put(CLAIMS, claim(name, "3Gi"));
    }
    scheduler.put("pods", user("a", "0", &["a"])).put("pods", user("b", "0", &["b1", "b2"]));
    expect![[r#"
        a waits on n2, writes ["a"]
        b: 0/2 nodes are available: 1 node(s) cannot create local-disk volumes, 1 node(s) did not have enough free storage."#]]
    .assert_eq(&scheduler.pass());
    assert!(scheduler.delete(VOLUMES, old).pass().ends_with(r#"b waits on n2, writes ["b1", "b2"]"#));
    assert!(scheduler.put("pods", user("c", "0", &["c"])).pass().contains("enough free storage"));
    assert!(scheduler.delete(CLAIMS, claim("a", "3Gi")).pass().contains(r#"c waits on n2, writes ["c"]"#));
}

#[test]
fn a_replicated_claim_needs_a_host_with_drbd_and_both_copies_take_room() {
    let mut scheduler = cluster(class("xebec.io/replicated"));
    let annotations = json!({"xebec.io/local-disk-room": "10Gi", "xebec.io/replication-support": "Ready"});
    let secondary = json!({"metadata": {"name": "other", "labels": {"copy.xebec.io/n1": "true", "copy.xebec.io/n2": "true",
        "xebec.io/local-path-node": "n1"}, "annotations": {"pv.kubernetes.io/provisioned-by": "xebec.io/replicated"}},
        "spec": {"capacity": {"storage": "8Gi"}, "claimRef": {"namespace": "default", "name": "other"}}});
    scheduler
        .put("nodes", with(node("n2", "b"), "metadata.annotations", annotations))
        .put(VOLUMES, secondary.clone());
    scheduler.put(CLAIMS, claim("a", "3Gi")).put("pods", user("a", "0", &["a"]));
    expect!["a: 0/2 nodes are available: 1 node(s) cannot have replicated volumes (install drbd-utils), 1 node(s) did not have enough free storage."].assert_eq(&scheduler.pass());
    assert_eq!(scheduler.delete(VOLUMES, secondary).pass(), r#"a waits on n2, writes ["a"]"#);
}

#[test]
fn a_pod_holds_no_room_for_a_claim_that_nobody_will_bind() {
    let raw = with(claim("data", "1Gi"), "spec.volumeMode", "Block");
    let unfit =
        with(volume("v", "1Gi", "n2"), "spec.claimRef", json!({"namespace": "default", "name": "data"}));
    let upgraded = with(node("n2", "b"), "metadata.annotations", json!({"xebec.io/local-path-root": "/v"}));
    let mut scheduler = cluster(class("xebec.io/local-path"));
    scheduler.put("nodes", upgraded).put(CLAIMS, raw).put(VOLUMES, unfit);
    assert!(scheduler.put("pods", user("db", "0", &["data"])).pass().contains("2 node(s) didn't find"));
}

#[test]
fn the_pods_of_a_shared_folder_go_to_its_node() {
    let shared = with(claim("data", "1Gi"), "spec.accessModes", json!(["ReadWriteMany"]));
    let mut scheduler = cluster(class("xebec.io/local-path"));
    for (name, zone) in [("n1", "a"), ("n2", "b")] {
        scheduler.put(
            "nodes",
            with(node(name, zone), "metadata.annotations", json!({"xebec.io/local-path-root": "/v"})),
        );
    }
    scheduler
        .put(CLAIMS, shared)
        .put("pods", user("a", "0", &["data"]))
        .put("pods", user("b", "0", &["data"]));
    expect![[r#"
        a waits on n1, writes ["data"]
        b waits on n1, writes []"#]]
    .assert_eq(&scheduler.pass());
}

#[test]
fn a_deleted_claim_takes_the_pods_of_the_sleeper_that_it_is_kept_for() {
    let deleted = with(bound("data", "v"), "metadata.deletionTimestamp", "2026-01-01T00:00:00Z");
    let kept = with(deleted, "metadata.annotations", json!({"xebec.io/kept-for": "Deployment/db"}));
    let mut scheduler = TestScheduler::with_two_nodes();
    scheduler.put(VOLUMES, volume("v", "1Gi", "n2")).put(CLAIMS, kept);
    assert_eq!(scheduler.put("pods", user("db", "0", &["data"])).pass(), "db -> n2");
}

#[test]
fn one_pod_at_a_time_uses_a_read_write_once_pod_claim() {
    let mut scheduler = TestScheduler::with_two_nodes();
    scheduler
        .put(VOLUMES, json!({"metadata": {"name": "v"}}))
        .put(CLAIMS, with(bound("data", "v"), "spec.accessModes", json!(["ReadWriteOncePod"])));
    expect![[r#"
        a -> n1
        b: 0/2 nodes are available: 2 node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod."#]]
    .assert_eq(&scheduler.put("pods", user("a", "0", &["data"])).put("pods", user("b", "0", &["data"])).pass());
    assert_eq!(scheduler.delete("pods", pod("a", "0")).pass(), "b -> n1");
    scheduler.put("pods", with(user("high", "0", &["data"]), "spec.priority", 9)).pass();
    assert_eq!(scheduler.decisions[0].outcome.victims()[0].name, "b");
}

#[test]
fn a_node_takes_only_the_volumes_that_its_driver_allows() {
    let drivers = json!([{"name": "csi", "allocatable": {"count": 1}}]);
    let driver = json!({"metadata": {"name": "csi"}, "spec": {"preventPodSchedulingIfMissing": true}});
    let mut scheduler = cluster(class("csi"));
    scheduler
        .put("storage.k8s.io/csinodes", json!({"metadata": {"name": "n2"}, "spec": {"drivers": drivers}}))
        .put("storage.k8s.io/csidrivers", driver)
        .put(VOLUMES, json!({"metadata": {"name": "v"}, "spec": {"csi": {"driver": "csi"}}}))
        .put(CLAIMS, bound("shared", "v"))
        .put(CLAIMS, claim("new", "1Gi"));
    for (name, claim) in [("a", "shared"), ("b", "shared"), ("c", "new")] {
        scheduler.put("pods", user(name, "0", &[claim]));
    }
    expect![[r#"
        a -> n2
        b -> n2
        c: 0/2 nodes are available: 1 csi CSI driver is not installed on the node, 1 node(s) exceed max volume count."#]]
    .assert_eq(&scheduler.pass());
}
