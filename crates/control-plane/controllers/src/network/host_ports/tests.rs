//! Tests for the routes that a Node's annotation lists.

use xebec_json::{Value, json};

use super::*;
use crate::tests::TestCluster;

fn cluster_with_pod(ports: &Value) -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": "a"},
        "spec": {"nodeName": "n1", "containers": [{"name": "a", "ports": ports}]}}));
    cluster.edit_unchecked(PODS, "default", "a", |pod| pod.set(&["status", "podIP"], "10.42.0.2"));
    cluster
}

fn published(cluster: &mut TestCluster) -> Option<String> {
    cluster.reconcile(&HostPorts, &ObjectKey::new(NODES, "", "n1"));
    cluster.get(NODES, "", "n1")?.annotation(HOST_PORTS).map(str::to_owned)
}

#[test]
fn routes_exist_while_a_pod_has_a_network_of_its_own() {
    let ports = json!([
        {"containerPort": 8080, "hostPort": 80}, {"containerPort": 9090},
        {"containerPort": 53, "hostPort": 5353, "protocol": "UDP", "hostIP": "127.0.0.1"},
        {"containerPort": 7, "hostPort": 7, "protocol": "SCTP"},
    ]);
    for (path, value) in [
        (["status", "phase"], json!("Failed")),
        (["status", "podIP"], json!("")),
        (["spec", "hostNetwork"], json!(true)),
    ] {
        let mut cluster = cluster_with_pod(&ports);
        assert_eq!(
            published(&mut cluster).as_deref(),
            Some("TCP 0.0.0.0:80 10.42.0.2:8080, UDP 127.0.0.1:5353 10.42.0.2:53")
        );
        cluster.edit_unchecked(PODS, "default", "a", |pod| pod.set(&path, value));
        assert_eq!(published(&mut cluster), None, "{path:?}");
    }
}

#[test]
fn too_many_routes_are_cut_off_with_a_warning() {
    let ports = (1..=MAX_ROUTES + 1).map(|port| json!({"containerPort": port, "hostPort": port}));
    let mut cluster = cluster_with_pod(&ports.collect());
    assert_eq!(published(&mut cluster).expect("routes").split(',').count(), MAX_ROUTES);
    assert!(cluster.take_log().contains("TooManyHostPorts"));
}
