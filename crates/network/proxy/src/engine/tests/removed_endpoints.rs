//! Open connections to an endpoint that is terminating, and after it is removed.

use super::*;

const REMOTE_ENDPOINT: Endpoint = Endpoint {
    address: SocketAddr::new(IpAddr::V4(std::net::Ipv4Addr::new(10, 42, 1, 2)), 8080),
    local: false,
};

#[test]
fn a_terminating_pod_finishes_its_connections_even_after_a_selector_has_moved() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let remote_pod = net.serve("pod3", "10.42.1.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[1..])]);
    let [mut drained, unlisted] =
        [(); 2].map(|()| net.connect_to_server("outside", "10.99.0.1:30080", &remote_pod));
    engine.apply(&[ServicePort {
        retired: vec![REMOTE_ENDPOINT],
        terminating: vec![REMOTE_ENDPOINT.address.ip()],
        ..web(&ENDPOINTS[..1])
    }]);
    assert!(
        net.request("outside", "10.99.0.1:30080").starts_with("10.42.0.2:8080"),
        "new connections use the ready endpoint"
    );
    drained.write_all(b"two").expect("sent");
    drained.shutdown(Shutdown::Write).expect("half-closed");
    let mut answer = String::new();
    drained.read_to_string(&mut answer).expect("answered");
    assert_eq!(answer, "10.42.1.2:8080 from 10.99.0.1");
    engine.apply(&[web(&ENDPOINTS[..1])]);
    unlisted.shutdown(Shutdown::Write).expect("half-closed");
    assert_eq!(io::read_to_string(unlisted).expect("answered"), answer);
    engine.stop();
    drop((local_pod, remote_pod));
}

/// A pending connect is aborted when the endpoint is removed, and the next endpoint is tried.
#[test]
fn a_pending_connect_moves_on_when_its_endpoint_is_removed() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    net.ip_in("node", "route add 10.42.1.99/32 dev outside");
    let engine = net.engine();
    engine.apply(&[web(&[("10.42.1.99:8080", false)])]);
    let mut waiting = net.connect("outside", "10.99.0.1:30080").expect("connected");
    engine.apply(&[web(&ENDPOINTS[..1])]);
    waiting.write_all(b"one").expect("sent");
    waiting.shutdown(Shutdown::Write).expect("half-closed");
    let mut answer = String::new();
    waiting.read_to_string(&mut answer).expect("answered");
    assert_eq!(answer, "10.42.0.2:8080 from 10.99.0.9");
    engine.stop();
    drop(local_pod);
}

#[test]
fn after_a_selector_has_moved_only_the_connections_to_a_dead_pod_end() {
    let Some(net) = TestNetwork::new() else { return };
    let blue = net.serve("pod1", "10.42.0.2:8080");
    let dead = net.serve("pod3", "10.42.1.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    let to_blue = net.connect_to_server("pod2", "10.43.0.5:80", &blue);
    engine.apply(&[web(&ENDPOINTS[1..])]);
    let mut to_dead = net.connect_to_server("pod2", "10.43.0.5:80", &dead);
    net.ip_in("pod3", "route replace blackhole default");
    engine.apply(&[web(&[])]);
    assert_eq!(to_dead.read(&mut [0]).expect_err("reset").kind(), ErrorKind::ConnectionReset);
    to_blue.shutdown(Shutdown::Write).expect("half-closed");
    assert_eq!(io::read_to_string(to_blue).expect("answered"), "10.42.0.2:8080 from 10.42.0.3");
    engine.stop();
}
