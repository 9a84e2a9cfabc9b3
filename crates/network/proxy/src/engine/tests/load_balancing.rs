//! Distribution of clients over endpoints, and client affinity.

use std::collections::HashMap;
use std::time::Duration;

use super::*;

const CONNECTIONS: u32 = 10_000;
/// The value that chi-square with three degrees of freedom exceeds once in ten thousand runs.
const CHI_SQUARE: f64 = 21.1;

const FOUR_ENDPOINTS: [(&str, bool); 4] = [
    ("10.42.0.2:8080", true),
    ("10.42.0.3:8080", true),
    ("10.42.1.2:8080", false),
    ("10.42.1.2:8081", false),
];

fn four_servers(net: &TestNetwork) -> [test_network::TcpTestServer; 4] {
    let hosts = ["pod1", "pod2", "pod3", "pod3"];
    std::array::from_fn(|index| net.serve(hosts[index], FOUR_ENDPOINTS[index].0))
}

fn responding_endpoint(net: &TestNetwork, from: &str) -> String {
    let answer = net.request(from, "10.99.0.1:30080");
    answer.split(' ').next().expect("an address").to_owned()
}

#[test]
fn ten_thousand_connections_spread_evenly() {
    let Some(net) = TestNetwork::new() else { return };
    let servers = four_servers(&net);
    let engine = net.engine();
    engine.apply(&[web(&FOUR_ENDPOINTS)]);
    let mut counts: HashMap<String, u32> = HashMap::new();
    net.in_namespace("outside", || {
        for _ in 0..CONNECTIONS {
            let answer = test_network::request_here("10.99.0.1:30080").expect("answered");
            *counts.entry(answer.split(' ').next().expect("an address").to_owned()).or_default() += 1;
        }
    });
    let expected = f64::from(CONNECTIONS) / 4.0;
    let chi_square: f64 =
        counts.values().map(|count| (f64::from(*count) - expected).powi(2) / expected).sum();
    assert!(counts.len() == 4 && chi_square < CHI_SQUARE, "{chi_square}: {counts:?}");
    engine.stop();
    drop(servers);
}

/// With affinity a client keeps its endpoint when others are added, gets another when that is
/// removed, and is free again after the timeout.
#[test]
fn client_affinity_lasts_until_its_timeout() {
    let Some(net) = TestNetwork::new() else { return };
    let servers = four_servers(&net);
    let engine = net.engine();
    let sticky = |endpoints: &[(&str, bool)], seconds| ServicePort {
        affinity: Some(Duration::from_secs(seconds)),
        ..web(endpoints)
    };
    engine.apply(&[sticky(&FOUR_ENDPOINTS[1..], 3600)]);
    let first = responding_endpoint(&net, "outside");
    (0..20).for_each(|_| assert_eq!(responding_endpoint(&net, "outside"), first));
    engine.apply(&[sticky(&FOUR_ENDPOINTS, 3600)]);
    (0..20).for_each(|_| {
        assert_eq!(responding_endpoint(&net, "outside"), first, "a new endpoint does not move the client")
    });
    let others: Vec<(&str, bool)> =
        FOUR_ENDPOINTS.into_iter().filter(|(address, _)| *address != first).collect();
    engine.apply(&[sticky(&others, 3600)]);
    let second = responding_endpoint(&net, "outside");
    assert_ne!(second, first);
    (0..20).for_each(|_| assert_eq!(responding_endpoint(&net, "outside"), second));
    // With a timeout of zero every client is new.
    engine.apply(&[sticky(&FOUR_ENDPOINTS, 0)]);
    let reached: std::collections::HashSet<String> =
        (0..64).map(|_| responding_endpoint(&net, "outside")).collect();
    assert_eq!(reached.len(), 4);
    engine.stop();
    drop(servers);
}

/// An endpoint that is not ready gets no new connection, until it is ready again.
#[test]
fn an_endpoint_that_is_not_ready_gets_no_new_connection() {
    let Some(net) = TestNetwork::new() else { return };
    let servers = four_servers(&net);
    let engine = net.engine();
    for ready in [&FOUR_ENDPOINTS[..], &FOUR_ENDPOINTS[..1], &FOUR_ENDPOINTS[1..], &FOUR_ENDPOINTS[2..3]] {
        let retired = FOUR_ENDPOINTS.iter().filter(|endpoint| !ready.contains(endpoint));
        let retired = retired.map(|(text, local)| Endpoint { address: address(text), local: *local });
        engine.apply(&[ServicePort { retired: retired.collect(), ..web(ready) }]);
        let reached: std::collections::HashSet<String> =
            (0..64).map(|_| responding_endpoint(&net, "outside")).collect();
        assert_eq!(reached, ready.iter().map(|(address, _)| (*address).to_owned()).collect());
    }
    engine.stop();
    drop(servers);
}
