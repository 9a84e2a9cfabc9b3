//! Tests of StatefulSets on the simulated cluster, and their fixtures.

mod claim_retention;
mod pod_identity;
mod pod_order;

use xebec_json::{Value, json};

use super::*;
use crate::tests::TestCluster;

/// The set `db` with three replicas and these fields in its spec.
fn manifest(fields: Value) -> Value {
    let labels = json!({"app": "db"});
    let mut spec = json!({"replicas": 3, "serviceName": "peers", "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"image": "v1"}]}}});
    spec.as_object_mut().expect("a map").extend(fields.as_object().cloned().expect("a map"));
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"namespace": "default", "name": "db"}, "spec": spec})
}

fn new_cluster(fields: Value) -> TestCluster {
    let mut cluster = TestCluster::new();
    ["n1", "n2", "n3"].into_iter().for_each(|node| cluster.put_node(node));
    cluster.put(manifest(fields));
    cluster
}

fn running_cluster(fields: Value) -> TestCluster {
    let mut cluster = new_cluster(fields);
    settle(&mut cluster);
    cluster
}

/// The created and deleted pods of a log, such as `-2 +2`.
fn pod_writes(log: &str) -> String {
    let log = log.replace("create Pod db-", "+").replace("delete Pod db-", "-");
    log.lines().filter(|line| line.starts_with(['+', '-'])).collect::<Vec<_>>().join(" ")
}

/// Runs the controller while the kubelets stand still.
fn step(cluster: &mut TestCluster) -> String {
    pod_writes(&cluster.run_controllers(&[&StatefulSet]))
}

/// Runs the controller and the kubelets.
fn settle(cluster: &mut TestCluster) -> String {
    cluster.heartbeat_all_except(&[]);
    cluster.reconcile_until_stable(&[&StatefulSet]);
    pod_writes(&cluster.take_log())
}

fn reconcile_once(cluster: &mut TestCluster) -> Plan {
    cluster.reconcile(&StatefulSet, &ObjectKey::new(STATEFUL_SETS, "default", "db"))
}

/// Reconciles once and returns the messages of the events.
fn events(cluster: &mut TestCluster) -> Vec<String> {
    let message = |action| if let Action::Record(event) = action { Some(event.message) } else { None };
    reconcile_once(cluster).actions.into_iter().filter_map(message).collect()
}

fn set_spec(cluster: &mut TestCluster, path: &str, value: impl Into<Value>) {
    let path: Vec<&str> = ["spec"].into_iter().chain(path.split('.')).collect();
    cluster.edit(STATEFUL_SETS, "default", "db", |set| set.set(&path, value));
}

fn stored(cluster: &TestCluster, resource: &str, name: &str) -> Value {
    cluster.get(resource, "default", name).expect("the object exists").into_value()
}
