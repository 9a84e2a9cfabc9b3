//! Ports that both a Service and the host use, and the senders that the node's tunnel accepts.

use std::net::UdpSocket;
use std::time::Duration;

use xebec_netlink::pod_tunnel;
use xebec_service_routes::Protocol;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(10);

/// `web` at node port 30080 and two external addresses. The first one is the node's own.
fn web_on_port_22() -> ServicePort {
    ServicePort {
        external_addresses: vec![address("10.99.0.1:22"), address("192.0.2.7:22")],
        ..web(&ENDPOINTS[..1])
    }
}

/// A Service cannot take over the node's SSH port, neither by an external address nor by a node
/// port. Once the host stops listening, the Service is served.
#[test]
fn tcp_ports_of_the_host_take_precedence() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let ssh = net.serve("node", "0.0.0.0:22");
    let daemon = net.serve("node", "10.99.0.1:30080");
    let engine = net.engine();
    engine.apply(&[web_on_port_22()]);
    for from in ["outside", "pod2", "pod3", "node"] {
        assert!(net.request(from, "10.99.0.1:22").starts_with("0.0.0.0:22 "), "{from} to the host's SSH");
        assert!(net.request(from, "10.99.0.1:30080").starts_with("10.99.0.1:30080 "), "{from} to its daemon");
    }
    assert!(
        net.request("pod2", "192.0.2.7:22").starts_with("10.42.0.2:8080 "),
        "an address that the host does not own is served"
    );
    assert!(
        net.request("node", "127.0.0.1:30080").starts_with("10.42.0.2:8080 "),
        "the daemon has one address"
    );
    drop((ssh, daemon));
    for to in ["10.99.0.1:22", "10.99.0.1:30080"] {
        net.request_until("outside", to, |answer| {
            answer.as_ref().is_ok_and(|answer| answer.starts_with("10.42.0.2:8080 "))
        });
    }
    engine.stop();
    drop(local_pod);
}

/// A server of the host that restarts gets its port back, although the proxy accepted a client.
#[test]
fn open_connections_do_not_keep_the_host_from_binding_their_port() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    engine.apply(&[web_on_port_22()]);
    let connection = net.connect_to_server("outside", "10.99.0.1:22", &local_pod);
    let ssh = net.serve("node", "0.0.0.0:22");
    assert!(net.request("outside", "10.99.0.1:22").starts_with("0.0.0.0:22 "));
    engine.stop();
    drop((local_pod, ssh, connection));
}

/// The same for UDP, which has no connections that would identify the host's traffic.
#[test]
fn udp_ports_of_the_host_take_precedence() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.echo("pod1", "10.42.0.2:8080");
    let daemon = net.echo("node", "0.0.0.0:22");
    let engine = net.engine();
    engine.apply(&[ServicePort { protocol: Protocol::Udp, ..web_on_port_22() }]);
    let request = |to: &str| {
        let client = net.in_namespace("outside", || UdpSocket::bind("10.99.0.9:0").expect("bound"));
        client.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        client.send_to(b"who?", to).expect("sent");
        let mut answer = [0; 64];
        let length = client.recv(&mut answer).expect("answered");
        String::from_utf8_lossy(&answer[..length]).into_owned()
    };
    assert!(request("10.99.0.1:22").starts_with("who? 0.0.0.0:22 "));
    assert!(
        request("10.99.0.1:30080").starts_with("who? 10.42.0.2:8080 "),
        "the host does not use this port"
    );
    engine.stop();
    drop((local_pod, daemon));
}

/// A tunnel packet with `payload` in the place of the frame.
fn tunnel_packet(network: u32, payload: &str) -> Vec<u8> {
    let header = [&[8, 0, 0, 0][..], &(network << 8).to_be_bytes()].concat();
    [&header, payload.as_bytes()].concat()
}

#[test]
fn the_tunnel_accepts_packets_from_nodes_only() {
    let Some(net) = TestNetwork::new() else { return };
    let tunnel = net.in_namespace("node", || UdpSocket::bind(("0.0.0.0", pod_tunnel::PORT)).expect("bound"));
    tunnel.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    let sender = net.in_namespace("outside", || UdpSocket::bind("10.99.0.9:0").expect("bound"));
    let send = |network, payload| {
        let to = (IpAddr::from([10, 99, 0, 1]), pod_tunnel::PORT);
        sender.send_to(&tunnel_packet(network, payload), to).expect("sent");
    };
    let receive = || {
        let mut packet = [0; 64];
        let length = tunnel.recv(&mut packet).expect("a packet arrives");
        String::from_utf8_lossy(&packet[8..length]).into_owned()
    };
    let engine = net.engine();
    engine.apply_with_nodes(&[], &[IpAddr::from([10, 99, 0, 7])]);
    send(pod_tunnel::NETWORK_ID, "from an unknown host");
    // Packets arrive in order: the first one was dropped.
    send(1, "for another tunnel");
    assert_eq!(receive(), "for another tunnel");
    engine.apply_with_nodes(&[], &[IpAddr::from([10, 99, 0, 9])]);
    send(pod_tunnel::NETWORK_ID, "from a node");
    assert_eq!(receive(), "from a node");
    engine.stop();
}
