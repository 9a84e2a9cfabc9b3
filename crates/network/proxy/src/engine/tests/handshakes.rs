//! What a client's `connect` says about the endpoints.

use std::net::TcpListener;

use super::*;

const CLIENTS: [(&str, &str); 4] = [
    ("pod2", "10.43.0.5:80"),
    ("pod2", "10.99.0.1:30080"),
    ("node", "10.43.0.5:80"),
    ("node", "127.0.0.1:30080"),
];

#[test]
fn a_client_is_refused_until_the_endpoint_listens_and_then_gets_one_connection() {
    let Some(net) = TestNetwork::new() else { return };
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    for (from, to) in CLIENTS {
        assert_eq!(
            net.connect(from, to).expect_err(to).kind(),
            ErrorKind::ConnectionRefused,
            "{from} to {to}"
        );
    }
    let server = net.in_namespace("pod1", || TcpListener::bind("10.42.0.2:8080").expect("bound"));
    for (from, to) in CLIENTS {
        let mut client = net.connect(from, to).expect("connected");
        let mut greeting = String::new();
        server.accept().expect("the proxy").0.write_all(b"hello").expect("sent");
        client.read_to_string(&mut greeting).expect("greeted");
        assert_eq!(greeting, "hello");
    }
    engine.stop();
}

#[test]
fn a_burst_of_clients_is_served() {
    let Some(net) = TestNetwork::new() else { return };
    let _server = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    std::thread::scope(|scope| {
        for (from, to) in CLIENTS.repeat(8) {
            let net = &net;
            scope.spawn(move || {
                (0..20).for_each(|_| assert!(net.request(from, to).starts_with("10.42.0.2:8080")))
            });
        }
    });
    engine.stop();
}

#[test]
fn without_the_log_group_clients_are_accepted_first() {
    let Some(net) = TestNetwork::new() else { return };
    let _other_reader = net
        .in_namespace("node", || PacketLog::bind(nft::log_group(IpFamily::V4)).expect("the group is free"));
    let _server = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    assert_eq!(net.request("pod2", "10.43.0.5:80"), "10.42.0.2:8080 from 10.42.0.3");
    engine.stop();
}
