//! Tests of building tables, finding routes, picking endpoints and aborting removed ones.

use std::collections::HashSet;

use expect_test::expect;

use super::*;

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

fn endpoints(list: &[&str]) -> Vec<Endpoint> {
    list.iter().map(|text| Endpoint { address: address(text), local: false }).collect()
}

fn port(service: &str, node_port: Option<u16>, list: &[&str]) -> ServicePort {
    ServicePort {
        name: format!("default/{service}"),
        addresses: vec![address(service)],
        node_port,
        endpoints: endpoints(list),
        outside_endpoints: endpoints(list),
        inside_endpoints: endpoints(list),
        ..ServicePort::default()
    }
}

fn build(ports: &[ServicePort]) -> Routes {
    rebuild(&Routes::default(), ports)
}

fn rebuild(previous: &Routes, ports: &[ServicePort]) -> Routes {
    Routes::build(previous, &Vec::from_iter(ports.iter().cloned().map(Arc::new)))
}

fn client_at(text: &str, inside: bool) -> ClientOrigin {
    ClientOrigin { address: text.parse().expect("an address"), inside }
}

fn find(routes: &Routes, text: &str) -> Arc<Route> {
    Arc::clone(routes.find(Protocol::Tcp, address(text), client_at("192.0.2.1", false)).expect("a route"))
}

#[test]
fn addresses_and_node_ports_are_separate_per_protocol() {
    let mut dns = port("10.43.0.10:53", Some(30080), &["10.42.0.2:53"]);
    dns.protocol = Protocol::Udp;
    let ports = [
        port("10.43.0.5:80", Some(30080), &["10.42.0.2:8080", "10.42.1.2:8080"]),
        port("10.43.0.6:80", None, &[]),
        dns,
    ];
    let routes = build(&ports);
    let elements = routes.elements();
    expect![[r#"{(Tcp, 10.43.0.5:80), (Udp, 10.43.0.10:53)} {(Tcp, 30080), (Udp, 30080)}"#]]
        .assert_eq(&format!("{:?} {:?}", elements.services, elements.node_ports));
    let origin = client_at("192.0.2.1", false);
    let count =
        |protocol, text| routes.find(protocol, address(text), origin).map_or(0, |route| route.backends.len());
    let counts = |protocol| {
        ["10.43.0.5:80", "10.99.0.1:30080", "10.43.0.6:80", "10.43.0.5:81", "10.43.0.10:53"]
            .map(|text| count(protocol, text))
    };
    assert_eq!((counts(Protocol::Tcp), counts(Protocol::Udp)), ([2, 2, 0, 0, 0], [0, 1, 0, 0, 1]));
}

/// Clients outside get the endpoints that the traffic policy allows. Load balancer addresses accept
/// only their source ranges.
#[test]
fn external_routes_depend_on_the_origin_of_a_client() {
    let one = &["10.42.0.2:1"][..];
    let all = &["10.42.0.2:1", "10.42.1.2:1"][..];
    let web = ServicePort {
        external_addresses: vec![address("203.0.113.1:80")],
        load_balancer_addresses: vec![address("203.0.113.2:80")],
        source_ranges: vec!["192.0.2.0/24".parse().expect("a network")],
        outside_endpoints: endpoints(one),
        inside_endpoints: endpoints(all),
        ..port("10.43.0.5:80", Some(30080), &all[1..])
    };
    let count = |routes: &Routes, to: &str, origin| {
        routes.find(Protocol::Tcp, address(to), origin).map_or(0, |route| route.backends.len())
    };
    let backend_counts = |routes: &Routes| {
        ["10.43.0.5:80", "203.0.113.1:80", "203.0.113.2:80", "203.0.113.1:30080"].map(|to| {
            let origins = [
                client_at("192.0.2.1", false),
                client_at("198.51.100.1", false),
                client_at("10.42.0.9", true),
            ];
            origins.map(|origin| count(routes, to, origin))
        })
    };
    assert_eq!(
        backend_counts(&build(std::slice::from_ref(&web))),
        [[1, 1, 1], [1, 1, 2], [1, 0, 0], [1, 1, 2]]
    );
    let built_in = ServicePort { restricts_node_port: true, ..web.clone() };
    assert_eq!(backend_counts(&build(&[built_in])), [[1, 1, 1], [1, 1, 2], [1, 0, 0], [1, 0, 0]]);
    // Clients on another node, and pods that use that node's address.
    let routes =
        build(std::slice::from_ref(&web)).with_nodes(&["198.51.100.1".parse().expect("a node")].into());
    assert_eq!(backend_counts(&routes), [[1, 1, 1], [1, 2, 2], [1, 0, 0], [1, 2, 2]]);
    // The inside-only sets are empty as long as outside clients have an endpoint.
    assert!(
        routes.elements().inside_only_external.is_empty()
            && routes.elements().inside_only_node_ports.is_empty()
    );
    let routes = build(&[ServicePort { outside_endpoints: Vec::new(), ..web }]);
    assert_eq!(backend_counts(&routes), [[1, 1, 1], [0, 0, 2], [0, 0, 0], [0, 0, 2]]);
    let elements = routes.elements();
    assert!(elements.external.contains(&(Protocol::Tcp, address("203.0.113.1:80"))));
    // Without an endpoint for outside clients, the kernel drops their packets.
    assert_eq!((&elements.inside_only_external, elements.external.len()), (&elements.external, 2));
    assert_eq!((&elements.inside_only_node_ports, elements.node_ports.len()), (&elements.node_ports, 1));
    assert!(routes.serves(Protocol::Tcp, address("203.0.113.1:80")));
}

#[test]
fn remaining_endpoints_keep_their_state() {
    let old = build(&[port("10.43.0.5:80", None, &["10.42.0.2:1", "10.42.0.3:1"])]);
    let backend = Arc::clone(&find(&old, "10.43.0.5:80").backends[0]);
    let guard = Arc::clone(&backend).track_connection();
    let new = rebuild(&old, &[port("10.43.0.9:80", None, &["10.42.0.2:1"])]);
    assert_eq!(find(&new, "10.43.0.9:80").backends[0].connections(), 1);
    drop(guard);
    assert_eq!(backend.connections(), 0);
}

#[test]
fn a_connection_follows_the_state_of_its_endpoint() {
    let web = |endpoint: &str| port("10.43.0.5:80", None, &[endpoint]);
    let terminating = ServicePort { terminating: vec![[10, 42, 0, 2].into()], ..web("10.42.0.2:1") };
    let mut routes = build(&[web("10.42.0.2:1")]);
    let connection = Arc::clone(&find(&routes, "10.43.0.5:80").backends[0]).track_connection();
    for (ports, expected) in [
        (vec![web("10.42.0.3:1")], BackendState::Unlisted),
        (vec![], BackendState::Unlisted),
        (vec![web("10.42.0.2:1")], BackendState::Listed),
        (vec![terminating], BackendState::Terminating),
        (vec![web("10.42.0.3:1")], BackendState::Unlisted),
    ] {
        routes = rebuild(&routes, &ports);
        routes.update_backends();
        assert_eq!(connection.state(), expected);
    }
}

#[test]
fn an_unchanged_port_keeps_its_route_and_lists_its_endpoints() {
    let web = port("10.43.0.5:80", None, &["10.42.0.2:1"]);
    let twin = port("10.43.0.6:80", None, &["10.42.0.2:1"]);
    let old = build(&[web.clone(), twin.clone(), twin]);
    let new = rebuild(&old, &[web]);
    new.update_backends();
    let route = find(&new, "10.43.0.5:80");
    assert!(Arc::ptr_eq(&route, &find(&old, "10.43.0.5:80")));
    assert_eq!(route.backends[0].state(), BackendState::Listed);
    rebuild(&new, &[]).update_backends();
    assert_eq!(route.backends[0].state(), BackendState::Unlisted);
}

fn seeded_draw(seed: usize) -> impl FnMut(usize) -> usize {
    let mut number = seed;
    move |limit| {
        number = number.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (number >> 33) % limit
    }
}

#[test]
fn picks_are_even_and_avoid_busy_failed_and_tried_endpoints() {
    let routes = build(&[port("10.43.0.5:80", None, &["10.42.0.2:1", "10.42.0.3:1", "10.42.0.4:1"])]);
    let route = find(&routes, "10.43.0.5:80");
    let addresses: Vec<SocketAddr> = route.backends.iter().map(|backend| backend.endpoint.address).collect();
    let pick = |preferred, tried: &[SocketAddr], seed| {
        route.pick(preferred, tried, 100, &mut seeded_draw(seed)).map(|backend| backend.endpoint.address)
    };
    let picked = |preferred, tried: &[SocketAddr]| -> HashSet<Option<SocketAddr>> {
        (0..64).map(|seed| pick(preferred, tried, seed)).collect()
    };
    let mut draw = seeded_draw(1);
    let mut counts = [0_i32; 3];
    for _ in 0..9000 {
        let backend = route.pick(None, &[], 100, &mut draw).expect("one of three");
        counts[addresses.iter().position(|a| *a == backend.endpoint.address).expect("one of them")] += 1;
    }
    assert!(counts.iter().all(|count| (count - 3000).abs() < 200), "{counts:?}");
    assert_eq!(picked(Some(addresses[1]), &[]), [Some(addresses[1])].into());
    assert_eq!(picked(Some(addresses[1]), &addresses[1..]), [Some(addresses[0])].into());
    assert_eq!(picked(None, &addresses), [None].into());
    let busy = Arc::clone(&route.backends[1]).track_connection();
    assert!((0..64).filter(|seed| pick(None, &[], *seed) == Some(addresses[1])).count() < 16);
    drop(busy);
    route.backends[0].mark_suspect(101);
    assert!(!picked(None, &[]).contains(&Some(addresses[0])));
    assert!(
        !picked(Some(addresses[0]), &[]).contains(&Some(addresses[0])),
        "affinity does not select a suspect endpoint"
    );
    assert_eq!(picked(None, &addresses[1..]), [Some(addresses[0])].into(), "a suspect is the last resort");
}
