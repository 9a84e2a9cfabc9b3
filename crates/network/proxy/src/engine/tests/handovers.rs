//! An engine is replaced again and again under traffic.

use std::net::{TcpListener, UdpSocket};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use xebec_service_routes::Protocol;

use super::*;
use crate::handover;

/// The first successor dies, and the second takes over.
pub(super) async fn replace(engine: Engine, ports: &[Arc<ServicePort>], node: &ProxyNode) -> Engine {
    let nft::TableSettings { services, pods, .. } = engine.settings;
    let states = [engine.pause()];
    let (abandoned, _) = UnixStream::pair().expect("sockets");
    handover::send(abandoned, &states).expect_err("nobody answers");
    let predecessor =
        async move { handover::send(handover::wait_for_successor().await, &states).expect("sent") };
    let ((), mut received) = futures::join!(predecessor, handover::receive(Duration::ZERO));
    let state = received.pop().expect("an engine");
    let routes = Routes::build(&Routes::default(), ports).on_node(node);
    let mut successor =
        Engine::resume(services, pods, shares(), Default::default(), state, routes).await.expect("resumed");
    successor.apply(ports, node).await.expect("applied");
    successor
}

#[test]
fn a_successor_tries_again_for_as_long_as_its_predecessor_lives() {
    let Some(net) = TestNetwork::new() else { return };
    let node = net.start_on_node(|| async {
        let predecessor = async {
            for _ in 0..10 {
                drop(handover::wait_for_successor().await);
            }
            handover::send(handover::wait_for_successor().await, &[EngineState::open(IpFamily::V4)?])
        };
        let predecessor = tokio::time::timeout(Duration::from_secs(30), predecessor);
        let (sent, received) = futures::join!(predecessor, handover::receive(Duration::ZERO));
        sent.expect("another attempt").expect("sent");
        assert_eq!(received.len(), 1);
        let dying = async { drop(handover::wait_for_successor().await) };
        let ((), received) = futures::join!(dying, handover::receive(Duration::ZERO));
        assert!(received.is_empty());
    });
    node.join().expect("no panic");
}

#[test]
fn no_byte_is_lost_or_repeated_while_the_receiver_lags() {
    let Some(net) = TestNetwork::new() else { return };
    let listener = net.in_namespace("pod1", || TcpListener::bind("10.42.0.2:8080").expect("bound"));
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    let client = net.connect("pod2", "10.43.0.5:80").expect("connected");
    let (server, _) = listener.accept().expect("accepted");
    let sent: Vec<u8> = (0..8_u32 << 20).flat_map(u32::to_be_bytes).collect();
    // The second direction runs after the first has ended.
    for (mut sender, mut receiver) in [(&client, &server), (&server, &client)] {
        std::thread::scope(|scope| {
            scope.spawn(|| {
                sender.write_all(&sent).and_then(|()| sender.shutdown(Shutdown::Write)).expect("sent")
            });
            for expected in sent.chunks(4 << 20) {
                engine.replace();
                let mut received = vec![0; expected.len()];
                receiver.read_exact(&mut received).expect("received");
                assert!(received == expected);
            }
            assert_eq!(receiver.read(&mut [0]).expect("the end"), 0);
        });
    }
    engine.stop();
}

#[test]
fn no_client_is_refused_and_each_keeps_its_endpoint() {
    let Some(net) = TestNetwork::new() else { return };
    let _servers = [net.serve("pod1", "10.42.0.2:8080"), net.serve("pod3", "10.42.1.2:8080")];
    let engine = net.engine();
    let sticky = ServicePort { affinity: Some(Duration::from_secs(600)), ..web(&ENDPOINTS) };
    engine.apply(&[sticky, ServicePort { protocol: Protocol::Udp, ..web(&ENDPOINTS[..1]) }]);
    let [server, client] = ["pod1", "pod2"]
        .map(|host| net.in_namespace(host, || UdpSocket::bind("0.0.0.0:8080").expect("bound")));
    server.set_read_timeout(Some(Duration::from_secs(10))).expect("a timeout");
    let udp_source =
        || client.send_to(b"x", "10.43.0.5:80").and_then(|_| server.recv_from(&mut [0])).expect("relayed");
    let first_source = udp_source();
    let net = &net;
    std::thread::scope(|scope| {
        let clients = [("pod2", "10.43.0.5:80"), ("outside", "10.99.0.1:30080")].map(|(from, to)| {
            scope.spawn(move || {
                assert_eq!(BTreeSet::from_iter((0..500).map(|_| net.request(from, to))).len(), 1)
            })
        });
        while clients.iter().any(|client| !client.is_finished()) {
            engine.replace();
        }
    });
    assert_eq!(udp_source(), first_source);
    engine.stop();
}
