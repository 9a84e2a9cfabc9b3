//! The effects of probes on a pod.

use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::TestCluster;

fn spec_with_probes(probes: Value) -> Value {
    let mut container = json!({"name": "web", "image": "nginx"});
    for (key, value) in probes.as_object().into_iter().flatten() {
        container[key] = value.clone();
    }
    json!({"containers": [container], "terminationGracePeriodSeconds": 30})
}

#[tokio::test(start_paused = true)]
async fn readiness_probe_changes_ready_both_ways() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.on_exec("check", 1, "not yet");
    cluster.bind(
        "a",
        spec_with_probes(json!({"readinessProbe": {"exec": {"command": ["check"]}, "periodSeconds": 1}})),
    );
    cluster.until_running("a").await;
    assert_eq!(
        (cluster.condition("a", "Ready"), cluster.container("a")["ready"].clone()),
        (json!("False"), json!(false))
    );
    for (code, ready) in [(0, "True"), (1, "False"), (0, "True")] {
        cluster.runtime.on_exec("check", code, "not now");
        cluster.until("a flip", |cluster| cluster.condition("a", "Ready") == ready).await;
    }
    assert_eq!(cluster.container("a")["restartCount"], 0, "readiness restarts nothing");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn liveness_failure_restarts_after_the_grace_period_of_the_probe() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::IgnoreSignals);
    let probe = json!({"exec": {"command": ["alive"]}, "periodSeconds": 1, "failureThreshold": 2,
        "terminationGracePeriodSeconds": 5});
    cluster.bind("a", spec_with_probes(json!({"livenessProbe": probe})));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    cluster.runtime.on_exec("alive", 1, "dead");
    cluster
        .until("SIGTERM", |cluster| {
            cluster.runtime.take_calls().contains(&"signal_container uid-1 web.0 15".into())
        })
        .await;
    cluster.advance_seconds(4).await;
    assert_eq!(cluster.container("a")["restartCount"], 0, "the 5 s grace period is not over");
    cluster.runtime.on_exec("alive", 0, "");
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    let container = cluster.container("a");
    assert_eq!(container["lastState"]["terminated"]["exitCode"], 137);
    assert!(container["state"]["running"].is_object());
    let killing = "1 Normal Killing Container web failed liveness probe, will be restarted";
    cluster.until_event(killing).await;
    let unhealthy = "2 Warning Unhealthy Liveness probe failed: dead";
    cluster.until_event(unhealthy).await;
    cluster.stop().await;
}

/// The signals and hooks of runs, in order.
fn stop_calls(cluster: &TestCluster) -> Vec<String> {
    let calls = cluster.runtime.take_calls().into_iter();
    calls.filter(|call| call.starts_with("signal_container") || call.ends_with("drain")).collect()
}

/// The probe's grace period does not apply when the pod is deleted: the pod has its own.
#[tokio::test(start_paused = true)]
async fn failed_run_gets_sigterm_once_and_is_killed_on_deletion() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::IgnoreSignals);
    let probe = json!({"exec": {"command": ["alive"]}, "periodSeconds": 1, "failureThreshold": 1});
    let hook = json!({"preStop": {"exec": {"command": ["drain"]}}});
    cluster.bind("a", spec_with_probes(json!({"livenessProbe": probe, "lifecycle": hook})));
    cluster.until_running("a").await;
    cluster.runtime.on_exec("alive", 1, "dead");
    cluster.until_event("1 Normal Killing Container web failed liveness probe, will be restarted").await;
    cluster.advance_seconds(1).await;
    cluster.delete_gracefully("a");
    cluster.advance_seconds(25).await;
    assert!(cluster.pod("a").is_some(), "the 30 s grace period is not over");
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    let expected =
        ["exec uid-1 web.0: drain", "signal_container uid-1 web.0 15", "signal_container uid-1 web.0 9"];
    assert_eq!(stop_calls(&cluster), expected);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn probe_failures_are_ignored_while_the_pod_ends() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::IgnoreSignals);
    let probe = json!({"exec": {"command": ["alive"]}, "periodSeconds": 1, "failureThreshold": 1});
    cluster.bind("a", spec_with_probes(json!({"livenessProbe": probe})));
    cluster.until_running("a").await;
    cluster.delete_gracefully("a");
    cluster.until_event("1 Normal Killing Stopping container web").await;
    // For example because the container closes its port first.
    cluster.runtime.on_exec("alive", 1, "dead");
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    let events = cluster.events();
    assert!(!events.iter().any(|event| event.contains("failed liveness probe")), "{events:?}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn event_mentions_a_restart_only_if_there_is_one() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.on_exec("alive", 1, "dead");
    let probe = json!({"exec": {"command": ["alive"]}, "periodSeconds": 1, "failureThreshold": 1});
    let mut spec = spec_with_probes(json!({"livenessProbe": probe}));
    spec["restartPolicy"] = "Never".into();
    cluster.bind("a", spec);
    cluster.until("failed", |cluster| cluster.status("a")["phase"] == "Failed").await;
    cluster.until_event("1 Normal Killing Container web failed liveness probe").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn probe_failures_are_ignored_for_a_replaced_run() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::IgnoreSignals);
    cluster.runtime.add_image("two", Behavior::Run);
    let probe = json!({"exec": {"command": ["alive"]}, "periodSeconds": 1, "failureThreshold": 1});
    cluster.bind("a", spec_with_probes(json!({"livenessProbe": probe})));
    cluster.until_running("a").await;
    cluster.update_pod("a", |pod| {
        let mut containers = pod.get(&["spec", "containers"]).cloned().expect("containers");
        containers[0]["image"] = "two".into();
        pod.set(&["spec", "containers"], containers);
    });
    cluster.until_event("1 Normal Killing Container web definition changed, will be restarted").await;
    cluster.runtime.on_exec("alive", 1, "dead");
    cluster.until_event("1 Warning Unhealthy Liveness probe failed: dead").await;
    cluster.runtime.on_exec("alive", 0, "");
    cluster.until("the new image", |cluster| cluster.container("a")["image"] == "two").await;
    assert_eq!(stop_calls(&cluster), ["signal_container uid-1 web.0 15", "signal_container uid-1 web.0 9"]);
    let events = cluster.events();
    assert!(!events.iter().any(|event| event.contains("failed liveness probe")), "{events:?}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn startup_probe_delays_the_other_probes() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.on_exec("started", 1, "");
    cluster.runtime.on_exec("alive", 1, "");
    let every_second = |command: &str| json!({"exec": {"command": [command]}, "periodSeconds": 1});
    let mut startup = every_second("started");
    startup["failureThreshold"] = 30.into();
    cluster.bind(
        "a",
        spec_with_probes(json!({"startupProbe": startup, "livenessProbe": every_second("alive")})),
    );
    cluster.until_running("a").await;
    cluster.advance_seconds(10).await;
    assert_eq!(
        (cluster.container("a")["restartCount"].clone(), cluster.condition("a", "Ready")),
        (json!(0), json!("False"))
    );
    cluster.runtime.on_exec("started", 0, "");
    cluster.runtime.on_exec("alive", 0, "");
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn restarted_agent_continues_from_the_reported_status() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let check =
        |command: &str| json!({"exec": {"command": [command]}, "periodSeconds": 1, "failureThreshold": 5});
    cluster
        .bind("a", spec_with_probes(json!({"startupProbe": check("up"), "readinessProbe": check("check")})));
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    let since = |cluster: &TestCluster| {
        let conditions = cluster.status("a")["conditions"].as_array().cloned().unwrap_or_default();
        conditions.into_iter().find(|c| c["type"] == "Ready").expect("a condition")["lastTransitionTime"]
            .clone()
    };
    let before = since(&cluster);
    // The startup probe is not repeated. The readiness probe may fail four times.
    cluster.runtime.on_exec("up", 1, "not any more");
    cluster.runtime.on_exec("check", 1, "not now");
    cluster.runtime.take_calls();
    cluster.restart().await;
    cluster.advance_seconds(3).await;
    assert_eq!((cluster.condition("a", "Ready"), since(&cluster)), (json!("True"), before));
    let calls = cluster.runtime.take_calls();
    assert!(calls.iter().any(|call| call.ends_with("check")), "{calls:?}");
    assert!(!calls.iter().any(|call| call.ends_with("up")), "{calls:?}");
    cluster.until("not ready", |cluster| cluster.condition("a", "Ready") == "False").await;
    cluster.restart().await;
    cluster.advance_seconds(3).await;
    assert_eq!(cluster.condition("a", "Ready"), "False", "the reported readiness is kept");
    assert_eq!(cluster.container("a")["started"], true);
    cluster.runtime.on_exec("check", 0, "");
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    cluster.stop().await;
}

/// The agent was killed after it reported the container as started, and before it reported it as ready.
#[tokio::test(start_paused = true)]
async fn started_container_without_readiness_probe_is_ready() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind(
        "a",
        spec_with_probes(json!({"startupProbe": {"exec": {"command": ["up"]}, "periodSeconds": 1}})),
    );
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    let mark_unready = |cluster: &TestCluster| {
        cluster.update_pod("a", |pod| {
            let mut statuses = pod.get(&["status", "containerStatuses"]).cloned().expect("statuses");
            statuses[0]["ready"] = false.into();
            pod.set(&["status", "containerStatuses"], statuses);
        });
    };
    cluster.restart_after(mark_unready).await;
    cluster.until("ready again", |cluster| cluster.container("a")["ready"] == true).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn exec_probe_runs_once_per_period_while_successes_are_counted() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.on_exec("check", 1, "not yet");
    let probe = json!({"exec": {"command": ["check"]}, "periodSeconds": 10, "successThreshold": 3});
    cluster.bind("a", spec_with_probes(json!({"readinessProbe": probe})));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    let tries = |cluster: &TestCluster| {
        cluster.runtime.take_calls().iter().filter(|call| call.ends_with("check")).count()
    };
    cluster.advance_seconds(30).await;
    let failed = tries(&cluster);
    assert!((3..=4).contains(&failed), "{failed}");
    cluster.runtime.on_exec("check", 0, "");
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    assert_eq!(tries(&cluster), 3);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn probe_that_cannot_run_does_not_count() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let probe = json!({"exec": {"command": ["check"]}, "periodSeconds": 5, "failureThreshold": 1});
    cluster.runtime.fail_execs(Some("disk full"));
    cluster.bind(
        "a",
        spec_with_probes(json!({"startupProbe": probe, "livenessProbe": probe, "readinessProbe": probe})),
    );
    cluster
        .until_event("1 Warning ProbeWarning Startup probe could not run: shim of pod uid-1: disk full")
        .await;
    cluster.runtime.fail_execs(None);
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    cluster.runtime.fail_execs(Some("disk full"));
    cluster.advance_seconds(30).await;
    assert_eq!(cluster.condition("a", "Ready"), "True");
    assert_eq!(stop_calls(&cluster), [""; 0]);
    cluster.stop().await;
}
