//! Drains of the node, by hand and before a shutdown.

use std::time::Duration;

use tokio::time::Instant;
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

async fn run_pod(cluster: &TestCluster, name: &str, behavior: Behavior, mut spec: Value) -> String {
    cluster.runtime.add_image(name, behavior);
    let lifecycle = json!({"preStop": {"exec": {"command": ["flush"]}}});
    spec["containers"] = json!([{"name": "web", "image": name, "lifecycle": lifecycle}]);
    let uid = cluster.bind(name, spec);
    cluster.until_running(name).await;
    cluster.runtime.take_calls();
    uid
}

fn graceful_stop(uid: &str) -> Vec<String> {
    vec![format!("exec {uid} web.0: flush"), signal(uid, 15)]
}

fn signal(uid: &str, number: i32) -> String {
    format!("signal_container {uid} web.0 {number}")
}

#[tokio::test(start_paused = true)]
async fn pods_stop_by_priority_while_the_masters_are_away() {
    let mut cluster = TestCluster::start().await;
    let proxy =
        run_pod(&cluster, "proxy", Behavior::Run, json!({"priorityClassName": "system-node-critical"})).await;
    let dns =
        run_pod(&cluster, "dns", Behavior::Run, json!({"priorityClassName": "system-cluster-critical"}))
            .await;
    let slow =
        run_pod(&cluster, "slow", Behavior::IgnoreSignals, json!({"terminationGracePeriodSeconds": 200}))
            .await;
    cluster.api.stop().await;
    let start = Instant::now();
    assert_eq!(cluster.drains().drain().await, Ok(()));
    assert!(start.elapsed() >= Duration::from_secs(200));
    let expected = [graceful_stop(&slow), vec![signal(&slow, 9)], graceful_stop(&dns), graceful_stop(&proxy)];
    assert_eq!(cluster.runtime.take_calls(), expected.concat());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn agent_that_never_reached_a_master_still_gives_grace() {
    let mut cluster = TestCluster::start().await;
    let uid = run_pod(&cluster, "a", Behavior::IgnoreSignals, json!({})).await;
    cluster.api.stop().await;
    cluster.restart().await;
    // By now the pod has a worker from its record, which must neither signal nor restart it.
    cluster.advance_seconds(15).await;
    let start = Instant::now();
    assert_eq!(cluster.drains().drain().await, Ok(()));
    assert!(start.elapsed() >= Duration::from_secs(30));
    assert_eq!(cluster.runtime.take_calls(), [signal(&uid, 15), signal(&uid, 9)]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_cuts_grace_periods_to_its_window() {
    let cluster = TestCluster::start().await;
    for (name, priority) in [("a", 0), ("dns", 2_000_000_000)] {
        let spec = json!({"terminationGracePeriodSeconds": 600, "priority": priority});
        run_pod(&cluster, name, Behavior::IgnoreSignals, spec).await;
    }
    let start = Instant::now();
    cluster.announce_shutdown(Duration::from_secs(90));
    assert_eq!(cluster.drains().outcome().await, Ok(()));
    assert!((74..78).contains(&start.elapsed().as_secs()), "{:?}", start.elapsed());
    assert!(cluster.drains().resume().is_err_and(|error| error.contains("shutting down")));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn canceled_shutdown_completes_the_stop_and_restarts_without_backoff() {
    let cluster = TestCluster::start().await;
    run_pod(&cluster, "a", Behavior::IgnoreSignals, json!({})).await;
    run_pod(&cluster, "dns", Behavior::Run, json!({"priority": 2_000_000_000})).await;
    for restarts in 1..=3 {
        let start = Instant::now();
        cluster.announce_shutdown(Duration::from_micros(u64::MAX));
        cluster.until("unready", |cluster| cluster.condition("a", "Ready") == "False").await;
        cluster.drains().set_shutdown(None);
        cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
        assert_eq!(cluster.container("a")["restartCount"], restarts);
        assert!((30..45).contains(&start.elapsed().as_secs()), "{:?}", start.elapsed());
    }
    assert_eq!(cluster.container("dns")["restartCount"], 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn drain_outlasts_the_agent_but_not_a_reboot() {
    let mut cluster = TestCluster::start().await;
    let uid = run_pod(&cluster, "a", Behavior::Run, json!({"priority": 2_000_001_000})).await;
    assert_eq!(cluster.drains().drain().await, Ok(()));
    cluster.restart().await;
    cluster.bind("new", single_container("a", "Never"));
    for name in ["a", "new"] {
        cluster.until_state(name, "waiting", "NodeShutdown").await;
    }
    assert_eq!(cluster.runtime.take_calls(), graceful_stop(&uid));
    let reboot = |cluster: &TestCluster| {
        std::fs::write(cluster.config.data_dir.join("drained"), "an earlier boot").expect("a file");
        cluster.runtime.lose_sandbox(&uid);
    };
    cluster.restart_after(reboot).await;
    cluster.until_running("a").await;
    cluster.until_running("new").await;
    assert_eq!(cluster.container("a")["restartCount"], 1);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn interrupted_work_never_counts_as_succeeded() {
    for (policy, code, phase) in
        [("Never", 0, "Failed"), ("OnFailure", 0, "Failed"), ("OnFailure", 1, "Running")]
    {
        let cluster = TestCluster::start().await;
        let uid = run_pod(&cluster, "a", Behavior::IgnoreSignals, json!({"restartPolicy": policy})).await;
        cluster.announce_shutdown(Duration::from_secs(90));
        cluster.until("unready", |cluster| cluster.condition("a", "Ready") == "False").await;
        cluster.runtime.exit(&uid, "web.0", code, false);
        cluster.until("the exit", |cluster| cluster.container("a")["state"]["running"].is_null()).await;
        assert_eq!(cluster.status("a")["phase"], phase, "{policy} {code}");
        assert_eq!(cluster.status("a")["reason"] == "Terminated", phase == "Failed");
        cluster.stop().await;
    }
}
