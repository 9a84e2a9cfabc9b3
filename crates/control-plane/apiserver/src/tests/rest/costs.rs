//! Bounds the allocations of the most frequent requests. Unlike a time, their number does not depend on the machine.
//!
//! A change that exceeds a bound has made every such request slower. Lower a bound when a change allows it.

use xebec_json::json;
use xebec_tests::allocations::{AllocationMeter, CountingAllocator};

use super::*;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

const COLLECTION: &str = "/api/v1/namespaces/default/configmaps";
const REQUESTS: usize = 50;
const WATCHERS: usize = 20;

fn create(name: &str) -> TestRequest {
    let object = json!({"metadata": {"name": name}, "data": {"value": "x".repeat(400)}});
    TestRequest::new("POST", COLLECTION).json(&object)
}

const PODS: &str = "/api/v1/namespaces/default/pods";

/// The pod of the benchmark, which has 6 KB when it is stored.
fn create_pod(number: usize) -> TestRequest {
    let env: Vec<_> =
        (0..26).map(|index| json!({"name": format!("ITEM_{index}"), "value": "x".repeat(48)})).collect();
    let container = json!({
        "name": "web", "image": "web:1", "env": env, "ports": [{"containerPort": 8080}],
        "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}},
        "readinessProbe": {"httpGet": {"path": "/ready", "port": 8080}},
    });
    let pod = json!({"metadata": {"name": format!("p{number}")}, "spec": {"containers": [container]}});
    TestRequest::new("POST", PODS).json(&pod)
}

fn patch_status(number: usize) -> TestRequest {
    let status = r#"{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}"#;
    TestRequest::new("PATCH", &format!("{PODS}/p{number}/status"))
        .body("application/merge-patch+json", status)
}

/// The allocations for one request, and for its event to all watches. The first request fills the caches.
async fn allocations(
    rest: &RestFixture,
    watches: &mut [Body],
    request: impl Fn(usize) -> TestRequest,
) -> usize {
    let mut counts = Vec::new();
    for request in (0..=REQUESTS).map(request) {
        let meter = AllocationMeter::start();
        let response = rest.call(request).await;
        for watch in &mut *watches {
            watch.frame().await.expect("an event").expect("no error");
        }
        counts.push(meter.allocations());
        assert!(response.code < 300, "{}", response.text());
    }
    counts[1..].iter().sum::<usize>() / REQUESTS
}

#[tokio::test(start_paused = true)]
async fn frequent_requests_allocate_no_more_than_before() {
    let rest = RestFixture::new().await;
    let object = |method, number: usize| TestRequest::new(method, &format!("{COLLECTION}/c{number}"));
    let patch =
        |number| object("PATCH", number).body("application/merge-patch+json", r#"{"data":{"a":"b"}}"#);
    let creates = allocations(&rest, &mut [], |number| create(&format!("c{number}"))).await;
    let patches = allocations(&rest, &mut [], patch).await;
    let gets = allocations(&rest, &mut [], |number| object("GET", number)).await;
    let pods = allocations(&rest, &mut [], create_pod).await;
    let statuses = allocations(&rest, &mut [], patch_status).await;

    let mut watches = Vec::new();
    let path = format!("{COLLECTION}?watch=1&resourceVersion={}", rest.api.0.state().revision());
    for _ in 0..WATCHERS {
        let response = rest.router.clone().oneshot(TestRequest::new("GET", &path).request).await;
        watches.push(response.expect("infallible").into_body());
    }
    let watched = allocations(&rest, &mut watches, |number| create(&format!("w{number}"))).await;
    let events = watched.saturating_sub(creates).div_ceil(WATCHERS);

    let costs = [
        ("create", creates, 185),
        ("patch", patches, 220),
        ("get", gets, 85),
        ("event", events, 5),
        ("pod", pods, 690),
        ("status", statuses, 600),
    ];
    let is_bounded = |(_, count, bound): &(_, usize, usize)| (1..=*bound).contains(count);
    assert!(costs.iter().all(is_bounded), "allocations and their bounds: {costs:?}");
}
