//! Tests for which pods are evicted from lost nodes, and when.

use expect_test::expect;
use xebec_json::{Value, json};

use super::*;
use crate::nodes::node_lifecycle::NodeLifecycle;
use crate::tests::TestCluster;

fn put_pod(cluster: &mut TestCluster, name: &str, node: &str, owner: &str, tolerations: Value) {
    let owner =
        json!([{"apiVersion": "apps/v1", "kind": owner, "name": "o", "uid": "o", "controller": true}]);
    let metadata = json!({"namespace": "default", "name": name, "ownerReferences": owner});
    let spec = json!({"nodeName": node, "containers": [], "tolerations": tolerations});
    cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}));
}

fn cluster(nodes: usize) -> TestCluster {
    let mut cluster = TestCluster::new();
    for node in 1..=nodes {
        cluster.put_node(&format!("n{node}"));
        put_pod(&mut cluster, &format!("web{node}"), &format!("n{node}"), "ReplicaSet", json!([]));
    }
    cluster.reconcile_until_stable(&[&NodeLifecycle]);
    cluster
}

/// Advances the clock in steps of a second without heartbeats of these nodes. Returns the evicted
/// pods with their time.
fn evictions(cluster: &mut TestCluster, lost_nodes: &[&str], seconds: u64) -> String {
    let mut lines = String::new();
    for second in 1..=seconds {
        cluster.advance(1);
        cluster.heartbeat_all_except(lost_nodes);
        let log = cluster.run_controllers(&[&NodeLifecycle, &TaintEviction]);
        let deletions = log.lines().filter(|line| line.starts_with("delete"));
        lines.extend(deletions.map(|line| format!("{second} s: {line}\n")));
    }
    lines
}

#[test]
fn pods_that_may_overlap_are_evicted_after_ten_seconds() {
    let mut cluster = cluster(3);
    let forever = json!([{"operator": "Exists"}]);
    let twenty =
        json!([{"key": UNREACHABLE, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 20}]);
    put_pod(&mut cluster, "daemon", "n1", "DaemonSet", forever);
    put_pod(&mut cluster, "database", "n1", "StatefulSet", json!([]));
    put_pod(&mut cluster, "patient", "n1", "ReplicaSet", twenty);
    expect![[r#"
        10 s: delete Pod web1
        25 s: delete Pod patient
    "#]]
    .assert_eq(&evictions(&mut cluster, &["n1"], 60));
}

/// The default tolerations of every pod do not delay the eviction.
#[test]
fn default_tolerations_do_not_delay_eviction() {
    let mut cluster = cluster(3);
    let tolerations = |seconds: i64| {
        let toleration = |key| json!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds});
        json!([toleration(NOT_READY), toleration(UNREACHABLE)])
    };
    put_pod(&mut cluster, "usual", "n1", "ReplicaSet", tolerations(300));
    put_pod(&mut cluster, "database", "n1", "StatefulSet", tolerations(300));
    put_pod(&mut cluster, "brief", "n1", "ReplicaSet", tolerations(3));
    put_pod(&mut cluster, "patient", "n1", "ReplicaSet", tolerations(301));
    expect![[r#"
        8 s: delete Pod brief
        10 s: delete Pod usual
        10 s: delete Pod web1
        306 s: delete Pod patient
    "#]]
    .assert_eq(&evictions(&mut cluster, &["n1"], 400));
}

#[test]
fn a_written_toleration_of_five_minutes_counts() {
    let mut cluster = cluster(3);
    let written =
        json!([{"key": UNREACHABLE, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}]);
    let set = cluster.put(json!({"apiVersion": "apps/v1", "kind": "ReplicaSet",
        "metadata": {"namespace": "default", "name": "set"}, "spec": {"template": {"spec": {"tolerations": written}}}}));
    put_pod(&mut cluster, "patient", "n1", "ReplicaSet", written);
    let owners = json!([crate::owner::controller_reference(&set)]);
    cluster.edit(PODS, "default", "patient", |pod| pod.set(&["metadata", "ownerReferences"], owners));
    assert_eq!(evictions(&mut cluster, &["n1"], 310), "10 s: delete Pod web1\n305 s: delete Pod patient\n");
}

#[test]
fn jobs_and_writers_that_nothing_fences_get_five_minutes() {
    let mut cluster = cluster(3);
    let provisioner = json!({"pv.kubernetes.io/provisioned-by": "xebec.io/replicated"});
    cluster.put(json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v", "annotations": provisioner}}));
    cluster.put(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"namespace": "default", "name": "replicated"}, "spec": {"volumeName": "v"}}));
    let twenty = json!([{"key": UNREACHABLE, "operator": "Exists", "tolerationSeconds": 20}]);
    put_pod(&mut cluster, "job", "n1", "Job", json!([]));
    for (name, source, settings, tolerations) in [
        ("writer", "persistentVolumeClaim", json!({"claimName": "shared"}), json!([])),
        ("hasty-writer", "persistentVolumeClaim", json!({"claimName": "shared"}), twenty),
        ("fenced-writer", "persistentVolumeClaim", json!({"claimName": "replicated"}), json!([])),
        ("reader", "persistentVolumeClaim", json!({"claimName": "shared", "readOnly": true}), json!([])),
        ("nfs-writer", "nfs", json!({"server": "files", "path": "/"}), json!([])),
        ("scratch-writer", "ephemeral", json!({}), json!([])),
    ] {
        put_pod(&mut cluster, name, "n1", "ReplicaSet", tolerations);
        let mut volume = json!({"name": "v"});
        volume[source] = settings;
        cluster.edit_unchecked(PODS, "default", name, |pod| {
            pod.set(&["spec", "volumes"], json!([volume]));
            pod.set(&["spec", "containers"], json!([{"volumeMounts": [{"name": "v", "mountPath": "/v"}]}]));
        });
    }
    expect![[r#"
        10 s: delete Pod fenced-writer
        10 s: delete Pod reader
        10 s: delete Pod scratch-writer
        10 s: delete Pod web1
        25 s: delete Pod hasty-writer
        305 s: delete Pod job
        305 s: delete Pod nfs-writer
        305 s: delete Pod writer
    "#]]
    .assert_eq(&evictions(&mut cluster, &["n1"], 310));
}

#[test]
fn lost_nodes_are_evicted_one_by_one() {
    let mut cluster = cluster(5);
    expect![[r#"
        10 s: delete Pod web1
        20 s: delete Pod web2
    "#]]
    .assert_eq(&evictions(&mut cluster, &["n1", "n2"], 60));
}

#[test]
fn no_eviction_if_most_nodes_are_lost() {
    let mut cluster = cluster(5);
    assert_eq!(evictions(&mut cluster, &["n1", "n2", "n3"], 60), "");
    let mut cluster = self::cluster(1);
    assert_eq!(evictions(&mut cluster, &["n1"], 60), "");
}

#[test]
fn large_cluster_evicts_slowly() {
    let mut cluster = cluster(52);
    let names: Vec<String> = (1..=30).map(|node| format!("n{node}")).collect();
    let lost_nodes: Vec<&str> = names.iter().map(String::as_str).collect();
    expect![[r#"
        10 s: delete Pod web1
        110 s: delete Pod web10
    "#]]
    .assert_eq(&evictions(&mut cluster, &lost_nodes, 120));
}

#[test]
fn new_leader_waits_before_eviction() {
    let mut cluster = cluster(3);
    evictions(&mut cluster, &["n1"], 7);
    cluster.listening_since = cluster.now;
    expect![[r#"
        10 s: delete Pod web1
    "#]]
    .assert_eq(&evictions(&mut cluster, &["n1"], 30));
}

#[test]
fn user_defined_taint_evicts_immediately() {
    let mut cluster = cluster(3);
    cluster.edit(NODES, "", "n2", |node| {
        node.set(&["spec", "taints"], json!([{"key": "maintenance", "effect": "NoExecute"}]));
    });
    expect![[r#"
        delete Pod web2
          Normal Pod/web2: TaintManagerEviction
    "#]]
    .assert_eq(&cluster.run_controllers(&[&TaintEviction]));
}

#[test]
fn toleration_seconds_start_with_the_taint_or_the_binding() {
    let mut cluster = cluster(3);
    let twenty = json!([{"key": "maintenance", "operator": "Exists", "tolerationSeconds": 20}]);
    put_pod(&mut cluster, "patient", "n2", "ReplicaSet", twenty.clone());
    cluster.edit(NODES, "", "n2", |node| {
        node.set(&["spec", "taints"], json!([{"key": "maintenance", "effect": "NoExecute"}]));
    });
    expect![[r#"
        1 s: delete Pod web2
        21 s: delete Pod patient
    "#]]
    .assert_eq(&evictions(&mut cluster, &[], 30));
    put_pod(&mut cluster, "successor", "n2", "ReplicaSet", twenty);
    expect![[r#"
        20 s: delete Pod successor
    "#]]
    .assert_eq(&evictions(&mut cluster, &[], 30));
}

#[test]
fn pods_stay_until_another_node_could_take_them() {
    let mut cluster = cluster(2);
    put_pod(
        &mut cluster,
        "brief",
        "n1",
        "ReplicaSet",
        json!([{"key": UNREACHABLE, "operator": "Exists", "tolerationSeconds": 1}]),
    );
    put_pod(&mut cluster, "pinned", "n1", "ReplicaSet", json!([]));
    cluster.edit_unchecked(PODS, "default", "pinned", |pod| {
        pod.set(&["spec", "nodeSelector"], json!({"kubernetes.io/hostname": "n1"}))
    });
    cluster.edit(NODES, "", "n2", |node| node.set(&["spec", "unschedulable"], true));
    assert_eq!(evictions(&mut cluster, &["n1"], 60), "");
    cluster.edit(NODES, "", "n2", |node| node.set(&["spec", "unschedulable"], false));
    assert_eq!(evictions(&mut cluster, &["n1"], 60), "1 s: delete Pod brief\n1 s: delete Pod web1\n");
}

fn report_ready(cluster: &mut TestCluster, status: &str, reason: &str) {
    let conditions = json!([{"type": "Ready", "status": status, "reason": reason}]);
    cluster.edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "conditions"], conditions));
}

/// A starved agent may write its status while its heartbeats time out.
#[test]
fn only_node_loses_its_pods_only_to_a_users_taint() {
    let mut cluster = cluster(1);
    assert_eq!(evictions(&mut cluster, &["n1"], 20), "");
    report_ready(&mut cluster, "True", "KubeletReady");
    assert_eq!(cluster.run_controllers(&[&TaintEviction]), "");
    report_ready(&mut cluster, "False", "NodeShutdown");
    assert_eq!(evictions(&mut cluster, &[], 400), "");
    cluster.edit(NODES, "", "n1", |node| {
        node.set(&["spec", "taints"], json!([{"key": "mine", "effect": "NoExecute"}]))
    });
    assert_eq!(evictions(&mut cluster, &[], 1), "1 s: delete Pod web1\n");
}

#[test]
fn started_master_waits_a_minute_for_nodes_to_boot() {
    let mut cluster = cluster(3);
    cluster.last_heartbeats.remove("n1");
    cluster.running_since = cluster.now;
    assert_eq!(evictions(&mut cluster, &["n1"], 90), "60 s: delete Pod web1\n");
}

#[test]
fn node_that_shuts_down_loses_each_pod_when_it_stops() {
    let mut cluster = cluster(2);
    report_ready(&mut cluster, "False", "NodeShutdown");
    assert_eq!(evictions(&mut cluster, &[], 20), "");
    cluster.edit_unchecked(PODS, "default", "web1", |pod| pod.set(&["status", "conditions"], json!([])));
    assert_eq!(evictions(&mut cluster, &[], 1), "1 s: delete Pod web1\n");
}
