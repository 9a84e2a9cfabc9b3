//! Lifecycle hooks of containers.

use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::TestCluster;

fn spec_with_hooks(lifecycle: Value) -> Value {
    let container = json!({"name": "web", "image": "nginx", "lifecycle": lifecycle});
    json!({"terminationGracePeriodSeconds": 30, "containers": [container]})
}

async fn bind_pod(lifecycle: Value) -> TestCluster {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.on_exec("broken", 2, "no");
    cluster.bind("a", spec_with_hooks(lifecycle));
    cluster
}

async fn run_pod(lifecycle: Value) -> TestCluster {
    let cluster = bind_pod(lifecycle).await;
    cluster.until_running("a").await;
    cluster
}

fn delete(cluster: &TestCluster) {
    cluster.runtime.take_calls();
    cluster.delete_gracefully("a");
}

#[tokio::test(start_paused = true)]
async fn sigterm_follows_the_pre_stop_hook() {
    let cluster = run_pod(json!({"preStop": {"exec": {"command": ["drain"]}}})).await;
    delete(&cluster);
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    let expected = ["exec uid-1 web.0: drain", "signal_container uid-1 web.0 15", "remove_sandbox uid-1"];
    assert_eq!(cluster.runtime.take_calls(), expected);
    cluster.stop().await;
}

/// A pod that a Service selects gets SIGTERM only after the proxies have dropped it.
#[tokio::test(start_paused = true)]
async fn services_drop_the_pod_before_sigterm() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let metadata = json!({"namespace": "default", "name": "web"});
    let spec = json!({"selector": {"app": "web"}});
    cluster.put(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}));
    let uid = cluster.bind("a", spec_with_hooks(json!({})));
    cluster.update_pod("a", |pod| pod.set(&["metadata", "labels"], json!({"app": "web"})));
    cluster.until("the Service", |cluster| !cluster.services.list().is_empty()).await;
    cluster.until_running("a").await;
    delete(&cluster);
    let deleted = tokio::time::Instant::now();
    cluster.until("removal", |cluster| cluster.pod("a").is_none()).await;
    assert!(deleted.elapsed() >= std::time::Duration::from_millis(500));
    let expected = [format!("signal_container {uid} web.0 15"), format!("remove_sandbox {uid}")];
    assert_eq!(cluster.runtime.take_calls(), expected);
    cluster.stop().await;
}

/// A run that outlasts its hook's grace still gets SIGTERM, and two more seconds.
#[tokio::test(start_paused = true)]
async fn pre_stop_is_limited_by_the_grace_period() {
    let sent = |signal: i32| format!("signal_container uid-1 web.0 {signal}");
    let removed = "remove_sandbox uid-1".to_owned();
    for (behavior, expected) in [
        (Behavior::Run, vec![sent(15), removed.clone()]),
        (Behavior::IgnoreSignals, vec![sent(15), sent(9), removed]),
    ] {
        let cluster = TestCluster::start().await;
        cluster.runtime.add_image("nginx", behavior);
        cluster.bind("a", spec_with_hooks(json!({"preStop": {"sleep": {"seconds": 300}}})));
        cluster.until_running("a").await;
        delete(&cluster);
        let deleted = tokio::time::Instant::now();
        cluster.advance_seconds(25).await;
        assert_eq!(cluster.runtime.take_calls(), Vec::<String>::new());
        cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
        let min_seconds = if expected.len() == 3 { 32 } else { 30 };
        assert!(deleted.elapsed().as_secs() >= min_seconds, "{:?}", deleted.elapsed());
        assert_eq!(cluster.runtime.take_calls(), expected);
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn failed_hook_has_an_event_and_post_start_failure_stops_the_run() {
    let cluster = bind_pod(json!({"postStart": {"exec": {"command": ["broken"]}}})).await;
    let failed = "Warning FailedPostStartHook PostStartHook failed: command \"broken\" exited with 2";
    cluster.until(failed, |cluster| cluster.events().iter().any(|event| event.ends_with(failed))).await;
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"].as_u64() >= Some(1)).await;
    assert_eq!(cluster.condition("a", "Ready"), "False", "it never counts as running");
    cluster.stop().await;
    let cluster = run_pod(json!({"preStop": {"exec": {"command": ["broken"]}}})).await;
    delete(&cluster);
    cluster
        .until_event("1 Warning FailedPreStopHook PreStopHook failed: command \"broken\" exited with 2")
        .await;
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    cluster.stop().await;
}

/// Service meshes use this to start their proxy first.
#[tokio::test(start_paused = true)]
async fn container_is_not_running_before_its_post_start_succeeds() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let hook = json!({"postStart": {"sleep": {"seconds": 20}}});
    let containers =
        json!([{"name": "proxy", "image": "nginx", "lifecycle": hook}, {"name": "web", "image": "nginx"}]);
    let uid = cluster.bind("a", json!({"containers": containers}));
    cluster.advance_seconds(15).await;
    let starts = |cluster: &TestCluster| {
        let calls = cluster.runtime.take_calls().into_iter();
        calls.filter(|call| call.starts_with("start_container")).collect::<Vec<_>>()
    };
    assert_eq!(starts(&cluster), [format!("start_container {uid} proxy.0 nginx")]);
    let status = cluster.status("a");
    let first = &status["containerStatuses"][0];
    let output = (&status["phase"], &first["state"], &first["started"], &first["ready"]);
    let creating = json!({"waiting": {"reason": "ContainerCreating"}});
    assert_eq!(output, (&json!("Pending"), &creating, &json!(false), &json!(false)));
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    assert_eq!(starts(&cluster), [format!("start_container {uid} web.0 nginx")]);
    assert_eq!(cluster.status("a")["phase"], "Running");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn restarted_agent_treats_a_pending_post_start_as_done() {
    let mut cluster = bind_pod(json!({"postStart": {"sleep": {"seconds": 1000}}})).await;
    cluster.advance_seconds(10).await;
    assert_eq!(cluster.condition("a", "Ready"), "False");
    cluster.restart().await;
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    assert_eq!(cluster.container("a")["restartCount"], 0);
    cluster.stop().await;
}
