//! Tests of whole tables of small clusters.

mod node_addresses;

use expect_test::expect;
use proptest::prelude::*;
use xebec_json::{Value, json};

use xebec_model::well_known::SERVICE_NAME;

use super::*;

fn object(value: Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("a map")
}

fn service(name: &str, spec: Value) -> Object {
    object(json!({"metadata": {"namespace": "default", "name": name}, "spec": spec}))
}

fn slice(service: &str, ports: Value, endpoints: Value) -> Object {
    let labels = json!({SERVICE_NAME: service});
    let metadata = json!({"namespace": "default", "name": service, "labels": labels});
    object(json!({"metadata": metadata, "addressType": "IPv4", "ports": ports, "endpoints": endpoints}))
}

fn endpoint(address: &str, node: &str, ready: bool, serving: bool, terminating: bool) -> Value {
    let conditions = json!({"ready": ready, "serving": serving, "terminating": terminating});
    json!({"addresses": [address], "nodeName": node, "conditions": conditions})
}

/// The node n1 at 10.99.0.21, next to a node at 10.99.0.22.
fn node() -> ProxyNode {
    let [own, other] = [21, 22].map(|last| IpAddr::from([10, 99, 0, last]));
    ProxyNode {
        name: "n1".to_owned(),
        cluster_networks: ["10.42.0.0/16", "10.43.0.0/16"]
            .map(|text| text.parse().expect("a network"))
            .into(),
        own_addresses: [own, IpAddr::from([127, 0, 0, 1])].into(),
        node_addresses: [own, other].into(),
        ..ProxyNode::default()
    }
}

fn format_table(services: &[Object], slices: &[Object]) -> String {
    let line = |port: &ServicePort| {
        let list = |endpoints: &[Endpoint]| {
            let words: Vec<String> = endpoints
                .iter()
                .map(|e| format!("{}{}", e.address, if e.local { "*" } else { "" }))
                .collect();
            words.join(" ")
        };
        let from_outside = list(&port.outside_endpoints);
        let from_inside = list(&port.inside_endpoints);
        let node_port =
            port.node_port.map(|n| format!("\n  {n} -> {from_outside}; from inside {from_inside}"));
        let outside = [("external", &port.external_addresses), ("balanced", &port.load_balancer_addresses)];
        let outside = outside.into_iter().filter(|(_, addresses)| !addresses.is_empty());
        let outside: String = outside
            .map(|(kind, addresses)| {
                format!("  {kind} {addresses:?} -> {from_outside}; from inside {from_inside}\n")
            })
            .collect();
        let ranges = (!port.source_ranges.is_empty()).then(|| format!("  for {:?}\n", port.source_ranges));
        let retired = Some(list(&port.retired)).filter(|list| !list.is_empty());
        let retired = retired.map(|list| format!("  retired {list}\n"));
        format!(
            "{} {:?} {:?} sticky={} -> {}{}\n",
            port.name,
            port.protocol,
            port.addresses,
            port.affinity.map_or(0, |time| time.as_secs()),
            list(&port.endpoints),
            node_port.unwrap_or_default()
        ) + &outside
            + &ranges.unwrap_or_default()
            + &retired.unwrap_or_default()
    };
    build_route_table(services, slices, &node()).iter().map(line).collect()
}

#[test]
fn services_of_every_kind() {
    let http = json!([{"name": "http", "port": 80, "nodePort": 30080}, {"name": "dns", "port": 53, "protocol": "UDP"}]);
    let services = [
        service(
            "web",
            json!({"clusterIP": "10.43.0.5", "clusterIPs": ["10.43.0.5", "fd00::1"], "type": "NodePort",
            "externalIPs": ["192.0.2.7"], "externalTrafficPolicy": "Local", "ports": http}),
        ),
        service(
            "db",
            json!({"clusterIP": "10.43.0.6", "sessionAffinity": "ClientIP", "ports": [{"port": 5432}],
                "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 60}}}),
        ),
        service("headless", json!({"clusterIP": "None", "ports": [{"port": 1}]})),
        service("outside", json!({"type": "ExternalName", "ports": [{"port": 1}]})),
        service("empty", json!({"clusterIP": "10.43.0.7", "ports": [{"port": 1}]})),
    ];
    let slices = [
        slice(
            "web",
            json!([{"name": "http", "port": 8080, "protocol": "TCP"}, {"name": "dns", "port": 5353, "protocol": "UDP"}]),
            json!([
                endpoint("10.42.1.2", "n2", true, true, false),
                endpoint("10.42.0.2", "n1", true, true, false),
                endpoint("10.42.0.3", "n1", false, false, false),
                endpoint("10.42.0.4", "n1", false, true, true),
            ]),
        ),
        slice(
            "db",
            json!([{"name": "", "port": 5432}]),
            json!([endpoint("10.42.1.9", "n2", false, true, true)]),
        ),
    ];
    expect![[r#"
        default/db: Tcp [10.43.0.6:5432] sticky=60 -> 10.42.1.9:5432
        default/empty: Tcp [10.43.0.7:1] sticky=0 -> 
        default/web:http Tcp [10.43.0.5:80] sticky=0 -> 10.42.0.2:8080* 10.42.1.2:8080
          30080 -> 10.42.0.2:8080*; from inside 10.42.0.2:8080* 10.42.1.2:8080
          external [192.0.2.7:80] -> 10.42.0.2:8080*; from inside 10.42.0.2:8080* 10.42.1.2:8080
          retired 10.42.0.3:8080* 10.42.0.4:8080*
        default/web:dns Udp [10.43.0.5:53] sticky=0 -> 10.42.0.2:5353* 10.42.1.2:5353
          external [192.0.2.7:53] -> 10.42.0.2:5353*; from inside 10.42.0.2:5353* 10.42.1.2:5353
          retired 10.42.0.3:5353* 10.42.0.4:5353*
    "#]]
    .assert_eq(&format_table(&services, &slices));
}

/// A Service that was created in this second, with external or load balancer addresses.
fn service_with_address(name: &str, second: u8, ip: &str, external_ips: &[&str], ports: Value) -> Object {
    let metadata = json!({"namespace": "default", "name": name,
        "creationTimestamp": format!("2026-01-01T00:00:{second:02}Z")});
    let ingress: Vec<Value> = external_ips.iter().map(|ip| json!({"ip": ip})).collect();
    object(json!({"metadata": metadata, "status": {"loadBalancer": {"ingress": ingress}},
        "spec": {"type": "NodePort", "clusterIP": ip, "externalIPs": external_ips, "ports": ports}}))
}

/// All external and load balancer addresses in the table, with their ports.
fn claimed_addresses(services: &[Object], slices: &[Object]) -> Vec<String> {
    let ports = build_route_table(services, slices, &node());
    let describe = |port: &ServicePort| {
        let all = port.external_addresses.iter().chain(&port.load_balancer_addresses);
        all.map(|address| format!("{} {address}", port.name)).collect::<Vec<_>>()
    };
    ports.iter().flat_map(describe).collect()
}

/// The name only decides between Services of the same second.
#[test]
fn the_oldest_service_gets_an_address() {
    let http = || json!([{"port": 80}]);
    let thief =
        |second| service_with_address("a-thief", second, "10.43.0.5", &["10.43.0.6", "192.0.2.7"], http());
    let older = service_with_address("b", 5, "10.43.0.6", &["192.0.2.7"], http());
    assert_eq!(claimed_addresses(&[thief(6), older.clone()], &[]), ["default/b: 192.0.2.7:80"]);
    assert_eq!(claimed_addresses(&[older.clone(), thief(5)], &[]), ["default/a-thief: 192.0.2.7:80"]);
    assert_eq!(claimed_addresses(&[thief(4), older], &[]), ["default/a-thief: 192.0.2.7:80"]);
}

/// The node port of an older Service counts for every address, as any may belong to a node.
#[test]
fn an_address_does_not_override_an_older_node_port() {
    let ingress =
        service_with_address("ingress", 1, "10.43.0.5", &[], json!([{"port": 443, "nodePort": 30443}]));
    let both = json!([{"name": "a", "port": 30443}, {"name": "b", "port": 443}]);
    let thief = |second| service_with_address("thief", second, "10.43.0.6", &["10.99.0.21"], both.clone());
    assert_eq!(claimed_addresses(&[ingress.clone(), thief(2)], &[]), ["default/thief:b 10.99.0.21:443"]);
    assert_eq!(claimed_addresses(&[ingress, thief(0)], &[]).len(), 2, "the address was claimed first");
}

/// Addresses of pods, other hosts and masters cannot be claimed.
#[test]
fn addresses_of_pods_hosts_and_masters_cannot_be_claimed() {
    let masters = json!([{"addresses": ["10.99.0.11"]}, {"addresses": ["10.99.0.21"]}]);
    let masters = slice("kubernetes", json!([{"name": "https", "port": 6443}]), masters);
    let addresses = [
        "10.42.1.2",
        "10.43.7.7",
        "10.99.0.22",
        "10.99.0.11",
        "10.99.0.21",
        "127.0.0.1",
        "169.254.169.254",
        "0.0.0.0",
        "224.0.0.1",
        "192.0.2.7",
    ];
    let ports = json!([{"name": "a", "port": 6443}, {"name": "b", "port": 80}]);
    let thief = service_with_address("thief", 9, "10.43.0.5", &addresses, ports);
    expect![[r#"
        default/thief:a 192.0.2.7:6443
        default/thief:b 10.99.0.21:80
        default/thief:b 192.0.2.7:80"#]]
    .assert_eq(&claimed_addresses(&[thief], &[masters]).join("\n"));
}

#[test]
fn local_policies_use_only_endpoints_of_the_node() {
    let spec = json!({"clusterIP": "10.43.0.5", "internalTrafficPolicy": "Local", "ports": [{"port": 80}]});
    let endpoints = json!([
        endpoint("10.42.0.2", "n1", true, true, false),
        endpoint("10.42.1.2", "n2", true, true, false)
    ]);
    let slices = [slice("web", json!([{"name": "", "port": 80}]), endpoints)];
    expect![[r#"
        default/web: Tcp [10.43.0.5:80] sticky=0 -> 10.42.0.2:80*
          retired 10.42.1.2:80
    "#]]
    .assert_eq(&format_table(&[service("web", spec)], &slices));
}

/// Load balancer addresses follow `externalTrafficPolicy`, and are served only if the balancer
/// forwards packets unchanged.
#[test]
fn load_balancer_addresses() {
    let spec = json!({"clusterIP": "10.43.0.5", "type": "LoadBalancer", "ports": [{"port": 80}],
        "internalTrafficPolicy": "Local", "externalTrafficPolicy": "Local",
        "loadBalancerSourceRanges": ["192.0.2.0/24", " 198.51.100.0/24", "2001:db8::/32"]});
    let ingress = json!([{"ip": "203.0.113.1", "ipMode": "VIP"}, {"ip": "203.0.113.2", "ipMode": "Proxy"},
        {"ip": "203.0.113.3"}, {"ip": "2001:db8::1"}, {"hostname": "a.test"}]);
    let service = object(json!({"metadata": {"namespace": "default", "name": "web"}, "spec": spec,
        "status": {"loadBalancer": {"ingress": ingress}}}));
    let endpoints = json!([
        endpoint("10.42.0.2", "n1", true, true, false),
        endpoint("10.42.1.2", "n2", true, true, false)
    ]);
    let slices = [slice("web", json!([{"name": "", "port": 80}]), endpoints)];
    expect![[r#"
        default/web: Tcp [10.43.0.5:80] sticky=0 -> 10.42.0.2:80*
          balanced [203.0.113.1:80, 203.0.113.3:80] -> 10.42.0.2:80*; from inside 10.42.0.2:80* 10.42.1.2:80
          for [192.0.2.0/24, 198.51.100.0/24]
    "#]]
    .assert_eq(&format_table(&[service], &slices));
}

#[test]
fn only_another_controllers_balancer_keeps_the_node_port_open() {
    let is_restricted = |class: Option<&str>, status: Value| {
        let spec = json!({"clusterIP": "10.43.0.5", "type": "LoadBalancer", "loadBalancerClass": class,
            "ports": [{"port": 80, "nodePort": 30080}], "loadBalancerSourceRanges": ["192.0.2.0/24"]});
        let mut service = service("web", spec);
        service.set(&["status", "loadBalancer", "ingress"], status);
        build_route_table(&[service], &[], &ProxyNode::default())[0].restricts_node_port
    };
    assert!(is_restricted(None, json!([])));
    assert!(!is_restricted(Some("cloud.example/balancer"), json!([])));
    assert!(!is_restricted(None, json!([{"ip": "203.0.113.2", "ipMode": "Proxy"}])));
}

#[test]
fn headless_services_have_no_external_addresses() {
    let spec = json!({"clusterIP": "None", "externalIPs": ["192.0.2.7"], "ports": [{"port": 80}]});
    assert_eq!(format_table(&[service("web", spec)], &[]), "");
}

/// A terminating pod of this node is preferred to a ready pod on another node.
#[test]
fn a_local_policy_prefers_the_nodes_own_terminating_pod() {
    let spec = json!({"clusterIP": "10.43.0.5", "type": "NodePort", "externalTrafficPolicy": "Local",
        "sessionAffinity": "ClientIP", "ports": [{"port": 80, "nodePort": 30080}]});
    let endpoints = json!([
        endpoint("10.42.0.2", "n1", false, true, true),
        endpoint("10.42.0.3", "n1", false, false, true),
        endpoint("10.42.1.2", "n2", true, true, false)
    ]);
    let slices = [slice("web", json!([{"name": "", "port": 80}]), endpoints)];
    expect![[r#"
        default/web: Tcp [10.43.0.5:80] sticky=10800 -> 10.42.1.2:80
          30080 -> 10.42.0.2:80*; from inside 10.42.1.2:80
          retired 10.42.0.3:80*
    "#]]
    .assert_eq(&format_table(&[service("web", spec)], &slices));
}

/// Without a local endpoint, clients outside get none and clients inside get all.
#[test]
fn a_local_external_policy_does_not_restrict_clients_inside() {
    let spec = json!({"clusterIP": "10.43.0.5", "type": "NodePort", "externalTrafficPolicy": "Local",
        "ports": [{"port": 80, "nodePort": 30080}, {"port": 53, "nodePort": 30053, "protocol": "UDP", "name": "dns"}]});
    let endpoints = json!([
        endpoint("10.42.1.2", "n2", true, true, false),
        endpoint("10.42.2.2", "n3", true, true, false),
        endpoint("10.42.2.3", "n3", false, true, true)
    ]);
    let ports = json!([{"name": "", "port": 80}, {"name": "dns", "port": 53, "protocol": "UDP"}]);
    expect![[r#"
        default/web: Tcp [10.43.0.5:80] sticky=0 -> 10.42.1.2:80 10.42.2.2:80
          30080 -> ; from inside 10.42.1.2:80 10.42.2.2:80
          retired 10.42.2.3:80
        default/web:dns Udp [10.43.0.5:53] sticky=0 -> 10.42.1.2:53 10.42.2.2:53
          30053 -> ; from inside 10.42.1.2:53 10.42.2.2:53
          retired 10.42.2.3:53
    "#]]
    .assert_eq(&format_table(&[service("web", spec)], &[slice("web", ports, endpoints)]));
}

/// TCP and UDP ports may share a number and still have different endpoints.
#[test]
fn tcp_and_udp_ports_may_share_a_number() {
    let ports = json!([{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "dns-tcp", "port": 53},
        {"name": "sctp", "port": 53, "protocol": "SCTP"}]);
    let targets =
        json!([{"name": "dns", "port": 5353, "protocol": "UDP"}, {"name": "dns-tcp", "port": 5354}]);
    let slices = [slice("web", targets, json!([endpoint("10.42.0.2", "n1", true, true, false)]))];
    expect![[r#"
        default/web:dns Udp [10.43.0.10:53] sticky=0 -> 10.42.0.2:5353*
        default/web:dns-tcp Tcp [10.43.0.10:53] sticky=0 -> 10.42.0.2:5354*
    "#]]
    .assert_eq(&format_table(&[service("web", json!({"clusterIP": "10.43.0.10", "ports": ports}))], &slices));
}

#[test]
fn a_change_leaves_the_ports_of_other_services_shared() {
    let web = |name, ip| Arc::new(service(name, json!({"clusterIP": ip, "ports": [{"port": 80}]})));
    let services = vec![web("a", "10.43.0.1"), web("b", "10.43.0.2")];
    let slice = slice("b", json!([{"port": 80}]), json!([endpoint("10.42.0.2", "n1", true, true, false)]));
    let mut compiler = RouteCompiler::default();
    let before = compiler.compile(services.clone(), Vec::new(), &node());
    let after = compiler.compile(services, vec![Arc::new(slice)], &node());
    assert_eq!([0, 1].map(|index| Arc::ptr_eq(&before[index], &after[index])), [true, false]);
}

fn arbitrary_service() -> impl Strategy<Value = Object> {
    let ip = prop::sample::select(vec!["10.43.0.1", "10.43.0.2", "None", "", "no ip"]);
    let kind = prop::sample::select(vec!["ClusterIP", "NodePort", "ExternalName", ""]);
    let external = prop::collection::vec("10\\.43\\.0\\.[1-4]", 0..3);
    (arbitrary_name(), ip, kind, external, 0_i64..70_000).prop_map(|(name, ip, kind, external, port)| {
        let ports = json!([{"port": port, "nodePort": 30_000}]);
        service(name, json!({"type": kind, "clusterIP": ip, "externalIPs": external, "ports": ports}))
    })
}

/// Some are beyond the budget of the namespace.
fn arbitrary_slice() -> impl Strategy<Value = Object> {
    let ports = prop_oneof![20 => Just(1), 1 => Just(500)];
    (arbitrary_name(), ports, 1..4, any::<bool>()).prop_map(|(name, ports, last, is_ready)| {
        let endpoint = endpoint(&format!("10.42.0.{last}"), "n1", is_ready, true, !is_ready);
        slice(name, json!(vec![json!({"port": 80}); ports]), json!(vec![endpoint; ports]))
    })
}

fn arbitrary_name() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec!["a", "b", "c", "d", "kubernetes"])
}

proptest! {
    #[test]
    fn a_table_does_not_depend_on_the_earlier_ones(
        steps in prop::collection::vec((arbitrary_service(), arbitrary_slice(), 0..4), 1..12),
    ) {
        let mut compiler = RouteCompiler::default();
        let mut services = BTreeMap::new();
        let mut slices = BTreeMap::new();
        for (service, slice, change) in steps {
            match change {
                0 => services.insert(service.name().to_owned(), Arc::new(service)),
                1 => slices.insert(slice.name().to_owned(), Arc::new(slice)),
                2 => services.remove(service.name()),
                _ => slices.remove(slice.name()),
            };
            let services = Vec::from_iter(services.values().cloned());
            let slices = Vec::from_iter(slices.values().cloned());
            let whole = build_route_table(&services, &slices, &node());
            let updated = compiler.compile(services, slices, &node());
            prop_assert_eq!(Vec::from_iter(updated.into_iter().map(Arc::unwrap_or_clone)), whole);
        }
    }

    #[test]
    fn each_address_and_port_has_one_service(services in prop::collection::vec(arbitrary_service(), 0..6)) {
        let mut seen = BTreeSet::new();
        for port in build_route_table(&services, &[], &ProxyNode::default()) {
            let others = port.external_addresses.into_iter().chain(port.load_balancer_addresses);
            for address in port.addresses.into_iter().chain(others) {
                prop_assert!(seen.insert((port.protocol, address)), "{} is served twice", address);
            }
        }
    }
}
