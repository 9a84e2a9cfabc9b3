//! The order and pace of scaling and updates.

use super::*;
use crate::workloads::pod_creation::MAX_PODS_PER_PLAN;

fn set_image(cluster: &mut TestCluster, image: &str) {
    set_spec(cluster, "template.spec.containers", json!([{"image": image}]));
}

fn images(cluster: &TestCluster) -> Vec<Value> {
    let image = |pod: Object| pod.into_value()["spec"]["containers"][0]["image"].take();
    cluster.list(PODS, None).into_iter().map(image).collect()
}

fn make_unready(cluster: &mut TestCluster, name: &str) {
    cluster.edit_unchecked(PODS, "default", name, |pod| pod.set(&["status", "conditions"], json!([])));
}

fn status(cluster: &TestCluster) -> Value {
    stored(cluster, STATEFUL_SETS, "db")["status"].take()
}

#[test]
fn ordered_scaling_halts_while_pods_are_not_ready() {
    let cluster = &mut new_cluster(json!({}));
    assert_eq!([step(cluster), settle(cluster)], ["+0", "+1 +2"]);
    ["db-0", "db-1", "db-2"].into_iter().for_each(|name| make_unready(cluster, name));
    set_spec(cluster, "replicas", 0);
    assert_eq!([step(cluster), settle(cluster)], ["", "-2 -1 -0"]);
}

#[test]
fn only_unready_pod_does_not_halt_its_own_removal() {
    let cluster = &mut running_cluster(json!({}));
    make_unready(cluster, "db-2");
    set_spec(cluster, "replicas", 1);
    assert_eq!([step(cluster), settle(cluster)], ["-2", "-1"]);
}

#[test]
fn parallel_scaling_waits_for_nothing_and_is_bounded() {
    let cluster = &mut new_cluster(json!({"podManagementPolicy": "Parallel"}));
    assert_eq!(step(cluster), "+0 +1 +2");
    set_spec(cluster, "replicas", 0);
    assert_eq!(step(cluster), "-2 -1 -0");
    set_spec(cluster, "replicas", i32::MAX);
    assert_eq!(events(cluster).len(), MAX_PODS_PER_PLAN);
}

#[test]
fn next_pod_waits_for_min_ready_seconds() {
    let cluster = &mut new_cluster(json!({"minReadySeconds": 5}));
    assert_eq!(settle(cluster), "+0");
    assert!(reconcile_once(cluster).requeue_after.is_some());
    cluster.advance(5);
    assert_eq!(settle(cluster), "+1");
}

#[test]
fn start_ordinal_moves_the_pods_and_the_partition() {
    let cluster = &mut running_cluster(json!({"updateStrategy": {"rollingUpdate": {"partition": 2}}}));
    set_spec(cluster, "ordinals.start", 2);
    set_image(cluster, "v2");
    assert_eq!(settle(cluster), "+3 +4 -1 -0");
    assert_eq!(images(cluster), ["v1", "v1", "v2"]);
}

#[test]
fn update_goes_downward_and_a_rollback_reuses_its_revision() {
    let cluster = &mut running_cluster(json!({"updateStrategy": {"type": "RollingUpdate"}}));
    let first = status(cluster)["currentRevision"].take();
    for image in ["v2", "v1"] {
        make_unready(cluster, "db-1");
        set_image(cluster, image);
        assert_eq!(step(cluster), "");
        assert_ne!(status(cluster)["currentRevision"], status(cluster)["updateRevision"]);
        assert_eq!(settle(cluster), "-2 +2 -1 +1 -0 +0");
        assert_eq!(images(cluster), [image; 3]);
    }
    let expected = json!({"replicas": 3, "readyReplicas": 3, "availableReplicas": 3, "currentReplicas": 3,
        "updatedReplicas": 3, "currentRevision": first, "updateRevision": first, "observedGeneration": 3});
    assert_eq!(status(cluster), expected);
}

#[test]
fn pods_below_the_partition_come_back_with_the_old_template() {
    let strategy = json!({"rollingUpdate": {"partition": 9}});
    let cluster = &mut running_cluster(json!({"updateStrategy": strategy, "revisionHistoryLimit": 0}));
    set_image(cluster, "v2");
    assert_eq!(settle(cluster), "");
    set_spec(cluster, "updateStrategy.rollingUpdate.partition", 2);
    assert_eq!(settle(cluster), "-2 +2");
    ["db-0", "db-1", "db-2"].into_iter().for_each(|name| cluster.delete(PODS, "default", name, Some(0)));
    settle(cluster);
    assert_eq!(images(cluster), ["v1", "v1", "v2"]);
    set_spec(cluster, "updateStrategy.rollingUpdate.partition", 0);
    assert_eq!(settle(cluster), "-1 +1 -0 +0");
    assert_eq!(cluster.names(CONTROLLER_REVISIONS).len(), 1);
}

#[test]
fn broken_update_takes_at_most_max_unavailable_pods() {
    for (policy, limit, update, rollback) in [
        ("OrderedReady", json!(2), "-2 -1 +1", ""),
        ("Parallel", json!("99%"), "-2 -1 +1 +2", "-2 -1 +1 +2"),
        ("Parallel", json!("1%"), "-2 +2", "-2 +2"),
    ] {
        let strategy = json!({"rollingUpdate": {"maxUnavailable": limit}});
        let cluster =
            &mut running_cluster(json!({"podManagementPolicy": policy, "updateStrategy": strategy}));
        set_image(cluster, "broken");
        assert_eq!(settle(cluster), update, "{policy} {limit}");
        set_image(cluster, "v1");
        assert_eq!(settle(cluster), rollback, "{policy} {limit}");
    }
}

#[test]
fn on_delete_updates_only_deleted_pods() {
    let cluster = &mut running_cluster(json!({"updateStrategy": {"type": "OnDelete"}}));
    set_image(cluster, "v2");
    cluster.delete(PODS, "default", "db-1", None);
    assert_eq!([step(cluster), settle(cluster)], ["", "+1"]);
    assert_eq!(images(cluster), ["v1", "v2", "v1"]);
}

#[test]
fn failed_pod_is_replaced_after_a_delay() {
    for policy in ["OrderedReady", "Parallel"] {
        let cluster = &mut running_cluster(json!({"podManagementPolicy": policy}));
        cluster
            .edit_unchecked(PODS, "default", "db-1", |pod| pod.set(&["status"], json!({"phase": "Failed"})));
        assert_eq!(step(cluster), "");
        assert!(reconcile_once(cluster).requeue_after.is_some());
        cluster.advance(10);
        assert_eq!(step(cluster), "-1 +1");
    }
}

#[test]
fn refused_pod_leaves_an_event_and_a_current_status() {
    let cluster = &mut running_cluster(json!({}));
    cluster.create_error = Some("exceeded quota".to_owned());
    set_spec(cluster, "replicas", 4);
    reconcile_once(cluster);
    reconcile_once(cluster);
    assert_eq!(cluster.take_log(), "status StatefulSet db\n  Warning StatefulSet/db: FailedCreate\n");
}
