//! Tests with all controllers together: they converge when driven only by events, and do not undo
//! each other's changes.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_model::pod;

use super::TestCluster;
use crate::resources::{DAEMON_SETS, DEPLOYMENTS, ENDPOINT_SLICES, NAMESPACES, NODES, PODS, SERVICES};
use crate::{ClusterView, Controller, all};

fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    let controllers = all();
    let borrowed: Vec<&dyn Controller> = controllers.iter().map(AsRef::as_ref).collect();
    cluster.run_controllers(&borrowed);
    for node in ["n1", "n2", "n3"] {
        cluster.put_node(node);
    }
    cluster.run_by_events(&controllers);
    cluster
}

fn deploy_guestbook(cluster: &mut TestCluster, namespace: &str, replicas: usize) {
    cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace},
        "spec": {"finalizers": ["kubernetes"]}}));
    cluster.put(json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": namespace, "name": "web"},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"image": "v1"}]}}},
    }));
    cluster.put(json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"namespace": namespace, "name": "web"},
        "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
    }));
    cluster.run_by_events(&all());
}

/// The guestbook's pods with their nodes, and its endpoints with their conditions.
fn pods_and_endpoints(cluster: &TestCluster, namespace: &str) -> String {
    let mut lines: Vec<String> = cluster
        .list(PODS, Some(namespace))
        .iter()
        .map(|pod| {
            let terminating = if pod.is_terminating() { " terminating" } else { "" };
            let ready = if pod::is_ready(pod) { "ready" } else { "unready" };
            format!("pod on {} {ready}{terminating}\n", pod.text(&["spec", "nodeName"]))
        })
        .collect();
    for slice in cluster.list(ENDPOINT_SLICES, Some(namespace)) {
        for endpoint in slice.get(&["endpoints"]).and_then(Value::as_array).into_iter().flatten() {
            lines.push(format!("endpoint on {} {}\n", endpoint["nodeName"], endpoint["conditions"]["ready"]));
        }
    }
    lines.sort();
    lines.concat()
}

/// Advances the clock without heartbeats of these nodes.
fn advance_with_lost_nodes(cluster: &mut TestCluster, seconds: u64, lost_nodes: &[&str]) {
    let controllers = all();
    let controllers: Vec<&dyn Controller> = controllers.iter().map(AsRef::as_ref).collect();
    for _ in 0..seconds {
        cluster.advance(1);
        cluster.heartbeat_all_except(lost_nodes);
        cluster.reconcile_until_stable(&controllers);
    }
}

#[test]
fn new_cluster_becomes_ready() {
    let cluster = cluster();
    expect![[r#"
        ingress-wdw4zzqgnr- on n1 ready
        ingress-wdw4zzqgnr- on n2 ready
        kube-dns-lt9gqp84j8- on n1 ready
        kube-dns-lt9gqp84j8- on n3 ready
        kube-dns-per-node- on n1 ready
        kube-dns-per-node- on n2 ready
        kube-dns-per-node- on n3 ready
        kube-proxy- on n1 ready
        kube-proxy- on n2 ready
        kube-proxy- on n3 ready
    "#]]
    .assert_eq(&cluster.pods());
    let mut accounts: Vec<String> =
        cluster.list("serviceaccounts", None).iter().map(|account| account.namespace().to_owned()).collect();
    accounts.dedup();
    assert_eq!(accounts, ["default", "kube-node-lease", "kube-public", "kube-system"]);
    assert!(cluster.get(SERVICES, "default", "kubernetes").is_some());
}

#[test]
fn pods_of_a_dead_node_are_replaced_and_removed_when_it_returns() {
    let mut cluster = cluster();
    deploy_guestbook(&mut cluster, "book", 3);
    expect![[r#"
        endpoint on "n1" true
        endpoint on "n2" true
        endpoint on "n3" true
        pod on n1 ready
        pod on n2 ready
        pod on n3 ready
    "#]]
    .assert_eq(&pods_and_endpoints(&cluster, "book"));
    advance_with_lost_nodes(&mut cluster, 6, &["n1"]);
    expect![[r#"
        endpoint on "n1" false
        endpoint on "n2" true
        endpoint on "n3" true
        pod on n1 unready
        pod on n2 ready
        pod on n3 ready
    "#]]
    .assert_eq(&pods_and_endpoints(&cluster, "book"));
    advance_with_lost_nodes(&mut cluster, 5, &["n1"]);
    expect![[r#"
        endpoint on "n1" false
        endpoint on "n2" true
        endpoint on "n2" true
        endpoint on "n3" true
        pod on n1 unready terminating
        pod on n2 ready
        pod on n2 ready
        pod on n3 ready
    "#]]
    .assert_eq(&pods_and_endpoints(&cluster, "book"));
    advance_with_lost_nodes(&mut cluster, 2, &[]);
    expect![[r#"
        endpoint on "n2" true
        endpoint on "n2" true
        endpoint on "n3" true
        pod on n2 ready
        pod on n2 ready
        pod on n3 ready
    "#]]
    .assert_eq(&pods_and_endpoints(&cluster, "book"));
    let proxy = cluster.get(DAEMON_SETS, "kube-system", "kube-proxy").expect("the object is kept");
    assert_eq!(super::status_count(&proxy, "numberReady"), 3);
    assert_eq!(cluster.get(NODES, "", "n1").expect("the node exists").get(&["spec", "taints"]), None);
}

#[test]
fn events_are_sufficient_for_updates_scaling_and_deletion() {
    let mut cluster = cluster();
    deploy_guestbook(&mut cluster, "book", 3);
    cluster.edit(DEPLOYMENTS, "book", "web", |web| {
        web.set(&["spec", "template", "spec", "containers"], json!([{"image": "v2"}]));
    });
    cluster.run_by_events(&all());
    cluster.edit(DEPLOYMENTS, "book", "web", |web| web.set(&["spec", "replicas"], 1));
    cluster.run_by_events(&all());
    assert_eq!(pods_and_endpoints(&cluster, "book").matches("pod on").count(), 1);
    cluster.delete(DEPLOYMENTS, "book", "web", None);
    cluster.delete(SERVICES, "book", "web", None);
    cluster.run_by_events(&all());
    assert_eq!(pods_and_endpoints(&cluster, "book"), "");
}

#[test]
fn namespace_is_deleted_with_its_content() {
    let mut cluster = cluster();
    deploy_guestbook(&mut cluster, "book", 3);
    cluster.delete(NAMESPACES, "", "book", None);
    cluster.run_by_events(&all());
    assert!(cluster.objects.keys().all(|key| key.1 != "book"), "{:?}", cluster.objects.keys());
    assert_eq!(cluster.get(NAMESPACES, "", "book"), None);
}

#[test]
fn pods_are_deleted_with_their_node() {
    let mut cluster = cluster();
    deploy_guestbook(&mut cluster, "book", 3);
    cluster.delete(NODES, "", "n1", None);
    cluster.last_heartbeats.remove("n1");
    cluster.run_by_events(&all());
    expect![[r#"
        endpoint on "n2" true
        endpoint on "n2" true
        endpoint on "n3" true
        pod on n2 ready
        pod on n2 ready
        pod on n3 ready
    "#]]
    .assert_eq(&pods_and_endpoints(&cluster, "book"));
}
