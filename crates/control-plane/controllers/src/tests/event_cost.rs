//! Tests that a change costs the same in a small and in a larger cluster. The cost is the number of
//! objects that controllers read.

use std::collections::BTreeMap;

use xebec_json::{Value, json};

use super::TestCluster;
use crate::plan::Plan;
use crate::resources::{NODES, PODS};
use crate::{ClusterView, all};

/// The key of a whole set. The driver coalesces its reconciles.
const PROXY_SET: &str = "kube-proxy";

fn pod(name: &str, node: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": name, "labels": {"app": name}},
        "spec": {"nodeName": node, "containers": [{"image": "v1"}], "tolerations": [{"key": "dedicated", "operator": "Exists"}]}})
}

/// Puts an object of the namespace `default` that selects the pods of an app.
fn put_selecting(cluster: &mut TestCluster, api_version: &str, kind: &str, app: &str, mut spec: Value) {
    spec["selector"] = json!({"matchLabels": {"app": app}});
    let metadata = json!({"namespace": "default", "name": app});
    cluster.put(json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}));
}

/// A cluster with this many nodes and the pods of the system, and as many further pods, ReplicaSets and Events.
fn cluster(size: usize) -> TestCluster {
    let mut cluster = TestCluster::new();
    let controllers = all();
    cluster.run_controllers(&controllers.iter().map(AsRef::as_ref).collect::<Vec<_>>());
    for name in (0..size).map(|number| format!("n{number}")) {
        cluster.put_node(&name);
        cluster.put(pod(&name, &name));
        put_selecting(&mut cluster, "apps/v1", "ReplicaSet", &format!("set-{name}"), json!({"replicas": 0}));
        cluster.put(
            json!({"apiVersion": "v1", "kind": "Event", "metadata": {"namespace": "default", "name": name},
            "type": "Warning", "involvedObject": {"uid": name}}),
        );
    }
    cluster.run_by_events(&controllers);
    cluster
}

/// Adds a node that runs only the proxy.
fn put_idle_node(cluster: &mut TestCluster) {
    cluster.put_node("idle");
    cluster.run_by_events(&all());
}

/// The objects that are read to find the keys of the last changes, and by each controller to reconcile them.
fn reads(cluster: &mut TestCluster, skipped_keys: &[&str]) -> BTreeMap<&'static str, usize> {
    let controllers = all();
    cluster.reads.take();
    let keys = cluster.take_triggered_keys(&controllers);
    let mut reads = BTreeMap::from([("keys", cluster.reads.take())]);
    for (index, key) in keys.into_iter().filter(|(_, key)| !skipped_keys.contains(&key.name.as_str())) {
        controllers[index].reconcile(&*cluster, &key, cluster.now);
        *reads.entry(controllers[index].name()).or_default() += cluster.reads.take();
    }
    reads
}

/// Asserts that the size of the cluster does not matter, and returns the controllers that had work.
#[track_caller]
fn assert_constant_cost(skipped_keys: &[&str], change: impl Fn(&mut TestCluster)) -> Vec<&'static str> {
    let [small, mut large] = [4, 9].map(|size| {
        let mut cluster = cluster(size);
        change(&mut cluster);
        reads(&mut cluster, skipped_keys)
    });
    assert_eq!(small, large);
    large.remove("keys");
    large.into_keys().collect()
}

#[test]
fn new_node_gets_its_cidr_and_its_daemon_pod() {
    let controllers =
        assert_constant_cost(&[PROXY_SET, "kube-dns-per-node"], |cluster| cluster.put_node("new"));
    assert!(controllers.contains(&"daemonset") && controllers.contains(&"node-ipam"), "{controllers:?}");
}

#[test]
fn lost_daemon_pod_is_replaced() {
    let controllers = assert_constant_cost(&[PROXY_SET, "kube-proxy-metrics"], |cluster| {
        let pods = cluster.pods_on("n0");
        let proxy = pods.iter().find(|pod| pod.name().starts_with(PROXY_SET)).expect("the proxy runs");
        cluster.delete(PODS, proxy.namespace(), proxy.name(), Some(0));
    });
    assert!(controllers.contains(&"daemonset"), "{controllers:?}");
}

#[test]
fn node_report_reaches_only_the_controllers_of_that_node() {
    let controllers = assert_constant_cost(&[], |cluster| {
        put_idle_node(cluster);
        let images = json!([{"names": ["web"]}]);
        cluster.edit_unchecked(NODES, "", "idle", |node| node.set(&["status", "images"], images));
    });
    assert_eq!(controllers, ["attached-volumes", "host-ports", "node-lifecycle"]);
}

#[test]
fn pod_without_an_owner_on_a_tainted_node() {
    let controllers = assert_constant_cost(&[], |cluster| {
        put_idle_node(cluster);
        let taints = json!([{"key": "dedicated", "effect": "NoExecute"}]);
        cluster.edit(NODES, "", "idle", |node| node.set(&["spec", "taints"], taints));
        cluster.run_by_events(&all());
        cluster.put(pod("new", "idle"));
    });
    assert_eq!(controllers, ["taint-eviction"]);
}

#[test]
fn replica_that_becomes_unready() {
    let controllers = assert_constant_cost(&[], |cluster| {
        let template =
            json!({"metadata": {"labels": {"app": "n0"}}, "spec": {"containers": [{"image": "v1"}]}});
        put_selecting(cluster, "apps/v1", "ReplicaSet", "n0", json!({"replicas": 1, "template": template}));
        cluster.put(
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "web"},
            "spec": {"selector": {"app": "n0"}, "ports": [{"port": 80}]}}),
        );
        cluster.put(json!({"apiVersion": "v1", "kind": "ResourceQuota",
            "metadata": {"namespace": "default", "name": "all"}, "spec": {"hard": {"pods": "99"}}}));
        cluster.run_by_events(&all());
        cluster.edit_unchecked(PODS, "default", "n0", |pod| pod.set(&["status", "conditions"], json!([])));
    });
    assert_eq!(controllers, ["endpoints", "endpointslice", "replicaset"]);
}

#[test]
fn lost_node() {
    let controllers = assert_constant_cost(&[], |cluster| {
        put_idle_node(cluster);
        cluster.advance(6);
        cluster.heartbeat_all_except(&["idle"]);
        cluster.edit_unchecked(NODES, "", "idle", |_| {});
        cluster.run_by_events(&all());
        cluster.edit_unchecked(NODES, "", "idle", |_| {});
    });
    assert!(controllers.contains(&"taint-eviction"), "{controllers:?}");
}

#[test]
fn repeated_warning_reads_no_events_of_other_objects() {
    let cluster = cluster(4);
    let pod = cluster.get(PODS, "default", "n0").expect("the pod exists");
    cluster.reads.take();
    Plan::empty().warn_once(&cluster, "test", &pod, "Reason", String::new());
    assert_eq!(cluster.reads.get(), 0);
}

#[test]
fn pod_that_leaves_one_of_many_budgets() {
    let controllers = assert_constant_cost(&[], |cluster| {
        for app in cluster.names(NODES) {
            put_selecting(cluster, "policy/v1", "PodDisruptionBudget", &app, json!({"minAvailable": 1}));
        }
        cluster.run_by_events(&all());
        cluster.edit(PODS, "default", "n0", |pod| pod.set(&["metadata", "labels", "app"], "none"));
    });
    assert_eq!(controllers, ["disruption"]);
}
