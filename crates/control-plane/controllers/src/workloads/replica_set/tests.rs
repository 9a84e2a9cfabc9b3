//! Tests for creating, adopting, releasing and deleting pods.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_model::condition;

use super::*;
use crate::tests::{TestCluster, status_count};

fn set(replicas: i64) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"namespace": "default", "name": "web"},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"image": "web"}]}}},
    })
}

fn stray(name: &str, label: &str) -> Value {
    let metadata = json!({"namespace": "default", "name": name, "labels": {"app": label}});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": []}})
}

#[test]
fn new_replica_set_creates_its_pods_once() {
    let mut cluster = TestCluster::new();
    cluster.put(set(2));
    expect![[r#"
        create Pod web-
        create Pod web-
          Normal ReplicaSet/web: SuccessfulCreate
          Normal ReplicaSet/web: SuccessfulCreate
        status ReplicaSet web to 2
    "#]]
    .assert_eq(&cluster.run_controllers(&[&ReplicaSet]));
    cluster.put_node("n1");
    cluster.reconcile_until_stable(&[&ReplicaSet]);
    expect![[r#"
        {
          "availableReplicas": 2,
          "fullyLabeledReplicas": 2,
          "observedGeneration": 1,
          "readyReplicas": 2,
          "replicas": 2
        }
    "#]]
    .assert_eq(&cluster.status(REPLICA_SETS, "default", "web"));
}

/// A set with this many ready pods, and the name of one.
fn running_set(replicas: i64) -> (TestCluster, String) {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(set(replicas));
    cluster.reconcile_until_stable(&[&ReplicaSet]);
    let pod = cluster.names(PODS).remove(0);
    (cluster, pod)
}

#[test]
fn change_of_readiness_reads_only_the_set() {
    let (mut cluster, pod) = running_set(20);
    cluster.edit_unchecked(PODS, "default", &pod, |pod| pod.set(&["status", "conditions"], json!([])));
    cluster.reads.take();
    let plan = ReplicaSet.reconcile(&cluster, &ObjectKey::new(REPLICA_SETS, "default", "web"), cluster.now);
    assert_eq!(cluster.reads.get(), 1);
    cluster.apply(&plan).expect("applies");
    let set = cluster.get(REPLICA_SETS, "default", "web").expect("exists");
    assert_eq!([status::REPLICAS.get(&set), status::READY_REPLICAS.get(&set)], [20, 19]);
}

#[test]
fn index_has_the_counts_of_the_pods_or_none() {
    let owner = ["metadata", "ownerReferences"];
    let changes: [(&[&str], Value, bool); 7] = [
        (&["status", "conditions"], json!([]), true),
        (&["status", "phase"], json!("Failed"), true),
        (&["metadata", "deletionTimestamp"], json!("2030-01-01T00:00:00Z"), true),
        (&["metadata", "labels", "injected"], json!("true"), false),
        (&["metadata", "labels", "app"], json!("debug"), false),
        (&owner, json!([]), false),
        (&owner, json!([{"kind": "ReplicaSet", "name": "web", "uid": "other", "controller": true}]), true),
    ];
    for (path, value, is_indexed) in changes {
        let (mut cluster, pod) = running_set(3);
        cluster.put(stray("other", "db"));
        cluster.edit_unchecked(PODS, "default", &pod, |pod| pod.set(path, value));
        let set = cluster.get(REPLICA_SETS, "default", "web").expect("exists");
        let mut active = claim(&set, candidates(&cluster, PODS, &set), &mut Plan::empty());
        active.retain(pod::is_active);
        let expected = is_indexed.then(|| ReplicaCounts::from_pods(&set, &active, cluster.now));
        assert_eq!(ReplicaCounts::from_index(&cluster, &set), expected, "{path:?}");
    }
}

#[test]
fn matching_pods_are_adopted_and_relabeled_pods_released() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(stray("stray", "web"));
    cluster.put(stray("other", "db"));
    cluster.put(set(2));
    cluster.reconcile_until_stable(&[&ReplicaSet]);
    expect![[r#"
        other on n1 ready
        stray on n1 ready
        web- on n1 ready
    "#]]
    .assert_eq(&cluster.pods());
    cluster.edit(PODS, "default", "stray", |pod| pod.set(&["metadata", "labels", "app"], "free"));
    cluster.reconcile_until_stable(&[&ReplicaSet]);
    expect![[r#"
        other on n1 ready
        stray on n1 ready
        web- on n1 ready
        web- on n1 ready
    "#]]
    .assert_eq(&cluster.pods());
    let stray = cluster.get(PODS, "default", "stray").expect("the pod is released, not deleted");
    assert_eq!(stray.controller_uid(), None);
}

#[test]
fn scale_down_deletes_pods_in_kubernetes_order() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put_node("n2");
    for name in ["a-crowded", "b-crowded", "c-alone", "d-costly", "e-unready", "f-nowhere"] {
        cluster.put(stray(name, "web"));
        let node = if name == "c-alone" { "n2" } else { "n1" };
        cluster.edit_unchecked(PODS, "default", name, |pod| pod.set(&["spec", "nodeName"], node));
    }
    cluster.reconcile_until_stable(&[]);
    let cost = "controller.kubernetes.io/pod-deletion-cost";
    cluster
        .edit_unchecked(PODS, "default", "d-costly", |pod| pod.set(&["metadata", "annotations", cost], "7"));
    cluster.edit_unchecked(PODS, "default", "e-unready", |pod| pod.set(&["status", "conditions"], json!([])));
    cluster.edit_unchecked(PODS, "default", "f-nowhere", |pod| pod.set(&["spec", "nodeName"], ""));
    cluster.edit_unchecked(PODS, "default", "f-nowhere", |pod| drop(pod.remove(&["status"])));
    let mut order = String::new();
    for replicas in [5, 4, 3, 2, 1] {
        if replicas == 5 {
            cluster.put(set(replicas));
        } else {
            cluster.edit(REPLICA_SETS, "default", "web", |set| set.set(&["spec", "replicas"], replicas));
        }
        let log = cluster.run_controllers(&[&ReplicaSet]);
        order.extend(log.lines().filter(|line| line.starts_with("delete")).map(|line| format!("{line}\n")));
    }
    expect![[r#"
        delete Pod f-nowhere
        delete Pod e-unready
        delete Pod a-crowded
        delete Pod b-crowded
        delete Pod c-alone
    "#]]
    .assert_eq(&order);
}

#[test]
fn pods_become_available_after_min_ready_seconds() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    let mut object = set(1);
    object["spec"]["minReadySeconds"] = 5.into();
    cluster.put(object);
    cluster.reconcile_until_stable(&[&ReplicaSet]);
    let key = ObjectKey::new(REPLICA_SETS, "default", "web");
    let wait = cluster.reconcile(&ReplicaSet, &key).requeue_after.expect("not yet available");
    assert_eq!(wait.as_secs_f32().ceil(), 5.0);
    cluster.advance(5);
    cluster.heartbeat_all_except(&[]);
    assert_eq!(cluster.reconcile(&ReplicaSet, &key).requeue_after, None);
    let stored = cluster.get(REPLICA_SETS, "default", "web").expect("the object exists");
    assert_eq!(status_count(&stored, "availableReplicas"), 1);
}

#[test]
fn rejected_pods_set_replica_failure_until_they_are_created() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(set(2));
    cluster.create_error = Some("pods \"web-x\" is forbidden: exceeded quota".to_owned());
    let key = ObjectKey::new(REPLICA_SETS, "default", "web");
    (0..3).for_each(|_| drop(cluster.reconcile(&ReplicaSet, &key)));
    expect![[r#"
          Warning ReplicaSet/web: FailedCreate
        status ReplicaSet web to 2
          Warning ReplicaSet/web: FailedCreate
    "#]]
    .assert_eq(&cluster.take_log());
    expect![[r#"
        {
          "conditions": [
            {
              "message": "pods \"web-x\" is forbidden: exceeded quota",
              "reason": "FailedCreate",
              "status": "True",
              "type": "ReplicaFailure"
            }
          ],
          "observedGeneration": 1,
          "replicas": 0
        }
    "#]]
    .assert_eq(&cluster.status(REPLICA_SETS, "default", "web"));
    cluster.create_error = None;
    cluster.reconcile_until_stable(&[&ReplicaSet]);
    let stored = cluster.get(REPLICA_SETS, "default", "web").expect("the object exists");
    assert_eq!(
        (status_count(&stored, "readyReplicas"), condition::find(&stored, REPLICA_FAILURE)),
        (2, None)
    );
}
