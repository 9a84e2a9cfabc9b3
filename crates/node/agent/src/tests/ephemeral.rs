//! Ephemeral containers.

use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

async fn cluster_with_pod(spec: Value) -> (TestCluster, String) {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("run", Behavior::Run);
    let uid = cluster.bind("a", spec);
    cluster.until("a status", |cluster| cluster.container("a").is_object()).await;
    (cluster, uid)
}

fn add_debugger(cluster: &TestCluster, target: Option<&str>) {
    let container = json!({"name": "debug", "image": "run", "targetContainerName": target, "tty": true});
    cluster.update_pod("a", |pod| pod.set(&["spec", "ephemeralContainers"], json!([container])));
}

fn debugger(cluster: &TestCluster) -> Value {
    cluster.status("a")["ephemeralContainerStatuses"][0].clone()
}

async fn until_debugger(cluster: &TestCluster, state: &str) {
    cluster.until(state, |cluster| debugger(cluster)["state"][state].is_object()).await;
}

#[tokio::test(start_paused = true)]
async fn ephemeral_container_runs_once_and_leaves_the_pod_alone() {
    let mut spec = single_container("run", "Always");
    spec["automountServiceAccountToken"] = true.into();
    let (mut cluster, uid) = cluster_with_pod(spec).await;
    cluster.until_running("a").await;
    add_debugger(&cluster, Some("web"));
    until_debugger(&cluster, "running").await;
    let spec = cluster.runtime.container_spec(&uid, "debug.0").expect("started");
    assert_eq!((spec.pid_namespace_of.as_deref(), spec.tty, spec.mounts), (Some("web.0"), true, Vec::new()));
    assert_eq!(debugger(&cluster)["ready"], false);

    cluster.runtime.exit(&uid, "debug.0", 1, false);
    until_debugger(&cluster, "terminated").await;
    cluster.restart().await;
    cluster.advance_seconds(30).await;
    let status = debugger(&cluster);
    assert_eq!((&status["state"]["terminated"]["exitCode"], &status["restartCount"]), (&json!(1), &json!(0)));
    assert_eq!(
        (&cluster.status("a")["phase"], cluster.condition("a", "Ready")),
        (&json!("Running"), json!("True"))
    );
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn ephemeral_container_does_not_return_in_a_new_sandbox() {
    let (cluster, uid) = cluster_with_pod(single_container("run", "Always")).await;
    add_debugger(&cluster, None);
    until_debugger(&cluster, "running").await;
    cluster.runtime.take_calls();
    cluster.runtime.lose_sandbox(&uid);
    until_debugger(&cluster, "terminated").await;
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    assert_eq!(debugger(&cluster)["state"]["terminated"]["reason"], "ContainerStatusUnknown");
    let calls = cluster.runtime.take_calls();
    assert!(!calls.iter().any(|call| call.contains("debug")), "{calls:?}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn ephemeral_container_starts_during_initialization_and_waits_for_its_target() {
    let mut spec = single_container("run", "Never");
    spec["initContainers"] = json!([{"name": "init", "image": "run"}]);
    let (cluster, uid) = cluster_with_pod(spec).await;
    add_debugger(&cluster, Some("web"));
    let cause =
        "targetContainerName: container \"web\" is not running: wait for it, or debug without a target";
    cluster.until(cause, |cluster| debugger(cluster)["state"]["waiting"]["message"] == cause).await;
    cluster.runtime.exit(&uid, "init.0", 0, false);
    until_debugger(&cluster, "running").await;

    cluster.runtime.exit(&uid, "web.0", 0, false);
    until_debugger(&cluster, "terminated").await;
    assert_eq!(
        cluster.status("a")["phase"],
        "Succeeded",
        "the debugger ends with the pod, and does not fail it"
    );
    cluster.stop().await;
}
