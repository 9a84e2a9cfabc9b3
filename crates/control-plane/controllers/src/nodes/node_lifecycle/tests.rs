//! Tests for lost heartbeats, taints and labels of nodes.

use expect_test::expect;
use xebec_json::json;
use xebec_model::condition;

use super::*;
use crate::tests::TestCluster;

fn node(cluster: &TestCluster) -> String {
    let node = cluster.get(NODES, "", "n1").expect("the object exists");
    let taints: Vec<String> =
        taints(&node).iter().map(|taint| format!(" {}:{}", taint.key, taint.effect)).collect();
    let ready = condition::find(&node, "Ready")
        .map_or("none", |ready| ready.json()["status"].as_str().expect("the status is a string"));
    format!("Ready {ready}{}\n", taints.concat())
}

fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put_node("n2");
    cluster
}

#[test]
fn lost_heartbeat_makes_node_unknown_and_pods_unready_until_it_resumes() {
    let mut cluster = cluster();
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": "p"},
        "spec": {"nodeName": "n1", "containers": []}});
    cluster.put(pod);
    cluster.reconcile_until_stable(&[&NodeLifecycle]);
    cluster.advance(4);
    assert_eq!(cluster.run_controllers(&[&NodeLifecycle]), "");
    cluster.advance(1);
    cluster.heartbeat_all_except(&["n1"]);
    expect![[r#"
        status Node n1
          Normal Node/n1: NodeNotReady
        update Node n1
        status Pod p
          Warning Pod/p: NodeNotReady
    "#]]
    .assert_eq(&cluster.run_controllers(&[&NodeLifecycle]));
    assert_eq!(cluster.pods(), "p on n1 unready\n");
    expect![[r#"
        Ready Unknown node.kubernetes.io/unreachable:NoSchedule node.kubernetes.io/unreachable:NoExecute
    "#]]
    .assert_eq(&node(&cluster));
    cluster.heartbeat_all_except(&[]);
    cluster.run_controllers(&[&NodeLifecycle]);
    assert_eq!(node(&cluster), "Ready True\n");
}

#[test]
fn pods_stay_ready_while_no_node_is_heard() {
    let mut cluster = cluster();
    let metadata = json!({"namespace": "default", "name": "p"});
    let spec = json!({"nodeName": "n1", "containers": []});
    cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}));
    cluster.reconcile_until_stable(&[&NodeLifecycle]);
    let before = cluster.pods();
    cluster.advance(1);
    cluster.heartbeat_all_except(&["n1"]);
    cluster.advance(4);
    cluster.run_controllers(&[&NodeLifecycle]);
    assert!(node(&cluster).starts_with("Ready Unknown"));
    assert_eq!(cluster.pods(), before);
}

#[test]
fn stall_of_the_leader_does_not_revive_a_lost_node() {
    let mut cluster = cluster();
    cluster.advance(60);
    cluster.heartbeat_all_except(&["n1"]);
    cluster.run_controllers(&[&NodeLifecycle]);
    cluster.listening_since = cluster.now;
    assert_eq!(cluster.run_controllers(&[&NodeLifecycle]), "");
}

#[test]
fn new_leader_waits_for_heartbeats() {
    let mut cluster = cluster();
    cluster.advance(3600);
    cluster.listening_since = cluster.now;
    assert_eq!(cluster.run_controllers(&[&NodeLifecycle]), "");
    cluster.advance(4);
    let key = ObjectKey::new(NODES, "", "n1");
    let wait = cluster.reconcile(&NodeLifecycle, &key).requeue_after.expect("the key is requeued");
    assert!(wait <= Duration::from_secs(1), "{wait:?}");
}

#[test]
fn new_node_has_time_for_its_first_heartbeat() {
    let mut cluster = cluster();
    cluster.advance(3600);
    cluster.heartbeat_all_except(&[]);
    cluster.put_node("n3");
    cluster.last_heartbeats.remove("n3");
    assert_eq!(cluster.run_controllers(&[&NodeLifecycle]), "");
    cluster.advance(5);
    cluster.heartbeat_all_except(&[]);
    assert_eq!(cluster.run_controllers(&[&NodeLifecycle]).lines().next(), Some("status Node n3"));
}

#[test]
fn taints_follow_conditions_and_others_are_kept() {
    let mut cluster = cluster();
    cluster.edit(NODES, "", "n1", |node| {
        node.set(&["spec", "taints"], json!([{"key": "mine", "effect": "NoSchedule"}]));
        node.set(&["spec", "unschedulable"], true);
    });
    let conditions =
        json!([{"type": "Ready", "status": "False"}, {"type": "DiskPressure", "status": "True"}]);
    cluster.edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "conditions"], conditions));
    cluster.reconcile_until_stable(&[&NodeLifecycle]);
    expect![[r#"
        Ready False mine:NoSchedule node.kubernetes.io/not-ready:NoSchedule node.kubernetes.io/not-ready:NoExecute node.kubernetes.io/disk-pressure:NoSchedule node.kubernetes.io/unschedulable:NoSchedule
    "#]]
    .assert_eq(&node(&cluster));
    cluster.edit(NODES, "", "n1", |node| drop(node.remove(&["spec", "unschedulable"])));
    cluster.edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "conditions"], json!([])));
    cluster.reconcile_until_stable(&[&NodeLifecycle]);
    expect![[r#"
        Ready none mine:NoSchedule node.kubernetes.io/not-ready:NoSchedule
    "#]]
    .assert_eq(&node(&cluster));
}

#[test]
fn legacy_labels_are_copied() {
    let mut cluster = cluster();
    cluster.edit(NODES, "", "n1", |node| {
        let labels = json!({"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64", "beta.kubernetes.io/arch": "x"});
        node.set(&["metadata", "labels"], labels);
    });
    expect![[r#"
        update Node n1
    "#]]
    .assert_eq(&cluster.run_controllers(&[&NodeLifecycle]));
    let node = cluster.get(NODES, "", "n1").expect("the object exists");
    let label = |name: &str| node.text(&["metadata", "labels", name]).to_owned();
    assert_eq!([label("beta.kubernetes.io/os"), label("beta.kubernetes.io/arch")], ["linux", "amd64"]);
    let bare = cluster.get(NODES, "", "n2").expect("the object exists");
    assert_eq!(bare.get(&["metadata", "labels", "beta.kubernetes.io/os"]), None);
}

#[test]
fn announced_restart_is_awaited_until_its_time_and_for_a_minute_at_most() {
    for (announced, lost_after) in [(30, 35), (60, 65), (86_400, 65), (-10, 5)] {
        let mut cluster = cluster();
        cluster.heartbeat_all_except(&[]);
        let until = rfc3339(cluster.now + jiff::SignedDuration::from_secs(announced));
        cluster.edit_unchecked(NODES, "", "n1", |node| {
            node.set(&["metadata", "annotations"], json!({"xebec.io/agent-restarts-until": until}));
        });
        for (seconds, expected) in [(lost_after - 1, "Ready True"), (1, "Ready Unknown")] {
            cluster.advance(seconds);
            cluster.heartbeat_all_except(&["n1"]);
            cluster.run_controllers(&[&NodeLifecycle]);
            assert!(node(&cluster).starts_with(expected), "{announced}: {}", node(&cluster));
        }
    }
}

#[test]
fn node_without_an_agent_is_ready_while_its_lease_is_valid() {
    let mut cluster = TestCluster::new();
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}}));
    let cases = [
        (40, 39, "True"),
        (40, 45, "Unknown"),
        (40, 0, "True"),
        (40, -3600, "Unknown"),
        (86_400, 599, "True"),
        (86_400, 605, "Unknown"),
    ];
    for (duration, age, state) in cases {
        cluster.advance(100);
        let renewed_at = rfc3339(cluster.now - jiff::SignedDuration::from_secs(age));
        cluster.put(json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"namespace": "kube-node-lease", "name": "n1"},
            "spec": {"leaseDurationSeconds": duration, "renewTime": renewed_at}}));
        cluster.run_controllers(&[&NodeLifecycle]);
        assert!(node(&cluster).starts_with(&format!("Ready {state}")), "{age}: {}", node(&cluster));
        cluster.delete(LEASES, "kube-node-lease", "n1", None);
    }
}
