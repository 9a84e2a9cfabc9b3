//! Tests that a change costs the same in a small and in a larger cluster. The cost is the number of
//! objects that controllers read.

use std::collections::BTreeMap;

use serde_json::json;

use super::TestCluster;
use crate::resources::{NODES, PODS};
use crate::{ClusterView, all};

/// The keys that stand for a whole set. The driver coalesces their reconciles.
const PROXY_SET: &str = "kube-proxy";
const ALL_OBJECTS: &str = "*";

/// A cluster with this many nodes, each with the pods of the system.
fn cluster(size: usize) -> TestCluster {
    let (mut cluster, controllers) = (TestCluster::new(), all());
    cluster.run_controllers(&controllers.iter().map(AsRef::as_ref).collect::<Vec<_>>());
    (0..size).for_each(|number| cluster.put_node(&format!("n{number}")));
    cluster.run_by_events(&controllers);
    cluster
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
fn new_node_gets_its_daemon_pod_without_a_look_at_other_nodes() {
    let controllers = assert_constant_cost(&[PROXY_SET, ALL_OBJECTS], |cluster| cluster.put_node("new"));
    assert!(controllers.contains(&"daemonset"), "{controllers:?}");
}

#[test]
fn lost_daemon_pod_is_replaced_without_a_look_at_other_nodes() {
    let controllers = assert_constant_cost(&[PROXY_SET, "kube-proxy-metrics"], |cluster| {
        let pods = cluster.pods_on("n0");
        let proxy = pods.iter().find(|pod| pod.name().starts_with(PROXY_SET)).expect("the proxy runs");
        cluster.delete(PODS, proxy.namespace(), proxy.name(), Some(0));
    });
    assert!(controllers.contains(&"daemonset"), "{controllers:?}");
}

#[test]
fn node_report_reaches_only_the_controllers_of_that_node() {
    let controllers = assert_constant_cost(&[ALL_OBJECTS], |cluster| {
        cluster.put_node("idle");
        cluster.run_by_events(&all());
        let images = json!([{"names": ["web"]}]);
        cluster.edit_unchecked(NODES, "", "idle", |node| node.set(&["status", "images"], images));
    });
    assert!(!controllers.contains(&"daemonset"), "{controllers:?}");
}
