//! Tests for who gets a port of the nodes, and for what the status says about it.

use xebec_json::{Value, json};
use xebec_model::condition;
use xebec_model::well_known::LOAD_BALANCER_PORTS_ERROR;
use xebec_service_routes::HOST_PORTS;
use xebec_service_routes::load_balancer::LINK_NETWORKS;

use super::*;
use crate::network::ingress::Ingress;
use crate::network::system_components::SystemComponents;
use crate::resources::INGRESSES;
use crate::tests::TestCluster;

const ENTRIES: &[&str] = &["status", "loadBalancer", "ingress"];

fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    for (name, address) in [("n1", "10.0.0.1"), ("n2", "10.0.0.2")] {
        cluster.put_node(name);
        let addresses = json!([{"type": "InternalIP", "address": address}]);
        cluster.edit_unchecked(NODES, "", name, |node| node.set(&["status", "addresses"], addresses));
    }
    cluster.run_controllers(&[&SystemComponents]);
    cluster
}

/// Runs the controllers until only warnings remain, which this cluster does not store. Returns them.
fn settle(cluster: &mut TestCluster) -> String {
    cluster.advance(1);
    let mut round = || {
        cluster.expire_events();
        cluster.reconcile(&Ingress, &ObjectKey::new(INGRESSES, "", "*"));
        cluster.reconcile(&LoadBalancer, &ObjectKey::new(SERVICES, "", "*"));
        cluster.take_log()
    };
    let [_, _, last] = [round(), round(), round()];
    assert!(last.lines().all(|line| line.starts_with("  Warning ")), "{last}");
    last
}

fn put_service(cluster: &mut TestCluster, name: &str, ports: &[u16]) {
    let ports: Vec<Value> = ports.iter().map(|port| json!({"port": port})).collect();
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": name},
        "spec": {"type": "LoadBalancer", "ports": ports}}),
    );
    settle(cluster);
}

fn change(cluster: &mut TestCluster, resource: &str, name: &str, path: &[&str], value: Value) {
    let namespace = if resource == NODES { "" } else { "default" };
    cluster.edit_unchecked(resource, namespace, name, |object| object.set(path, value));
    settle(cluster);
}

/// The addresses and ports in a status, and the cause of a conflict.
fn summary(cluster: &TestCluster, resource: &str, name: &str) -> String {
    let object = cluster.get(resource, "default", name).expect("the object exists");
    let entries = object.get(ENTRIES).and_then(Value::as_array).into_iter().flatten().map(|entry| {
        let ports = entry["ports"].as_array().into_iter().flatten().filter_map(|port| port["port"].as_u64());
        format!("{}{:?}", entry["ip"].as_str().expect("an address"), ports.collect::<Vec<_>>())
    });
    let conflict = condition::find(&object, LOAD_BALANCER_PORTS_ERROR)
        .and_then(|entry| Some(condition::MESSAGE.find(entry)?.split_once(':')?.0.to_owned()));
    entries.chain(conflict).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_port_stays_with_its_service_until_that_releases_it() {
    let mut cluster = cluster();
    put_service(&mut cluster, "old", &[81]);
    put_service(&mut cluster, "new", &[82]);
    change(&mut cluster, SERVICES, "old", &["spec", "ports"], json!([{"port": 81}, {"port": 82}]));
    assert_eq!(
        summary(&cluster, SERVICES, "old"),
        "10.0.0.1[81] 10.0.0.2[81] port 82/TCP belongs to Service default/new"
    );
    change(&mut cluster, SERVICES, "new", &["spec", "type"], json!("ClusterIP"));
    assert_eq!(summary(&cluster, SERVICES, "old"), "10.0.0.1[81, 82] 10.0.0.2[81, 82]");
    assert_eq!(summary(&cluster, SERVICES, "new"), "");
}

#[test]
fn the_ingress_holds_its_free_ports_while_it_has_an_ingress() {
    let mut cluster = cluster();
    put_service(&mut cluster, "early", &[80]);
    cluster.put(json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"namespace": "default", "name": "shop"}, "spec": {"ingressClassName": "xebec"}}));
    let log = settle(&mut cluster);
    assert_eq!(log.matches(PORT_CONFLICT).count(), 1, "{log}");
    put_service(&mut cluster, "late", &[443]);
    assert_eq!(summary(&cluster, SERVICES, "early"), "10.0.0.1[80] 10.0.0.2[80]");
    assert_eq!(summary(&cluster, INGRESSES, "shop"), "10.0.0.1[30880, 443] 10.0.0.2[30880, 443]");
    assert_eq!(summary(&cluster, SERVICES, "late"), "port 443/TCP belongs to the ingress");
    change(&mut cluster, INGRESSES, "shop", &["spec", "ingressClassName"], json!("nginx"));
    assert_eq!(summary(&cluster, SERVICES, "late"), "10.0.0.1[443] 10.0.0.2[443]");
}

#[test]
fn node_ports_and_the_port_of_the_masters_are_never_granted() {
    let mut cluster = cluster();
    put_service(&mut cluster, "a", &[6443]);
    put_service(&mut cluster, "b", &[30880]);
    assert_eq!(summary(&cluster, SERVICES, "a"), "port 6443/TCP belongs to the masters");
    assert_eq!(summary(&cluster, SERVICES, "b"), "port 30880/TCP belongs to Service kube-system/ingress");
}

#[test]
fn the_status_leaves_out_nodes_on_which_the_port_is_taken() {
    let mut cluster = cluster();
    put_service(&mut cluster, "old", &[81]);
    change(
        &mut cluster,
        SERVICES,
        "old",
        &["spec"],
        json!({"ports": [{"port": 81}], "externalIPs": ["10.0.0.2"]}),
    );
    put_service(&mut cluster, "web", &[81]);
    assert_eq!(summary(&cluster, SERVICES, "web"), "10.0.0.1[81]");
    change(
        &mut cluster,
        NODES,
        "n1",
        &["metadata", "annotations", HOST_PORTS],
        json!("TCP 0.0.0.0:81 10.42.0.2:1"),
    );
    assert_eq!(summary(&cluster, SERVICES, "web"), "port 81/TCP belongs to the hostPort of a pod on n1");
}

#[test]
fn lost_nodes_leave_the_status_but_an_outage_keeps_the_grant() {
    let mut cluster = cluster();
    put_service(&mut cluster, "web", &[81]);
    for (node, expected) in [("n1", "10.0.0.2[81]"), ("n2", "10.0.0.1[81] 10.0.0.2[81]")] {
        change(&mut cluster, NODES, node, &["status", "conditions"], json!([]));
        assert_eq!(summary(&cluster, SERVICES, "web"), expected);
    }
}

#[test]
fn services_of_other_controllers_are_left_alone_and_hold_no_port() {
    let mut cluster = cluster();
    put_service(&mut cluster, "foreign", &[81]);
    change(
        &mut cluster,
        SERVICES,
        "foreign",
        ENTRIES,
        json!([{"ip": "203.0.113.1", "ports": [{"port": 81}]}]),
    );
    put_service(&mut cluster, "classed", &[81]);
    change(&mut cluster, SERVICES, "classed", &["spec", "loadBalancerClass"], json!("example.com/vip"));
    put_service(&mut cluster, "proxied", &[81]);
    let label = ["metadata", "labels", "service.kubernetes.io/service-proxy-name"];
    change(&mut cluster, SERVICES, "proxied", &label, json!("other"));
    put_service(&mut cluster, "web", &[81]);
    let summaries = ["foreign", "classed", "proxied", "web"].map(|name| summary(&cluster, SERVICES, name));
    assert_eq!(summaries, ["203.0.113.1[81]", "", "", "10.0.0.1[81] 10.0.0.2[81]"]);
}

#[test]
fn new_services_get_addresses_of_the_pool_and_keep_them() {
    let mut cluster = cluster();
    put_service(&mut cluster, "old", &[81]);
    cluster.settings.load_balancer_pool =
        crate::AddressPool::parse(&["10.0.0.2-10.0.0.4".to_owned()]).expect("a pool");
    ["a", "b", "c"].into_iter().for_each(|name| put_service(&mut cluster, name, &[80]));
    let address = |cluster: &TestCluster, name: &str| {
        format!("{:?}", pool_addresses(&cluster.get(SERVICES, "default", name).expect("a Service")))
    };
    let addresses =
        |cluster: &TestCluster| ["old", "a", "b", "c"].map(|name| address(cluster, name)).join(" ");
    assert_eq!(addresses(&cluster), "[] [10.0.0.3] [10.0.0.4] []");
    assert!(settle(&mut cluster).contains(ADDRESS_UNAVAILABLE));

    for name in ["old", "c"] {
        change(&mut cluster, SERVICES, name, &["spec", "loadBalancerIP"], json!("10.0.0.3"));
    }
    assert_eq!(addresses(&cluster), "[10.0.0.3] [10.0.0.3] [10.0.0.4] []");
    assert!(settle(&mut cluster).contains(ADDRESS_UNAVAILABLE));

    change(&mut cluster, SERVICES, "a", &["spec", "type"], json!("ClusterIP"));
    cluster.settings.load_balancer_pool = Default::default();
    assert_eq!(settle(&mut cluster), "");
    assert_eq!(addresses(&cluster), "[10.0.0.3] [] [10.0.0.4] [10.0.0.3]");

    change(&mut cluster, SERVICES, "old", &["spec", "externalTrafficPolicy"], json!("Local"));
    assert!(settle(&mut cluster).contains(ADDRESS_UNAVAILABLE));
    assert_eq!(addresses(&cluster), "[10.0.0.3] [] [10.0.0.4] [10.0.0.3]");
}

#[test]
fn a_service_that_cannot_get_an_address_does_not_reserve_it() {
    for mut spec in [
        json!({"type": "NodePort"}),
        json!({"type": "ClusterIP", "externalIPs": ["192.0.2.1"]}),
        json!({"type": "LoadBalancer", "loadBalancerClass": "example.com/vip"}),
        json!({"type": "LoadBalancer", "ipFamilies": ["IPv6"]}),
    ] {
        let mut cluster = cluster();
        put_service(&mut cluster, "other", &[81]);
        spec["loadBalancerIP"] = json!("10.0.0.3");
        spec["ports"] = json!([{"port": 81, "nodePort": 30081}]);
        change(&mut cluster, SERVICES, "other", &["spec"], spec.clone());
        cluster.settings.load_balancer_pool =
            crate::AddressPool::parse(&["10.0.0.3".to_owned()]).expect("a pool");
        put_service(&mut cluster, "web", &[80]);
        assert_eq!(summary(&cluster, SERVICES, "web"), "10.0.0.3[]", "{spec}");
    }
}

#[test]
fn a_disabled_balancer_takes_its_addresses_back() {
    let mut cluster = cluster();
    put_service(&mut cluster, "web", &[81]);
    for (disabled, has_address) in [(vec![], true), (vec![BuiltInPart::LoadBalancer], false)] {
        cluster.settings.disabled_parts = disabled;
        settle(&mut cluster);
        assert_eq!(
            cluster.get(SERVICES, "default", "web").expect("it exists").get(ENTRIES).is_some(),
            has_address
        );
    }
}

#[test]
fn a_disabled_ingress_frees_its_node_ports_and_takes_back_the_free_ones() {
    let mut cluster = cluster();
    let node_ports = |cluster: &mut TestCluster, disabled: &[BuiltInPart]| {
        cluster.settings.disabled_parts = disabled.to_vec();
        cluster.run_controllers(&[&SystemComponents]);
        let ingress = cluster.get(SERVICES, "kube-system", "ingress").expect("it exists");
        Vec::from_iter(declared_ports(&ingress).filter_map(|(_, node_port)| Some(node_port?.number)))
    };
    assert_eq!(node_ports(&mut cluster, &[]), [30880, 30443]);
    assert!(node_ports(&mut cluster, &[BuiltInPart::Ingress]).is_empty());
    put_service(&mut cluster, "other", &[443]);
    change(&mut cluster, SERVICES, "other", &["spec", "ports"], json!([{"port": 443, "nodePort": 30443}]));
    let again = node_ports(&mut cluster, &[]);
    assert!(again.contains(&30880) && !again.contains(&30443), "{again:?}");
}

fn cluster_with_pool() -> TestCluster {
    let mut cluster = cluster();
    cluster.settings.load_balancer_pool =
        crate::AddressPool::parse(&["10.0.0.5-10.0.0.9".to_owned()]).expect("a pool");
    cluster
}

#[test]
fn local_services_with_one_selector_share_the_address_of_an_annotation() {
    let mut cluster = cluster_with_pool();
    for (name, port, app, key, address, expected) in [
        ("dns", 53, "pihole", "metallb.universe.tf/loadBalancerIPs", "10.0.0.8", "10.0.0.8[]"),
        ("web", 80, "pihole", "kube-vip.io/loadbalancerIPs", " 10.0.0.8", "10.0.0.8[]"),
        ("other", 81, "other", "metallb.io/loadBalancerIPs", "10.0.0.8", ""),
        ("outside", 82, "other", "metallb.io/loadBalancerIPs", "192.0.2.1", "10.0.0.5[]"),
    ] {
        cluster.put(json!({"apiVersion": "v1", "kind": "Service",
            "metadata": {"namespace": "default", "name": name, "annotations": {key: address}},
            "spec": {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "selector": {"app": app},
                "ports": [{"port": port}]}}));
        settle(&mut cluster);
        assert_eq!(summary(&cluster, SERVICES, name), expected, "{name}");
    }
    assert_eq!(settle(&mut cluster).matches(ADDRESS_UNAVAILABLE).count(), 2);
}

#[test]
fn an_address_outside_all_networks_of_the_nodes_is_reported() {
    let mut cluster = cluster_with_pool();
    put_service(&mut cluster, "web", &[81]);
    for (node, networks, warnings) in
        [("n1", "10.0.0.0/30", 0), ("n2", "", 1), ("n2", "::/64 10.0.0.0/24", 0)]
    {
        change(&mut cluster, NODES, node, &["metadata", "annotations", LINK_NETWORKS], json!(networks));
        assert_eq!(settle(&mut cluster).matches(ADDRESS_UNAVAILABLE).count(), warnings, "{networks}");
    }
}

#[test]
fn the_ingress_gets_an_address_of_the_pool_by_its_type() {
    let mut cluster = cluster_with_pool();
    cluster
        .edit_unchecked(SERVICES, "kube-system", "ingress", |it| it.set(&["spec", "type"], "LoadBalancer"));
    cluster.run_controllers(&[&SystemComponents]);
    cluster.put(json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"namespace": "default", "name": "site"},
        "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}}));
    settle(&mut cluster);
    assert_eq!(summary(&cluster, INGRESSES, "site"), "10.0.0.5[80, 443]");
}
