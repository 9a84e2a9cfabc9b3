//! A client that leaks connections, beside one that does not.

use std::net::TcpListener;

use super::*;

#[test]
fn leaked_connections_stop_only_their_tenant_also_after_a_handover() {
    for (greedy, [first, second]) in
        [("pod2", ["10.43.0.5:80", "10.43.0.6:80"]), ("outside", ["10.99.0.1:30080", "10.99.0.1:30081"])]
    {
        let Some(net) = TestNetwork::new() else { return };
        let hanging = net.in_namespace("pod1", || TcpListener::bind("10.42.0.2:8080").expect("bound"));
        let _server = net.serve("pod3", "10.42.1.2:8080");
        let other = ServicePort {
            namespace: "other".to_owned(),
            addresses: vec![address("10.43.0.6:80")],
            node_port: Some(30081),
            ..web(&ENDPOINTS[1..])
        };
        let engine = net.engine();
        engine.apply(&[web(&ENDPOINTS[..1]), other]);
        let leak = |_| {
            let mut client = net.connect(greedy, first).expect("within the share");
            hanging.accept().expect("the proxy").0.write_all(b"x").expect("sent");
            client.read_exact(&mut [0]).expect("relayed");
            client
        };
        let leaked = Vec::from_iter((0..102).map(leak));
        for _ in 0..2 {
            for to in [first, second] {
                let refusal = net.connect(greedy, to).and_then(|mut it| it.read(&mut [0])).expect_err(to);
                assert!(
                    matches!(refusal.kind(), ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset),
                    "{refusal}"
                );
            }
            for modest in ["pod1", "node"] {
                assert!(net.request(modest, second).starts_with("10.42.1.2:8080"));
            }
            engine.replace();
        }
        drop(leaked);
        net.request_until(greedy, second, Result::is_ok);
        engine.stop();
    }
}
