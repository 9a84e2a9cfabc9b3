//! What answers on the node's own addresses: host ports, load balancers and the ingress.

use xebec_model::trusted_proxies::TRUSTED_PROXIES;

use super::*;
use crate::load_balancer::{IN_USE_SINCE, SERVED_BY_NODES};
use crate::{HOST_PORTS, HOST_SOCKETS, NodeNetwork};

fn ingress(annotations: &Value) -> Object {
    let ports = json!([{"name": "http", "port": 80}, {"name": "https", "port": 443}]);
    object(json!({"metadata": {"namespace": "kube-system", "name": "ingress", "annotations": annotations},
        "spec": {"type": "NodePort", "clusterIP": "10.43.0.2", "ports": ports}}))
}

/// A Service from 2026 with the ports 80 and 81.
fn web(kind: &str) -> Object {
    let ports = json!([{"name": "a", "port": 80}, {"name": "b", "port": 81}]);
    let mut web = service("web", json!({"type": kind, "clusterIP": "10.43.0.5", "ports": ports}));
    web.set(&["metadata", "creationTimestamp"], "2026-01-01T00:00:00Z");
    web
}

fn open_ports(services: &[Object], host_ports: &str) -> String {
    let annotated = object(json!({"metadata": {"annotations": {HOST_PORTS: host_ports}}}));
    let node = ProxyNode { host_ports: HostPortRoute::for_node(&annotated), ..node() };
    let line = |port: ServicePort| {
        let addresses = [port.external_addresses, port.load_balancer_addresses].concat();
        format!("{} {addresses:?}\n", port.name)
    };
    build_route_table(services, &[], &node).into_iter().map(line).collect()
}

#[test]
fn host_ports_come_first_then_granted_ports_then_the_ingress() {
    let mut web = web("LoadBalancer");
    web.set(&["status", "loadBalancer", "ingress"], json!([{"ip": "10.99.0.21", "ports": [{"port": 80}]}]));
    web.set(&["status", "conditions"], json!([{"type": SERVED_BY_NODES, "message": "at 10.99.0.21"}]));
    let host_ports =
        "TCP 127.0.0.1:80 10.42.0.2:1, UDP 0.0.0.0:443 10.42.0.2:1, TCP 10.99.0.22:9 10.42.0.2:1, junk";
    expect![[r"
        hostPort 127.0.0.1:80/TCP [127.0.0.1:80]
        hostPort 0.0.0.0:443/UDP [10.99.0.21:443, 127.0.0.1:443]
        hostPort 10.99.0.22:9/TCP []
        kube-system/ingress:http []
        kube-system/ingress:https [10.99.0.21:443, 127.0.0.1:443]
        default/web:a [10.99.0.21:80]
        default/web:b []
    "]]
    .assert_eq(&open_ports(&[web, ingress(&json!({IN_USE_SINCE: "2025-01-01T00:00:00Z"}))], host_ports));
}

#[test]
fn external_ips_get_port_80_only_if_they_precede_the_use_of_the_ingress() {
    let mut web = web("ClusterIP");
    web.set(&["spec", "externalIPs"], json!(["10.99.0.21"]));
    let web_has_port = |annotations: Value| {
        open_ports(&[web.clone(), ingress(&annotations)], "").contains("default/web:a [10.99.0.21:80]")
    };
    assert!(web_has_port(json!({})));
    assert!(web_has_port(json!({IN_USE_SINCE: "2027-01-01T00:00:00Z"})));
    assert!(!web_has_port(json!({IN_USE_SINCE: "2025-01-01T00:00:00Z"})));
}

#[test]
fn with_trusted_proxies_outside_clients_stay_on_their_node() {
    let endpoints = json!([endpoint("10.42.1.2", "n2", true, true, false)]);
    let mut slices = [slice("ingress", json!([{"name": "http", "port": 8080}]), endpoints)];
    slices[0].set(&["metadata", "namespace"], "kube-system");
    let endpoint_counts = |annotations: Value| {
        let ports = build_route_table(&[ingress(&annotations)], &slices, &node());
        (ports[0].outside_endpoints.len(), ports[0].inside_endpoints.len())
    };
    assert_eq!(endpoint_counts(json!({})), (1, 1));
    assert_eq!(endpoint_counts(json!({TRUSTED_PROXIES: "10.99.0.0/24"})), (0, 1));
}

#[test]
fn the_ports_of_a_peer_have_the_same_owners_as_on_that_node() {
    let mut web = web("ClusterIP");
    web.set(&["spec", "externalIPs"], json!(["10.99.0.22"]));
    let host_ports = "TCP 0.0.0.0:22 10.42.1.2:1, TCP 0.0.0.0:443 10.42.1.2:1, TCP 127.0.0.1:9 10.42.1.2:1";
    let peer = object(json!({"metadata": {"annotations": {HOST_PORTS: host_ports, HOST_SOCKETS: "22/TCP"}},
        "status": {"addresses": [{"type": "InternalIP", "address": "10.99.0.22"}]}}));
    let node = node().with_peers([&NodeNetwork::from_node(&peer)]);
    let ports =
        build_route_table(&[web, ingress(&json!({IN_USE_SINCE: "2025-01-01T00:00:00Z"}))], &[], &node);
    let lines = ports.iter().map(|it| format!("{} {:?} {:?}\n", it.name, it.peer_addresses, it.peer_port));
    expect![[r"
        hostPort 10.99.0.22:443/TCP [10.99.0.22:443] None
        kube-system/ingress:http [] Some(80)
        kube-system/ingress:https [] Some(443)
        default/web:a [] None
        default/web:b [10.99.0.22:81] None
    "]]
    .assert_eq(&lines.collect::<String>());
}
