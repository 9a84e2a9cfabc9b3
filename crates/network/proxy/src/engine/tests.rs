//! Tests of the whole data path on a real kernel. A node, two pods on it, a pod on another node and
//! a client outside the cluster each have a network namespace.

mod cluster_changes;
mod dnat_comparison;
mod external_traffic_policy;
mod further_ranges;
mod handovers;
mod handshakes;
mod host_ports;
mod host_settings;
mod load_balancing;
mod removed_endpoints;
mod sleep;
mod tenant_shares;
mod test_network;
mod udp;

use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr};

use xebec_service_routes::Endpoint;

use super::*;
use test_network::TestNetwork;

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// A single tenant gets 102 connections.
fn shares() -> ConnectionShares {
    ConnectionShares::new(136, Default::default())
}

/// The Service 10.43.0.5:80 at node port 30080, with these endpoints.
fn web(endpoints: &[(&str, bool)]) -> ServicePort {
    let endpoints: Vec<_> =
        endpoints.iter().map(|(text, local)| Endpoint { address: address(text), local: *local }).collect();
    ServicePort {
        name: "default/web:".to_owned(),
        addresses: vec![address("10.43.0.5:80")],
        node_port: Some(30080),
        outside_endpoints: endpoints.clone(),
        inside_endpoints: endpoints.clone(),
        endpoints,
        ..ServicePort::default()
    }
}

const ENDPOINTS: [(&str, bool); 2] = [("10.42.0.2:8080", true), ("10.42.1.2:8080", false)];

/// Covers every kind of client and address, and the client address that the endpoint sees.
#[test]
fn connections_reach_endpoints_from_pods_the_host_and_outside() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let remote_pod = net.serve("pod3", "10.42.1.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    assert_eq!(net.request("pod2", "10.43.0.5:80"), "10.42.0.2:8080 from 10.42.0.3");
    assert_eq!(net.request("pod1", "10.43.0.5:80"), "10.42.0.2:8080 from 10.99.0.1", "a pod reaches itself");
    assert_eq!(net.request("node", "10.43.0.5:80"), "10.42.0.2:8080 from 10.99.0.1");
    assert_eq!(net.request("node", "127.0.0.1:30080"), "10.42.0.2:8080 from 10.99.0.1");
    assert_eq!(net.request("node", "10.99.0.1:30080"), "10.42.0.2:8080 from 10.99.0.1");
    assert_eq!(
        net.request("outside", "10.99.0.1:30080"),
        "10.42.0.2:8080 from 10.99.0.9",
        "the source is preserved"
    );
    assert_eq!(net.request("pod3", "10.99.0.1:30080"), "10.42.0.2:8080 from 10.42.1.2");
    assert_eq!(
        net.request("pod1", "10.99.0.1:30080"),
        "10.42.0.2:8080 from 10.99.0.1",
        "hairpin by node port"
    );
    assert_eq!(net.request("pod2", "10.99.0.1:30080"), "10.42.0.2:8080 from 10.42.0.3");
    engine.apply(&[web(&ENDPOINTS[1..])]);
    assert_eq!(net.request("pod2", "10.43.0.5:80"), "10.42.1.2:8080 from 10.42.0.3");
    net.ip_in("node", "route add 10.42.2.2/32 dev outside");
    net.ip_in("outside", "addr add 10.42.2.2/32 dev eth0");
    net.ip_in("outside", "route add 10.43.0.5/32 via 10.99.0.1 src 10.42.2.2");
    assert_eq!(
        net.request("outside", "10.43.0.5:80"),
        "10.42.1.2:8080 from 10.99.0.1",
        "replies to a pod of a third node would not pass this node"
    );
    assert_eq!(net.request("outside", "10.99.0.1:30080"), "10.42.1.2:8080 from 10.99.0.1");
    engine.stop();
    drop((local_pod, remote_pod));
}

/// Only connections to other hosts may appear in the connection tracking table, which costs time
/// and has a limit.
#[test]
fn the_kernel_tracks_no_connection_to_a_pod() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let remote_pod = net.serve("pod3", "10.42.1.2:8080");
    let outside = net.serve("outside", "10.99.0.9:7000");
    let engine = net.engine();
    let tracked = || {
        let count = || std::fs::read_to_string("/proc/sys/net/netfilter/nf_conntrack_count");
        net.in_namespace("node", count).expect("the kernel tracks connections").trim().to_owned()
    };
    for endpoint in ENDPOINTS {
        engine.apply(&[web(&[endpoint])]);
        for (from, to) in [("pod2", "10.43.0.5:80"), ("outside", "10.99.0.1:30080")] {
            net.request(from, to);
            assert_eq!(tracked(), "0", "{from} to {to}, {endpoint:?}");
        }
    }
    net.request("pod2", "10.99.0.9:7000");
    assert_eq!(tracked(), "1", "a pod's egress is masqueraded");
    engine.apply(&[web(&[("10.99.0.9:7000", false)])]);
    net.request("pod2", "10.43.0.5:80");
    assert_eq!(tracked(), "2", "a firewall must know a connection to another host");
    engine.stop();
    drop((local_pod, remote_pod, outside));
}

/// Whatever listens on the host, addresses of the Service network without a Service are refused.
#[test]
fn addresses_without_a_service_are_refused() {
    let Some(net) = TestNetwork::new() else { return };
    let daemon = net.serve("node", "0.0.0.0:9100");
    let engine = net.engine();
    engine.apply(&[web(&[])]);
    for from in ["pod2", "node"] {
        for to in ["10.43.0.5:80", "10.43.0.5:9100", "10.43.9.9:9100"] {
            assert_eq!(
                net.try_request(from, to).expect_err("refused").kind(),
                ErrorKind::ConnectionRefused,
                "{from} {to}"
            );
        }
    }
    assert_eq!(
        net.try_request("outside", "10.99.0.1:30080").expect_err("refused").kind(),
        ErrorKind::ConnectionRefused
    );
    assert!(
        net.request("outside", "10.99.0.1:9100").ends_with("from 10.99.0.9"),
        "host ports stay reachable"
    );
    engine.stop();
    drop(daemon);
}

#[test]
fn a_preferred_local_endpoint_serves_until_it_fails() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let remote_pod = net.serve("pod3", "10.42.1.2:8080");
    let engine = net.engine();
    engine.apply(&[ServicePort { prefers_local: true, ..web(&ENDPOINTS) }]);
    for _ in 0..16 {
        assert_eq!(net.request("outside", "10.99.0.1:30080"), "10.42.0.2:8080 from 10.99.0.9");
    }
    drop(local_pod);
    assert_eq!(net.request("outside", "10.99.0.1:30080"), "10.42.1.2:8080 from 10.99.0.1");
    engine.stop();
    drop(remote_pod);
}

/// An endpoint that refuses or never answers costs the client only time.
#[test]
fn a_dead_endpoint_is_skipped() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    net.ip_in("node", "route add 10.42.1.99/32 dev outside");
    let engine = net.engine();
    engine.apply(&[web(&[ENDPOINTS[0], ("10.42.0.3:8080", true), ("10.42.1.99:8080", false)])]);
    for _ in 0..8 {
        assert!(net.request("outside", "10.99.0.1:30080").starts_with("10.42.0.2:8080"));
    }
    engine.stop();
    drop(local_pod);
}

/// Covers an open connection whose Service is deleted, a pod's egress, and the cleanup at the end.
#[test]
fn open_connections_continue_and_the_cleanup_is_complete() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let outside = net.serve("outside", "10.99.0.9:7000");
    let before = net.node_state();
    let engine = net.engine();
    engine.apply(&[]);
    assert_eq!(net.request("pod2", "10.99.0.9:7000"), "10.99.0.9:7000 from 10.99.0.1");
    engine.apply(&[web(&ENDPOINTS[..1])]);
    let mut connection = net.connect_to_server("pod2", "10.43.0.5:80", &local_pod);
    assert_eq!(net.request("pod2", "10.43.0.5:80"), "10.42.0.2:8080 from 10.42.0.3");
    engine.apply(&[]);
    assert_eq!(
        net.try_request("pod2", "10.43.0.5:80").expect_err("gone").kind(),
        ErrorKind::ConnectionRefused
    );
    connection.write_all(b"two").expect("sent");
    connection.shutdown(Shutdown::Write).expect("half-closed");
    let mut answer = String::new();
    connection.read_to_string(&mut answer).expect("answered");
    assert_eq!(answer, "10.42.0.2:8080 from 10.42.0.3");
    engine.stop();
    assert_eq!(net.node_state(), before);
    net.in_namespace("node", || {
        remove_kernel_state("10.43.0.0/16".parse().expect("a network")).expect("the cleanup is idempotent")
    });
    drop((local_pod, outside));
}

/// The next change restores a flushed table.
#[test]
fn a_flushed_table_is_rebuilt() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[1..])]);
    net.in_namespace("node", || proxy_table(IpFamily::V4).delete().expect("removed"));
    engine.apply(&[web(&ENDPOINTS[..1]), ServicePort { node_port: Some(30081), ..web(&ENDPOINTS[..1]) }]);
    assert_eq!(net.request("outside", "10.99.0.1:30081"), "10.42.0.2:8080 from 10.99.0.9");
    engine.stop();
    drop(local_pod);
}

/// A client may also connect to an endpoint directly, from the same address as the proxy's
/// connection for it. Here the client uses every ephemeral port of its kernel.
#[test]
fn direct_connections_of_a_client_are_not_affected() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    let set_port_range = |host: &str, ports: &'static str| {
        let path = "/proc/sys/net/ipv4/ip_local_port_range";
        net.in_namespace(host, || std::fs::write(path, ports)).expect("a sysctl");
    };
    set_port_range("node", "40000 40001");
    set_port_range("pod2", "40000 40001");
    let direct_connections = [(); 2].map(|()| net.connect("pod2", "10.42.0.2:8080").expect("connected"));
    set_port_range("pod2", "32768 60999");
    for _ in 0..4 {
        assert_eq!(net.request("pod2", "10.43.0.5:80"), "10.42.0.2:8080 from 10.42.0.3");
    }
    for mut stream in direct_connections {
        stream.write_all(b"who?").expect("the connection is open");
        stream.shutdown(Shutdown::Write).expect("half-closed");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("answered");
        assert_eq!(answer, "10.42.0.2:8080 from 10.42.0.3");
    }
    engine.stop();
    drop(local_pod);
}

/// The proxy refuses to start if it would cut the node off from its neighbors.
#[test]
fn a_service_network_that_contains_a_node_network_is_refused() {
    let Some(net) = TestNetwork::new() else { return };
    net.ip_in("node", "addr add 10.43.7.1/24 dev outside");
    let before = net.node_state();
    let started = net.start_on_node(|| async {
        let network = |text: &str| text.parse().expect("a network");
        let started =
            Engine::start(network("10.43.0.0/16"), network("10.42.0.0/16"), shares(), Default::default())
                .await;
        let error = started.err().expect("it is refused").to_string();
        assert!(
            error.starts_with(
                "network 10.43.7.0/24 of interface outside is inside the Service network 10.43.0.0/16"
            ),
            "{error}"
        );
    });
    started.join().expect("no panic");
    assert_eq!(net.node_state(), before);
}

/// The proxy enables the reuse of ports in TIME-WAIT while it runs, and keeps a value that an
/// administrator set.
#[test]
fn ports_in_time_wait_are_reused() {
    let Some(net) = TestNetwork::new() else { return };
    let path = "/proc/sys/net/ipv4/tcp_tw_reuse";
    for (before, while_running) in [("2", "1"), ("0", "0")] {
        net.in_namespace("node", || std::fs::write(path, before).expect("a sysctl"));
        let read_sysctl = || net.in_namespace("node", || std::fs::read_to_string(path)).expect("a sysctl");
        let engine = net.engine();
        assert_eq!(read_sysctl().trim(), while_running);
        engine.stop();
        assert_eq!(read_sysctl().trim(), before);
    }
    // A proxy that was killed leaves its table and the sysctl.
    let services = "10.43.0.0/16".parse().expect("a network");
    net.in_namespace("node", || std::fs::write(path, "1").expect("a sysctl"));
    let clean_up = || net.in_namespace("node", || clean_up(services).expect("cleaned up"));
    let read_sysctl = || net.in_namespace("node", || std::fs::read_to_string(path)).expect("a sysctl");
    clean_up();
    assert_eq!(read_sysctl().trim(), "1", "without a table, the sysctl is left alone");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    clean_up();
    assert_eq!(read_sysctl().trim(), "2");
    engine.stop();
}

/// The capabilities of the proxy's pod suffice, although it is not privileged.
#[test]
fn net_admin_suffices_to_enable_port_reuse() {
    use caps::{CapSet, Capability};
    let Some(net) = TestNetwork::new() else { return };
    net.in_namespace("node", || {
        let capabilities = [Capability::CAP_NET_ADMIN, Capability::CAP_NET_BIND_SERVICE];
        caps::set(None, CapSet::Effective, &capabilities.into_iter().collect())
            .expect("capabilities can be dropped");
        let read_sysctl = || std::fs::read_to_string("/proc/sys/net/ipv4/tcp_tw_reuse").expect("a sysctl");
        assert_eq!(read_sysctl().trim(), "2");
        let time_wait_reuse = TimeWaitReuse::enable();
        assert_eq!(read_sysctl().trim(), "1");
        drop(time_wait_reuse);
        assert_eq!(read_sysctl().trim(), "2");
    });
}

#[test]
fn a_proxy_that_cannot_ask_the_policies_does_not_start() {
    let Some(net) = TestNetwork::new() else { return };
    net.in_namespace("node", || {
        Engine::check_capabilities(IpFamily::V4).expect("root has them");
        caps::drop(None, caps::CapSet::Effective, caps::Capability::CAP_NET_RAW).expect("dropped");
        let error = Engine::check_capabilities(IpFamily::V4).expect_err("it lacks one");
        assert!(error.to_string().contains("is CAP_NET_RAW missing?"), "{error}");
    });
}

/// Firewalls flush every table, and network daemons drop unknown rules and routes.
#[test]
fn removed_kernel_state_is_restored_without_a_change() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    engine.apply(&[web(&ENDPOINTS[..1])]);
    let before = net.node_state();
    engine.restore_kernel_state();
    assert_eq!(net.node_state(), before, "intact state is unchanged");
    let services = "10.43.0.0/16".parse().expect("a network");
    net.in_namespace("node", || remove_kernel_state(services).expect("removed"));
    assert_ne!(net.node_state(), before);
    engine.restore_kernel_state();
    assert_eq!(net.node_state(), before);
    assert_eq!(net.request("pod2", "10.43.0.5:80"), "10.42.0.2:8080 from 10.42.0.3");
    assert_eq!(net.request("outside", "10.99.0.1:30080"), "10.42.0.2:8080 from 10.99.0.9");
    engine.stop();
    drop(local_pod);
}

/// All Services fit into one batch, and one more Service adds one element.
#[test]
fn ten_thousand_services_fit() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let engine = net.engine();
    let many: Vec<ServicePort> = (1..=10_000_u32)
        .map(|number| {
            let ip = IpAddr::from((u32::from_be_bytes([10, 43, 64, 0]) + number).to_be_bytes());
            ServicePort { addresses: vec![SocketAddr::new(ip, 80)], node_port: None, ..web(&ENDPOINTS[..1]) }
        })
        .collect();
    engine.apply(&many);
    assert_eq!(net.request("pod2", "10.43.64.1:80"), "10.42.0.2:8080 from 10.42.0.3");
    let one_more = [many, vec![web(&ENDPOINTS[..1])]].concat();
    engine.apply(&one_more);
    assert_eq!(net.request("pod2", "10.43.0.5:80"), "10.42.0.2:8080 from 10.42.0.3");
    engine.apply(&one_more[10_000..]);
    let error = net.try_request("pod2", "10.43.64.1:80").expect_err("gone");
    assert_eq!(error.kind(), ErrorKind::ConnectionRefused);
    engine.stop();
    drop(local_pod);
}
