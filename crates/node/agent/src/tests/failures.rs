//! Pods that the node fails, and termination messages of containers.

use std::fs;
use std::path::Path;

use xebec_json::{Value, json};
use xebec_runtime::MountSource;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

#[tokio::test(start_paused = true)]
async fn pod_fails_after_its_active_deadline() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let mut spec = single_container("nginx", "Always");
    spec["activeDeadlineSeconds"] = 60.into();
    cluster.bind("a", spec);
    cluster.until_running("a").await;
    cluster.advance_seconds(50).await;
    assert_eq!(cluster.status("a")["phase"], "Running");
    cluster.until("failed", |cluster| cluster.status("a")["phase"] == "Failed").await;
    cluster.until("ended", |cluster| cluster.container("a")["state"]["terminated"].is_object()).await;
    let message = "Pod was active on the node longer than the specified deadline";
    let status = cluster.status("a");
    assert_eq!((&status["reason"], &status["message"]), (&json!("DeadlineExceeded"), &json!(message)));
    cluster.until_event(&format!("1 Normal DeadlineExceeded {message}")).await;
    cluster.advance_seconds(100).await;
    assert_eq!(cluster.container("a")["restartCount"], 0, "nothing starts again");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_that_fails_early_has_no_waiting_containers() {
    let cluster = TestCluster::start().await;
    let mut spec = single_container("absent", "Always");
    spec["activeDeadlineSeconds"] = 60.into();
    cluster.bind("a", spec);
    cluster.until_state("a", "waiting", "ImagePullBackOff").await;
    cluster.until("failed", |cluster| cluster.status("a")["phase"] == "Failed").await;
    let message = "The container could not be located when the pod was terminated";
    let expected = json!({"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown", "message": message,
        "startedAt": null, "finishedAt": null}});
    assert_eq!(cluster.container("a")["state"], expected);
    assert_eq!(cluster.container("a")["restartCount"], 0);
    cluster.stop().await;
}

/// The agent that failed the pod knows the reason. The next one knows only its phase.
#[tokio::test(start_paused = true)]
async fn failed_pod_shows_the_exit_of_a_replaced_run() {
    for is_restarted in [false, true] {
        let mut cluster = TestCluster::start().await;
        cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
        cluster.runtime.add_image("two", Behavior::Run);
        let set_image = |cluster: &TestCluster, image: &str| {
            let containers = json!([{"name": "web", "image": image}]);
            cluster.update_pod("a", |pod| pod.set(&["spec", "containers"], containers));
        };
        let mut spec = single_container("stubborn", "Always");
        spec["activeDeadlineSeconds"] = 60.into();
        cluster.bind("a", spec);
        cluster.until_running("a").await;
        cluster.advance_seconds(50).await;
        set_image(&cluster, "two");
        cluster.until("failed", |cluster| cluster.status("a")["phase"] == "Failed").await;
        if is_restarted {
            cluster.restart().await;
            set_image(&cluster, "three");
        }
        cluster
            .until("ended", |cluster| cluster.container("a")["state"]["terminated"]["exitCode"] == 137)
            .await;
        cluster.advance_seconds(60).await;
        let container = cluster.container("a");
        assert_eq!((&container["image"], &container["restartCount"]), (&json!("stubborn"), &json!(0)));
        let changes = cluster.events().into_iter().filter(|event| event.contains("definition changed"));
        let expected = "1 Normal Killing Container web definition changed, will be restarted";
        assert_eq!(changes.collect::<Vec<_>>(), [expected], "restarted: {is_restarted}");
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn volume_over_its_limit_evicts_the_pod() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let mut spec = single_container("nginx", "Always");
    spec["volumes"] = json!([{"name": "cache", "emptyDir": {"sizeLimit": "64Ki"}}]);
    spec["containers"][0]["volumeMounts"] = json!([{"name": "cache", "mountPath": "/cache"}]);
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    let mounts = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").mounts;
    let MountSource::Bind(cache) = &mounts[0].source else { panic!("a folder of the host") };
    cluster.advance_seconds(10).await;
    assert_eq!(cluster.status("a")["phase"], "Running");
    fs::write(cache.join("large"), vec![1; 100 << 10]).expect("written");
    cluster.until("failed", |cluster| cluster.status("a")["phase"] == "Failed").await;
    let message = "Usage of EmptyDir volume \"cache\" exceeds the limit \"64Ki\". ";
    let status = cluster.status("a");
    assert_eq!((&status["reason"], &status["message"]), (&json!("Evicted"), &json!(message)));
    cluster.until_event(&format!("1 Warning Evicted {message}")).await;
    cluster.until("ended", |cluster| cluster.container("a")["state"]["terminated"].is_object()).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn critical_pod_is_not_evicted_for_its_volumes() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let mut spec = single_container("nginx", "Always");
    spec["priorityClassName"] = "system-cluster-critical".into();
    spec["volumes"] = json!([{"name": "cache", "emptyDir": {"sizeLimit": "64Ki"}}]);
    spec["containers"][0]["volumeMounts"] = json!([{"name": "cache", "mountPath": "/cache"}]);
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    let mounts = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").mounts;
    let MountSource::Bind(cache) = &mounts[0].source else { panic!("a folder of the host") };
    fs::write(cache.join("large"), vec![1; 100 << 10]).expect("written");
    cluster.advance_seconds(60).await;
    assert_eq!(cluster.status("a")["phase"], "Running");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn readiness_gate_controls_the_ready_condition() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let mut spec = single_container("nginx", "Always");
    spec["readinessGates"] = json!([{"conditionType": "example.com/gate"}]);
    cluster.bind("a", spec);
    cluster.until("ready containers", |cluster| cluster.condition("a", "ContainersReady") == "True").await;
    let ready = |cluster: &TestCluster| {
        let conditions = cluster.status("a")["conditions"].as_array().cloned().unwrap_or_default();
        conditions.into_iter().find(|condition| condition["type"] == "Ready").expect("the condition is set")
    };
    assert_eq!(
        (ready(&cluster)["reason"].clone(), ready(&cluster)["message"].clone()),
        (
            json!("ReadinessGatesNotReady"),
            json!("corresponding condition of pod readiness gate \"example.com/gate\" does not exist.")
        )
    );
    cluster.update_pod("a", |pod| {
        let mut status = pod.get(&["status"]).cloned().expect("a status");
        let gate = json!({"type": "example.com/gate", "status": "True"});
        status["conditions"].as_array_mut().expect("conditions").push(gate);
        pod.set(&["status"], status);
    });
    cluster.until("ready", |cluster| ready(cluster)["status"] == "True").await;
    cluster.stop().await;
}

/// Ends a container that has written these texts. Returns its termination message.
async fn termination_message(policy: &str, file: &str, log: &str, code: i32) -> Value {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let mut spec = single_container("nginx", "Never");
    spec["containers"][0]["terminationMessagePath"] = "/dev/termination-log".into();
    spec["containers"][0]["terminationMessagePolicy"] = policy.into();
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    let spec = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec");
    let mount = spec.mounts.iter().find(|mount| mount.target == Path::new("/dev/termination-log"));
    let MountSource::Bind(source) = &mount.expect("it is mounted").source else {
        panic!("a file of the host")
    };
    fs::write(source, file).expect("written");
    let lines = log.lines().map(|line| format!("2026-01-01T00:00:01.0Z stdout F {line}\n"));
    fs::write(&spec.log_path, lines.collect::<String>()).expect("written");
    cluster.runtime.exit(&uid, "web.0", code, false);
    cluster.until("ended", |cluster| cluster.container("a")["state"]["terminated"].is_object()).await;
    let message = cluster.container("a")["state"]["terminated"]["message"].clone();
    cluster.stop().await;
    message
}

#[tokio::test(start_paused = true)]
async fn termination_message_is_shown() {
    assert_eq!(termination_message("File", "no disk", "log", 1).await, "no disk");
    assert_eq!(termination_message("File", "", "log", 1).await, Value::Null);
    assert_eq!(termination_message("FallbackToLogsOnError", "", "one\ntwo", 1).await, "one\ntwo\n");
    assert_eq!(termination_message("FallbackToLogsOnError", "", "one\ntwo", 0).await, Value::Null);
    assert_eq!(termination_message("File", &"x".repeat(5000), "", 0).await, "x".repeat(4096));
}

#[tokio::test(start_paused = true)]
async fn old_runs_are_removed() {
    let cluster = TestCluster::start().await;
    let crash = Behavior::Exit { code: 1, after: std::time::Duration::from_secs(1) };
    cluster.runtime.add_image("crash", crash);
    let uid = cluster.bind("a", single_container("crash", "Always"));
    cluster.until("restarts", |cluster| cluster.container("a")["restartCount"] == 4).await;
    let kept: Vec<bool> =
        (0..5).map(|n| cluster.runtime.container_spec(&uid, &format!("web.{n}")).is_some()).collect();
    assert_eq!(kept, [false, false, false, true, true]);
    cluster.stop().await;
}
