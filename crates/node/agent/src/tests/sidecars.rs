//! Sidecars start before the main containers and stop after them.

use std::time::Duration;

use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::TestCluster;

fn spec(policy: &str, main: &str) -> Value {
    let sidecar = |name: &str| json!({"name": name, "image": "run", "restartPolicy": "Always"});
    json!({
        "restartPolicy": policy, "terminationGracePeriodSeconds": 30,
        "initContainers": [sidecar("log"), {"name": "once", "image": "once"}, sidecar("mesh")],
        "containers": [{"name": "web", "image": main}],
    })
}

async fn cluster() -> TestCluster {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("run", Behavior::Run);
    cluster.runtime.add_image("once", Behavior::Exit { code: 0, after: Duration::from_secs(1) });
    cluster
}

fn calls(cluster: &TestCluster, verb: &str) -> Vec<String> {
    let calls = cluster.runtime.take_calls().into_iter().filter(|call| call.starts_with(verb));
    calls.map(|call| call.split(' ').nth(2).expect("a run").to_owned()).collect()
}

#[tokio::test(start_paused = true)]
async fn sidecars_start_in_order_and_count_for_readiness() {
    let cluster = cluster().await;
    let mut spec = spec("Always", "run");
    let probe = json!({"exec": {"command": ["check"]}, "periodSeconds": 1});
    spec["initContainers"][2]["readinessProbe"] = probe;
    cluster.runtime.on_exec("check", 1, "");
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    assert_eq!(calls(&cluster, "start_container"), ["log.0", "once.0", "mesh.0", "web.0"]);
    let init = cluster.status("a")["initContainerStatuses"].clone();
    assert_eq!(
        (&init[0]["started"], &init[1]["state"]["terminated"]["reason"], &init[2]["ready"]),
        (&json!(true), &json!("Completed"), &json!(false))
    );
    assert_eq!(
        (cluster.condition("a", "Initialized"), cluster.condition("a", "Ready")),
        (json!("True"), json!("False"))
    );
    cluster.runtime.on_exec("check", 0, "");
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    cluster.runtime.exit(&uid, "log.0", 1, false);
    cluster
        .until("a restart", |cluster| cluster.status("a")["initContainerStatuses"][0]["restartCount"] == 1)
        .await;
    assert_eq!(cluster.container("a")["restartCount"], 0, "the main container keeps running");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn later_containers_wait_for_a_sidecar_to_start() {
    let cluster = cluster().await;
    cluster.runtime.on_exec("up", 1, "");
    let mut spec = spec("Always", "run");
    let probe = json!({"exec": {"command": ["up"]}, "periodSeconds": 1, "failureThreshold": 100});
    spec["initContainers"][0]["startupProbe"] = probe;
    cluster.bind("a", spec);
    cluster.advance_seconds(10).await;
    assert_eq!(calls(&cluster, "start_container"), ["log.0"]);
    let status = cluster.status("a");
    assert_eq!(
        (&status["phase"], &status["initContainerStatuses"][0]["started"]),
        (&json!("Pending"), &json!(false))
    );
    cluster.runtime.on_exec("up", 0, "");
    cluster.until_running("a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn sidecars_stop_last_in_reverse_order() {
    let cluster = cluster().await;
    cluster.bind("a", spec("Always", "run"));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    cluster.delete_gracefully("a");
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    assert_eq!(calls(&cluster, "signal_container"), ["web.0", "mesh.0", "log.0"]);
    cluster.stop().await;
}

/// The main container uses the whole grace period.
#[tokio::test(start_paused = true)]
async fn sidecars_get_sigterm_even_after_the_grace_period() {
    let cluster = cluster().await;
    cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
    cluster.bind("a", spec("Always", "stubborn"));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    cluster.delete_gracefully("a");
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    let calls = cluster.runtime.take_calls().into_iter().filter(|call| call.starts_with("signal_container"));
    let mut signals: Vec<String> =
        calls.map(|call| call.split(' ').skip(2).collect::<Vec<_>>().join(" ")).collect();
    assert_eq!(signals.remove(0), "web.0 15");
    signals.sort();
    assert_eq!(signals, ["log.0 15", "mesh.0 15", "web.0 9"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_finishes_with_its_main_containers() {
    let cluster = cluster().await;
    cluster.bind("a", spec("Never", "once"));
    cluster.until("succeeded", |cluster| cluster.status("a")["phase"] == "Succeeded").await;
    assert_eq!(calls(&cluster, "signal_container"), ["mesh.0", "log.0"]);
    let init = cluster.status("a")["initContainerStatuses"].clone();
    assert!(
        init[0]["state"]["terminated"].is_object() && init[2]["state"]["terminated"].is_object(),
        "{init}"
    );
    cluster.stop().await;
}
