//! Tests for the EndpointSlices of a Service while its pods change.

use expect_test::expect;
use xebec_json::{Value, json};

use super::*;
use crate::tests::TestCluster;

fn service(target: Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"namespace": "default", "name": "web", "labels": {"tier": "front"}},
        "spec": {"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80, "targetPort": target}]},
    })
}

fn pod(name: &str, port: u16) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": name, "labels": {"app": "web"}},
        "spec": {"containers": [{"ports": [{"name": "http", "containerPort": port}]}]},
    })
}

fn cluster(target: Value) -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(service(target));
    cluster.put(pod("a", 8080));
    cluster.put(pod("b", 8080));
    cluster.reconcile_until_stable(&[&EndpointSlice]);
    cluster
}

/// One line per slice: its ports, and its endpoints with their conditions.
fn slices(cluster: &TestCluster) -> String {
    let mut lines = String::new();
    for slice in cluster.list(ENDPOINT_SLICES, None) {
        lines += &format!(
            "{} {}\n",
            slice.text(&["addressType"]),
            slice.get(&["ports"]).expect("the slice has ports")
        );
        let endpoints = slice.get(&["endpoints"]).and_then(Value::as_array).expect("the slice has endpoints");
        for endpoint in endpoints {
            let address = &endpoint["addresses"][0];
            let target = &endpoint["targetRef"]["name"];
            lines += &format!("  {address} {target} {} {}\n", endpoint["nodeName"], endpoint["conditions"]);
        }
    }
    lines
}

#[test]
fn slices_contain_the_pods_of_their_service() {
    let mut cluster = cluster(json!(8080));
    expect![[r#"
        IPv4 [{"name":"http","port":8080,"protocol":"TCP"}]
          "10.42.0.2" "a" "n1" {"ready":true,"serving":true,"terminating":false}
          "10.42.0.3" "b" "n1" {"ready":true,"serving":true,"terminating":false}
    "#]]
    .assert_eq(&slices(&cluster));
    let labels: Vec<String> =
        cluster.list(ENDPOINT_SLICES, None)[0].labels().map(|(k, v)| format!("{k}={v}")).collect();
    expect![[r#"
        [
            "endpointslice.kubernetes.io/managed-by=endpointslice-controller.k8s.io",
            "kubernetes.io/service-name=web",
            "tier=front",
        ]
    "#]]
    .assert_debug_eq(&labels);
    cluster
        .edit(SERVICES, "default", "web", |service| service.set(&["metadata", "labels"], json!({"a": "b"})));
    cluster.run_controllers(&[&EndpointSlice]);
    let slice = cluster.list(ENDPOINT_SLICES, None).remove(0);
    let is_from_service = |(key, _): &(&str, &str)| !key.contains('/');
    assert_eq!(
        slice.labels().filter(is_from_service).collect::<Vec<_>>(),
        [("a", "b")],
        "old labels are removed"
    );
    cluster.delete(PODS, "default", "a", None);
    cluster.edit_unchecked(PODS, "default", "b", |pod| pod.set(&["status", "conditions"], json!([])));
    cluster.run_controllers(&[&EndpointSlice]);
    expect![[r#"
        IPv4 [{"name":"http","port":8080,"protocol":"TCP"}]
          "10.42.0.2" "a" "n1" {"ready":false,"serving":true,"terminating":true}
          "10.42.0.3" "b" "n1" {"ready":false,"serving":false,"terminating":false}
    "#]]
    .assert_eq(&slices(&cluster));
}

#[test]
fn named_port_may_differ_between_pods() {
    let mut cluster = cluster(json!("http"));
    cluster.put(pod("c", 9090));
    cluster.reconcile_until_stable(&[&EndpointSlice]);
    let mut slices: Vec<String> = slices(&cluster).split_inclusive("}\n").map(str::to_owned).collect();
    slices.sort();
    assert_eq!(slices.concat().matches("\"port\":9090").count(), 1);
    assert_eq!(cluster.list(ENDPOINT_SLICES, None).len(), 2);
    cluster.delete(PODS, "default", "c", Some(0));
    cluster.reconcile_until_stable(&[&EndpointSlice]);
    assert_eq!(cluster.list(ENDPOINT_SLICES, None).len(), 1);
}

/// Slices left over from a deletion with `--cascade=orphan` would otherwise count as those of the
/// new Service.
#[test]
fn slices_of_a_deleted_service_with_the_same_name_are_deleted() {
    let mut cluster = cluster(json!(8080));
    let old = cluster.list(ENDPOINT_SLICES, None).remove(0);
    cluster.edit_unchecked(ENDPOINT_SLICES, "default", old.name(), |slice| {
        slice.remove(&["metadata", "ownerReferences"]);
    });
    cluster.delete(SERVICES, "default", "web", Some(0));
    cluster.put(service(json!(8080)));
    cluster.reconcile_until_stable(&[&EndpointSlice]);
    let names: Vec<String> =
        cluster.list(ENDPOINT_SLICES, None).iter().map(|slice| slice.name().to_owned()).collect();
    assert!(names.len() == 1 && names[0] != old.name(), "{names:?} after {}", old.name());
}

#[test]
fn service_without_pods_has_an_empty_slice_and_without_selector_none() {
    let mut cluster = TestCluster::new();
    cluster.put(service(json!(8080)));
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "hand"},
        "spec": {"ports": [{"port": 80}]}}),
    );
    cluster.reconcile_until_stable(&[&EndpointSlice]);
    expect![[r#"
        IPv4 [{"name":"http","port":8080,"protocol":"TCP"}]
    "#]]
    .assert_eq(&slices(&cluster));
}

#[test]
fn pod_affects_services_that_select_it_or_did_before() {
    let mut cluster = cluster(json!(8080));
    let mut pod = cluster.get(PODS, "default", "a").expect("the object exists");
    assert_eq!(EndpointSlice.keys(&cluster, PODS, &pod), [ObjectKey::new(SERVICES, "default", "web")]);
    pod.set(&["metadata", "labels", "app"], "other");
    assert_eq!(EndpointSlice.keys(&cluster, PODS, &pod), [ObjectKey::new(SERVICES, "default", "web")]);
    cluster.edit(PODS, "default", "a", |pod| pod.set(&["metadata", "labels", "app"], "other"));
    cluster.reconcile_until_stable(&[&EndpointSlice]);
    assert_eq!(EndpointSlice.keys(&cluster, PODS, &pod), []);
}

/// An earlier version put up to a thousand endpoints into a slice.
#[test]
fn moved_endpoints_are_always_in_a_slice() {
    let mut cluster = cluster(json!(8080));
    for number in 0..150 {
        cluster.put(pod(&format!("p{number}"), 8080));
    }
    cluster.reconcile_until_stable(&[&EndpointSlice]);
    let endpoints =
        |slice: &Object| slice.get(&["endpoints"]).and_then(Value::as_array).cloned().unwrap_or_default();
    let mut slices = cluster.list(ENDPOINT_SLICES, None);
    slices.sort_by_key(|slice| endpoints(slice).len());
    assert_eq!(slices.iter().map(|slice| endpoints(slice).len()).collect::<Vec<_>>(), [52, 100]);
    let all: Vec<Value> = slices.iter().flat_map(endpoints).collect();
    cluster.delete(ENDPOINT_SLICES, "default", slices[0].name(), None);
    cluster
        .edit_unchecked(ENDPOINT_SLICES, "default", slices[1].name(), |slice| slice.set(&["endpoints"], all));
    let log = cluster.run_controllers(&[&EndpointSlice]);
    let verbs: Vec<&str> = log.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(verbs, ["create", "update"]);
}

#[test]
fn automatic_hints_follow_the_zones_of_the_nodes() {
    let mut cluster = cluster(json!(8080));
    cluster.put_node("n2");
    cluster.edit(SERVICES, "default", "web", |service| {
        service.set(&["metadata", "annotations"], json!({"service.kubernetes.io/topology-mode": "Auto"}));
        service.set(&["spec", "trafficDistribution"], json!("PreferSameNode"));
    });
    let hints = |zone: &str| json!({"forZones": [{"name": zone}]});
    let unhinted = json!([["a", null], ["a", null]]);
    let shared = json!([["a", hints("a")], ["a", hints("b")]]);
    for (node, zone, cpu, ready, expected) in [
        ("n1", "a", "2", "True", &unhinted),
        ("n2", "b", "2", "True", &shared),
        ("n2", "b", "2", "False", &unhinted),
        ("n2", "b", "2", "True", &shared),
        ("n2", "b", "20", "True", &unhinted),
        ("n1", "b", "2", "True", &json!([["b", null], ["b", null]])),
    ] {
        cluster.edit_unchecked(NODES, "", node, |node| {
            node.set(&["metadata", "labels"], json!({"topology.kubernetes.io/zone": zone}));
            node.set(&["status", "allocatable"], json!({"cpu": cpu}));
            node.set(&["status", "conditions"], json!([{"type": "Ready", "status": ready}]));
        });
        cluster.expire_events();
        cluster.run_by_events(&[Box::new(EndpointSlice)]);
        let slice = cluster.list(ENDPOINT_SLICES, None).remove(0);
        let endpoints = slice.get(&["endpoints"]).and_then(Value::as_array).expect("endpoints");
        assert_eq!(endpoints.iter().map(|it| json!([it["zone"], it["hints"]])).collect::<Value>(), *expected);
        let events = cluster.list(crate::resources::EVENTS, None);
        let is_warned =
            events.iter().any(|it| xebec_model::event::REASON.get(it) == "TopologyAwareHintsDisabled");
        assert_eq!(is_warned, expected[0][1].is_null());
    }
}
