//! Tests that Endpoints follow the pods of their Service.

use expect_test::expect;
use xebec_json::Value;

use super::*;
use crate::tests::TestCluster;

fn pod(name: &str, port: u16) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": name, "labels": {"app": "web"}},
        "spec": {"containers": [{"ports": [{"name": "http", "containerPort": port}]}]},
    })
}

fn format_subsets(cluster: &TestCluster) -> String {
    let endpoints = cluster.get(ENDPOINTS, "default", "web").expect("the Endpoints exist");
    let subsets = endpoints.get(&["subsets"]).and_then(Value::as_array).cloned().unwrap_or_default();
    let ips = |subset: &Value, field: &str| {
        let list = subset[field].as_array().into_iter().flatten();
        list.map(|address| format!(" {} {}", address["ip"], address["targetRef"]["name"])).collect::<String>()
    };
    let line = |subset: &Value| {
        format!(
            "{}{} | not ready:{}\n",
            subset["ports"],
            ips(subset, "addresses"),
            ips(subset, "notReadyAddresses")
        )
    };
    subsets.iter().map(line).collect()
}

#[test]
fn pods_are_grouped_by_port_and_readiness() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "web", "labels": {"a": "b"}},
        "spec": {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": "http"}]},
    }));
    cluster.reconcile_until_stable(&[&Endpoints]);
    assert_eq!(format_subsets(&cluster), "", "there is no pod yet");
    for (name, port) in [("a", 8080), ("b", 8080), ("c", 9090)] {
        cluster.put(pod(name, port));
    }
    cluster.reconcile_until_stable(&[&Endpoints]);
    cluster.edit_unchecked(PODS, "default", "b", |pod| pod.set(&["status", "conditions"], json!([])));
    cluster.run_controllers(&[&Endpoints]);
    expect![[r#"
        [{"port":8080,"protocol":"TCP"}] "10.42.0.2" "a" | not ready: "10.42.0.3" "b"
        [{"port":9090,"protocol":"TCP"}] "10.42.0.4" "c" | not ready:
    "#]]
    .assert_eq(&format_subsets(&cluster));
    let endpoints = cluster.get(ENDPOINTS, "default", "web").expect("the Endpoints exist");
    let labels: Vec<(&str, &str)> = endpoints.labels().collect();
    assert_eq!(labels, [("a", "b"), (MANAGED_BY, MANAGER)]);
    cluster.delete(PODS, "default", "a", None);
    cluster.run_controllers(&[&Endpoints]);
    expect![[r#"
        [{"port":8080,"protocol":"TCP"}] | not ready: "10.42.0.3" "b"
        [{"port":9090,"protocol":"TCP"}] "10.42.0.4" "c" | not ready:
    "#]]
    .assert_eq(&format_subsets(&cluster));
}

#[test]
fn endpoints_of_a_service_without_selector_are_unchanged() {
    let mut cluster = TestCluster::new();
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "db"},
        "spec": {"ports": [{"port": 80}]}}),
    );
    let own = cluster.put(
        json!({"apiVersion": "v1", "kind": "Endpoints", "metadata": {"namespace": "default", "name": "db"},
        "subsets": [{"addresses": [{"ip": "192.0.2.7"}]}]}),
    );
    cluster.reconcile_until_stable(&[&Endpoints]);
    assert_eq!(cluster.list(ENDPOINTS, None), [own]);
}
