//! No two lists of an Ingress and its Services multiply.

use std::sync::Arc;

use xebec_json::{Value, json};

use super::{TestCluster, backend, ingress, web};

const MANY: usize = 5000;

fn many_paths(backend: &Value) -> Value {
    let paths: Value =
        (0..MANY).map(|number| json!({"path": format!("/{number}"), "backend": backend})).collect();
    json!({"rules": [{"host": "x.com", "http": {"paths": paths}}]})
}

#[test]
fn paths_share_the_endpoints_of_their_port() {
    let table = TestCluster::new(vec![ingress("wide", 1, many_paths(&backend("a")))]).table();
    assert_eq!((table.backends.len(), table.backends[0].endpoints.len()), (MANY, 1));
    assert!(table.backends.iter().all(|it| Arc::ptr_eq(&it.endpoints, &table.backends[0].endpoints)));
}

#[test]
fn problems_are_few_and_short() {
    let mut wrong_ports = ingress("wrong-ports", 1, many_paths(&backend("a")));
    wrong_ports
        .set(&["metadata", "annotations", "ingress.xebec.io/read-timeout-seconds"], "x".repeat(260_000));
    let hosts: Value = (0..MANY).map(|number| json!({"host": format!("{number}.com")})).collect();
    let tls: Value =
        (0..MANY).map(|number| json!({"secretName": if number == 0 { "site" } else { "tls" }})).collect();
    let long_path =
        json!([{"http": {"paths": [{"path": "/a".repeat(100_000), "backend": backend("gone")}]}}]);
    let mut cluster = TestCluster::new(vec![
        wrong_ports,
        ingress("certificates", 2, json!({"rules": hosts, "tls": tls})),
        ingress("long-path", 3, json!({"rules": long_path})),
    ]);
    let ports: Value = (1..MANY).map(|port| json!({"name": format!("p{port}"), "port": port})).collect();
    cluster.services[0].set(&["spec", "ports"], ports);
    cluster.secrets.push(("default".to_owned(), "tls".to_owned()));
    let table = cluster.table();
    let count = |name: &str| table.problems.iter().filter(|problem| problem.ingress == name).count();
    assert_eq!(["wrong-ports", "certificates", "long-path"].map(count), [17, 2, 1]);
    assert!(table.problems.iter().all(|problem| problem.message.len() < 300));
    assert_eq!(table.certificates.len(), MANY);
    // Trying every element of this path would hash 10 GB.
    assert!(table.find("y.com", &"/b".repeat(100_000)).expect("within the budget").is_none());
}

#[test]
fn a_service_with_millions_of_routes_costs_only_itself() {
    let path = |name: &str| json!({"path": format!("/{name}"), "backend": {"service": {"name": name, "port": {"number": 1}}}});
    let spec = json!({"rules": [{"http": {"paths": [path("huge"), path("web")]}}]});
    let mut cluster = TestCluster::new(vec![ingress("site", 1, spec)]);
    for (name, ports, endpoints) in [("huge", 10_000, 1000), ("web", 1, 2)] {
        let ports: Value =
            (1..=ports).map(|port| json!({"name": format!("p{port}"), "port": port})).collect();
        let endpoint =
            |number: u32| json!({"addresses": [format!("10.42.{}.{}", number / 256, number % 256)]});
        let [mut service, mut slice] = web(name, 1);
        service.set(&["spec", "ports"], ports.clone());
        slice.set(&["ports"], ports);
        slice.set(&["endpoints"], (0..endpoints).map(endpoint).collect::<Value>());
        cluster.services.push(service);
        cluster.slices.push(slice);
    }
    let table = cluster.table();
    let endpoints = ["/huge", "/web"]
        .map(|path| table.find("", path).expect("within the budget").map(|it| it.endpoints.len()));
    assert_eq!(endpoints, [Some(0), Some(2)]);
}
