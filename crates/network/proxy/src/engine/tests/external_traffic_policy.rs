//! `externalTrafficPolicy: Local`: clients outside the cluster get only endpoints of this node,
//! clients inside get all endpoints.

use std::net::{TcpStream, UdpSocket};
use std::time::Duration;

use xebec_service_routes::Protocol;

use super::*;

/// Long enough for a reply on this host.
const REPLY_TIMEOUT: Duration = Duration::from_millis(300);
/// The external address of `web`.
const EXTERNAL: &str = "192.0.2.7:80";

/// `web` with an endpoint on another node for clients inside, and these for clients outside.
fn web_with_local_policy(outside: &[(&str, bool)]) -> ServicePort {
    let inside = web(&ENDPOINTS[1..]);
    let outside = web(outside);
    ServicePort {
        external_addresses: vec![address(EXTERNAL)],
        outside_endpoints: outside.endpoints,
        ..inside
    }
}

fn network_with_external_address() -> Option<TestNetwork> {
    let net = TestNetwork::new()?;
    net.ip_in("outside", "route add 192.0.2.7/32 via 10.99.0.1");
    Some(net)
}

/// Whether a SYN from outside is dropped, so that the health check of a load balancer fails.
fn is_dropped(net: &TestNetwork, to: &str) -> bool {
    let connected = net.in_namespace("outside", || TcpStream::connect_timeout(&address(to), REPLY_TIMEOUT));
    connected.is_err_and(|error| error.kind() == ErrorKind::TimedOut)
}

#[test]
fn a_local_external_policy_applies_to_outside_connections_only() {
    let Some(net) = network_with_external_address() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let remote_pod = net.serve("pod3", "10.42.1.2:8080");
    let engine = net.engine();
    let assert_inside_clients_served = || {
        for (from, to) in [
            ("pod2", "10.99.0.1:30080"),
            ("pod3", "10.99.0.1:30080"),
            ("node", "10.99.0.1:30080"),
            ("node", "127.0.0.1:30080"),
            ("pod2", EXTERNAL),
        ] {
            assert!(net.request(from, to).starts_with("10.42.1.2:8080 "), "{from} to {to}");
        }
    };
    engine.apply(&[web_with_local_policy(&ENDPOINTS[..1])]);
    assert_inside_clients_served();
    for to in ["10.99.0.1:30080", EXTERNAL] {
        assert_eq!(
            net.request("outside", to),
            "10.42.0.2:8080 from 10.99.0.9",
            "the local endpoint sees the client's address"
        );
    }
    let mut connection = net.connect_to_server("outside", "10.99.0.1:30080", &local_pod);

    engine.apply(&[ServicePort { retired: web(&ENDPOINTS[..1]).endpoints, ..web_with_local_policy(&[]) }]);
    assert_inside_clients_served();
    assert!(is_dropped(&net, "10.99.0.1:30080") && is_dropped(&net, EXTERNAL));
    connection.shutdown(Shutdown::Write).expect("half-closed");
    let mut answer = String::new();
    connection.read_to_string(&mut answer).expect("the open connection continues");
    assert_eq!(answer, "10.42.0.2:8080 from 10.99.0.9");

    // Clients on other nodes, and pods that use the address of their node, count as inside.
    engine.apply_with_nodes(&[web_with_local_policy(&[])], &[IpAddr::from([10, 99, 0, 9])]);
    assert!(net.request("outside", "10.99.0.1:30080").starts_with("10.42.1.2:8080 "));

    // A Service without any endpoint refuses all clients at once.
    engine.apply(&[web(&[])]);
    for from in ["outside", "pod2", "node"] {
        let refused = net.try_request(from, "10.99.0.1:30080").expect_err("refused");
        assert_eq!(refused.kind(), ErrorKind::ConnectionRefused, "{from}");
    }
    engine.stop();
    drop((local_pod, remote_pod));
}

#[test]
fn a_local_external_policy_applies_to_datagrams() {
    let Some(net) = network_with_external_address() else { return };
    let local_pod = net.echo("pod1", "10.42.0.2:8080");
    let remote_pod = net.echo("pod3", "10.42.1.2:8080");
    let engine = net.engine();
    let request = |from: &str, to: &str, timeout| {
        let client = net.in_namespace(from, || UdpSocket::bind("0.0.0.0:0").expect("bound"));
        client.set_read_timeout(Some(timeout)).expect("a timeout");
        client.send_to(b"who?", to).expect("sent");
        let mut answer = [0; 64];
        let length = client.recv(&mut answer)?;
        Ok::<_, std::io::Error>(String::from_utf8_lossy(&answer[..length]).into_owned())
    };
    let answer = |from: &str, to: &str| request(from, to, Duration::from_secs(10)).expect("answered");
    let udp = |port: ServicePort| ServicePort { protocol: Protocol::Udp, ..port };
    engine.apply(&[udp(web_with_local_policy(&ENDPOINTS[..1]))]);
    for to in ["10.99.0.1:30080", EXTERNAL] {
        assert!(answer("outside", to).starts_with("who? 10.42.0.2:8080 "), "{to}");
        assert!(answer("pod2", to).starts_with("who? 10.42.1.2:8080 "), "{to}");
    }
    engine.apply(&[udp(web_with_local_policy(&[]))]);
    for to in ["10.99.0.1:30080", EXTERNAL] {
        let dropped = request("outside", to, REPLY_TIMEOUT).expect_err("there is no local endpoint");
        assert_eq!(dropped.kind(), ErrorKind::WouldBlock, "{to}");
        assert!(answer("pod2", to).starts_with("who? 10.42.1.2:8080 "), "{to}");
    }
    assert!(answer("node", "127.0.0.1:30080").starts_with("who? 10.42.1.2:8080 "));
    engine.stop();
    drop((local_pod, remote_pod));
}
