//! What the counts of traffic take on a busy node.

use xebec_tests::allocations::AllocationMeter;
use xebec_traffic::{
    Caller, ConnectionKey, ConnectionOutcome, ContainerKey, Protocol, RequestKey, RequestOutcome,
    ResourceUsage, Tally, TrafficHistory, TrafficQuery, Workload,
};

const START: u32 = 1_800_000_000;
const DAY: u32 = 24 * 3600;

/// The pod calls three Services, and answers an Ingress with three statuses.
fn add_busy_pod(history: &mut TrafficHistory, number: u32, now: u32) {
    let namespace = format!("application-{number}");
    let name = "application-server".to_owned();
    let workload =
        Workload { namespace: namespace.clone(), kind: "Deployment".to_owned(), name: name.clone() };
    for (service, status) in [("kube-dns", 200), ("application-database", 302), ("application-cache", 404)] {
        let connection = ConnectionKey {
            namespace: namespace.clone(),
            service: service.to_owned(),
            port: 80,
            protocol: Protocol::Tcp,
            caller: Caller::Workload(workload.clone()),
            outcome: ConnectionOutcome::Connected,
        };
        history.add_connections(connection, now, 1);
        let outcome = RequestOutcome { status, fault: None };
        let request =
            RequestKey { namespace: namespace.clone(), route: name.clone(), service: name.clone(), outcome };
        history.add_requests(request, now, Tally::from_count(1));
    }
    let container = ContainerKey { workload, pod: format!("{name}-7d9c8b6f5d-x2k4q"), container: name };
    history.add_usage(container, now, ResourceUsage::default());
}

#[test]
fn a_day_of_a_hundred_busy_pods_fits_into_five_mebibytes() {
    let meter = AllocationMeter::start();
    let mut history = TrafficHistory::default();
    // One round for each point that stays.
    for second in (0..DAY - 5400).step_by(1800).chain((DAY - 5400..=DAY).step_by(60)) {
        (0..100).for_each(|number| add_busy_pod(&mut history, number, START + second));
        history.trim(START + second);
    }
    assert!(meter.peak_bytes() < 5 << 20, "{} bytes", meter.peak_bytes());
    let report = history.report(&TrafficQuery { namespace: String::new(), seconds: DAY }, START + DAY);
    assert_eq!([report.connections.len(), report.requests.len(), report.usage.len()], [300, 300, 100]);
}
