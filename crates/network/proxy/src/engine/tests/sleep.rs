//! Clients that wait for a sleeping workload.

use super::*;

#[test]
fn waiting_clients_outlast_a_handover() {
    let Some(net) = TestNetwork::new() else { return };
    let _server = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    engine.apply(&[ServicePort { may_sleep: true, is_dormant: true, ..web(&[]) }]);
    std::thread::scope(|scope| {
        // A pod waits in its handshake, and a client from outside after it.
        let pod = scope.spawn(|| net.request("pod2", "10.43.0.5:80"));
        let mut outside = net.connect("outside", "10.99.0.1:30080").expect("accepted");
        outside.write_all(b"who?").and_then(|()| outside.shutdown(Shutdown::Write)).expect("sent");
        engine.replace();
        engine.replace();
        engine.apply(&[ServicePort { may_sleep: true, ..web(&ENDPOINTS[..1]) }]);
        assert_eq!(std::io::read_to_string(outside).expect("an answer"), "10.42.0.2:8080 from 10.99.0.9");
        assert_eq!(pod.join().expect("an answer"), "10.42.0.2:8080 from 10.42.0.3");
    });
    engine.stop();
}
