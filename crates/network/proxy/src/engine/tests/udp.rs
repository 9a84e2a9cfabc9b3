//! UDP through the whole data path: source addresses of replies, and what happens to a flow when
//! its endpoint is removed.

use std::net::UdpSocket;
use std::time::Duration;

use xebec_service_routes::Protocol;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The Service 10.43.0.10:53 at node port 30053, with these endpoints.
fn dns(endpoints: &[(&str, bool)]) -> ServicePort {
    ServicePort {
        name: "kube-system/kube-dns:dns".to_owned(),
        protocol: Protocol::Udp,
        addresses: vec![address("10.43.0.10:53")],
        node_port: Some(30053),
        ..web(endpoints)
    }
}

const ENDPOINTS: [(&str, bool); 2] = [("10.42.0.2:5353", true), ("10.42.1.2:5353", false)];

/// A client with a connected socket, which accepts replies only from the address that it sent to.
fn client(net: &TestNetwork, from: &str, to: &str) -> UdpSocket {
    net.in_namespace(from, || {
        let socket = UdpSocket::bind("0.0.0.0:0").expect("bound");
        socket.connect(to).expect("connected");
        socket.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        socket
    })
}

fn exchange(client: &UdpSocket, question: &str) -> String {
    client.send(question.as_bytes()).expect("sent");
    receive(client).expect("answered in time")
}

fn receive(client: &UdpSocket) -> std::io::Result<String> {
    let mut answer = [0; 2048];
    let length = client.recv(&mut answer)?;
    Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
}

fn request(net: &TestNetwork, from: &str, to: &str) -> String {
    exchange(&client(net, from, to), "who?")
}

/// Covers every kind of client and address. An endpoint on this node sees the client's address.
#[test]
fn replies_come_from_the_requested_address() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.echo("pod1", "10.42.0.2:5353");
    let remote_pod = net.echo("pod3", "10.42.1.2:5353");
    let engine = net.engine();
    engine.apply(&[dns(&ENDPOINTS[..1])]);
    for (from, to, expected) in [
        ("pod2", "10.43.0.10:53", "10.42.0.3"),
        ("pod1", "10.43.0.10:53", "10.99.0.1"),
        ("node", "10.43.0.10:53", "10.99.0.1"),
        ("node", "127.0.0.1:30053", "10.99.0.1"),
        ("node", "10.99.0.1:30053", "10.99.0.1"),
        ("outside", "10.99.0.1:30053", "10.99.0.9"),
        ("pod2", "10.99.0.1:30053", "10.42.0.3"),
        ("pod3", "10.43.0.10:53", "10.42.1.2"),
    ] {
        assert_eq!(request(&net, from, to), format!("who? 10.42.0.2:5353 from {expected}"), "{from} to {to}");
    }
    engine.apply(&[dns(&ENDPOINTS[1..])]);
    assert_eq!(request(&net, "pod2", "10.43.0.10:53"), "who? 10.42.1.2:5353 from 10.42.0.3");
    assert_eq!(request(&net, "outside", "10.99.0.1:30053"), "who? 10.42.1.2:5353 from 10.99.0.1");
    engine.stop();
    drop((local_pod, remote_pod));
}

/// Many datagrams at once arrive whole and in order, whatever their size.
#[test]
fn a_burst_arrives_complete_and_in_order() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.echo("pod1", "10.42.0.2:5353");
    let engine = net.engine();
    engine.apply(&[dns(&ENDPOINTS[..1])]);
    let client = client(&net, "pod2", "10.43.0.10:53");
    for length in [4, 64, 1200, 1800] {
        let questions: Vec<String> = (0..50).map(|number| format!("{number:0length$}")).collect();
        for question in &questions {
            client.send(question.as_bytes()).expect("sent");
        }
        for question in &questions {
            assert_eq!(
                receive(&client).expect("answered"),
                format!("{question} 10.42.0.2:5353 from 10.42.0.3")
            );
        }
    }
    engine.stop();
    drop(local_pod);
}

/// A flow keeps its endpoint, moves when that is removed, and is refused when there is none.
#[test]
fn a_flow_keeps_its_endpoint_until_that_is_removed() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.echo("pod1", "10.42.0.2:5353");
    let remote_pod = net.echo("pod3", "10.42.1.2:5353");
    let engine = net.engine();
    engine.apply(&[dns(&ENDPOINTS)]);
    let client = client(&net, "pod2", "10.43.0.10:53");
    let first = exchange(&client, "who?");
    for _ in 0..20 {
        assert_eq!(exchange(&client, "who?"), first);
    }
    let (remaining, expected) = match first.contains("10.42.0.2") {
        true => (&ENDPOINTS[1..], "who? 10.42.1.2:5353 from 10.42.0.3"),
        false => (&ENDPOINTS[..1], "who? 10.42.0.2:5353 from 10.42.0.3"),
    };
    engine.apply(&[dns(remaining)]);
    assert_eq!(exchange(&client, "who?"), expected);
    engine.apply(&[dns(&[])]);
    // The socket reports the refusal of the first datagram at the next send or receive.
    client.send(b"who?").expect("sent");
    assert_eq!(
        receive(&client).expect_err("the Service has no endpoints").kind(),
        ErrorKind::ConnectionRefused
    );
    engine.apply(&[dns(remaining)]);
    assert_eq!(exchange(&client, "who?"), expected, "the flow recovers");
    engine.stop();
    drop((local_pod, remote_pod));
}

/// An endpoint that refuses costs the client one datagram.
#[test]
fn a_flow_leaves_a_refusing_endpoint() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.echo("pod1", "10.42.0.2:5353");
    let engine = net.engine();
    engine.apply(&[dns(&[ENDPOINTS[0], ("10.42.0.2:9", true)])]);
    let client = client(&net, "pod2", "10.43.0.10:53");
    client.set_read_timeout(Some(Duration::from_millis(200))).expect("a timeout");
    let mut lost = 0;
    loop {
        client.send(b"who?").expect("sent");
        match receive(&client) {
            Ok(answer) => break assert_eq!(answer, "who? 10.42.0.2:5353 from 10.42.0.3"),
            Err(_) => lost += 1,
        }
        assert!(lost < 3, "the flow was not moved");
    }
    engine.stop();
    drop(local_pod);
}

/// A thousand clients have a flow each; all get replies, and both endpoints have their share.
#[test]
fn a_thousand_flows_spread_over_the_endpoints() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.echo("pod1", "10.42.0.2:5353");
    let remote_pod = net.echo("pod3", "10.42.1.2:5353");
    let engine = net.engine();
    engine.apply(&[dns(&ENDPOINTS)]);
    let answers: Vec<String> = (0..1000).map(|_| request(&net, "pod2", "10.43.0.10:53")).collect();
    let local_count = answers.iter().filter(|answer| answer.contains("10.42.0.2")).count();
    assert!((400..600).contains(&local_count), "{local_count} of 1000");
    engine.stop();
    drop((local_pod, remote_pod));
}
