//! A worker that panics, or cannot read its pod, costs only that pod.

use tokio::time::Instant;
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

async fn until_fault(cluster: &TestCluster, cause: &str) {
    let is_reported = |condition: &Value| {
        let message = condition["message"].as_str().unwrap_or_default();
        condition["type"] == "Ready" && condition["status"] == "False" && message.contains(cause)
    };
    let conditions =
        |cluster: &TestCluster| cluster.status("a")["conditions"].as_array().cloned().unwrap_or_default();
    cluster.until("the condition", |cluster| conditions(cluster).iter().any(is_reported)).await;
    let is_event = |event: &String| event.contains("Warning PodWorkerFailed") && event.contains(cause);
    cluster.until("the event", |cluster| cluster.events().iter().any(is_event)).await;
}

/// Runs a pod's first container, and panics at the start of its second one.
async fn run_panicking_pod(cluster: &TestCluster) -> String {
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.add_image("bug", Behavior::Panic);
    let containers = json!([{"name": "web", "image": "nginx"}, {"name": "second", "image": "bug"}]);
    let uid = cluster.bind("a", json!({"containers": containers}));
    until_fault(cluster, "panicked").await;
    assert!(cluster.runtime.container_spec(&uid, "web.0").is_some());
    uid
}

#[tokio::test(start_paused = true)]
async fn panic_is_reported_and_the_worker_tries_again() {
    let cluster = TestCluster::start().await;
    run_panicking_pod(&cluster).await;
    cluster.bind("b", single_container("nginx", "Always"));
    cluster.until_running("b").await;
    cluster.runtime.add_image("bug", Behavior::Run);
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    assert_eq!(cluster.container("a")["restartCount"], 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn deletion_ends_the_containers_after_a_panic() {
    for is_forced in [true, false] {
        let cluster = TestCluster::start().await;
        let uid = run_panicking_pod(&cluster).await;
        cluster.advance_seconds(100).await;
        let deleted_at = Instant::now();
        if is_forced {
            assert!(cluster.api.store.remove("pods", "default", "a").is_some());
        } else {
            cluster.delete_gracefully("a");
        }
        let is_gone = |cluster: &TestCluster| {
            cluster.runtime.sandbox_spec(&uid).is_none() && cluster.pod("a").is_none()
        };
        cluster.until("the removal", is_gone).await;
        assert!(deleted_at.elapsed().as_secs() < 5, "{:?}", deleted_at.elapsed());
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn pod_that_fails_every_round_still_gets_its_grace_period_and_ends() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
    let uid = cluster.bind("a", single_container("stubborn", "Always"));
    cluster.until_running("a").await;
    cluster.update_pod("a", |pod| pod.set(&["spec", "hostname"], 7));
    until_fault(&cluster, "cannot read this pod").await;
    let _ = cluster.runtime.take_calls();
    let deleted_at = Instant::now();
    cluster.delete_gracefully("a");
    cluster.until("the removal", |cluster| cluster.pod("a").is_none()).await;
    assert!((30..40).contains(&deleted_at.elapsed().as_secs()), "{:?}", deleted_at.elapsed());
    let signal = |number: i32| format!("signal_container {uid} web.0 {number}");
    assert_eq!(cluster.runtime.take_calls(), [signal(15), signal(9), format!("remove_sandbox {uid}")]);
    cluster.stop().await;
}
