//! Containers that exit by themselves or are stopped.

use std::time::Duration;

use expect_test::expect;
use xebec_json::json;
use xebec_runtime::Runtime;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

fn exits(code: i32, seconds: u64) -> Behavior {
    Behavior::Exit { code, after: Duration::from_secs(seconds) }
}

#[tokio::test(start_paused = true)]
async fn failing_container_restarts_with_backoff() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("crash", exits(3, 1));
    cluster.bind("a", single_container("crash", "Always"));
    let mut seen = Vec::new();
    for restarts in 1..5 {
        let condition = |cluster: &TestCluster| {
            cluster.container("a")["restartCount"] == restarts
                && cluster.container("a")["state"]["waiting"].is_object()
        };
        cluster.until("a restart", condition).await;
        seen.push(cluster.container("a")["state"]["waiting"]["message"].clone());
    }
    let back_off =
        |pause| json!(format!("back-off {pause} restarting failed container=web pod=a_default(uid-1)"));
    assert_eq!(seen, ["10s", "20s", "40s", "1m20s"].map(back_off));
    expect![[r#"
        {
          "containerID": "xebec://0eadaf7ba40c4674d94c13e961fc3e22168a4f68877e7473ac8d09033cbbc524",
          "image": "crash",
          "imageID": "sha256:0000000000000000000000000000000000000000000000000000000000000000",
          "lastState": {
            "terminated": {
              "containerID": "xebec://0eadaf7ba40c4674d94c13e961fc3e22168a4f68877e7473ac8d09033cbbc524",
              "exitCode": 3,
              "finishedAt": "2026-01-01T00:01:15Z",
              "reason": "Error",
              "startedAt": "2026-01-01T00:01:14Z"
            }
          },
          "name": "web",
          "ready": false,
          "resources": {},
          "restartCount": 4,
          "started": false,
          "state": {
            "waiting": {
              "message": "back-off 1m20s restarting failed container=web pod=a_default(uid-1)",
              "reason": "CrashLoopBackOff"
            }
          }
        }"#]]
    .assert_eq(&serde_json::to_string_pretty(&cluster.container("a")).expect("json"));
    assert_eq!(
        (cluster.status("a")["phase"].clone(), cluster.condition("a", "Ready")),
        (json!("Running"), json!("False"))
    );
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn restart_policy_decides_the_final_phase() {
    let cluster = TestCluster::start().await;
    for (image, code) in [("good", 0), ("bad", 1)] {
        cluster.runtime.add_image(image, exits(code, 1));
    }
    let cases =
        [("Never", "good", "Succeeded"), ("Never", "bad", "Failed"), ("OnFailure", "good", "Succeeded")];
    for (number, (policy, image, _)) in cases.iter().enumerate() {
        cluster.bind(&format!("p{number}"), single_container(image, policy));
    }
    cluster.advance_seconds(100).await;
    for (number, (policy, image, phase)) in cases.iter().enumerate() {
        let name = format!("p{number}");
        let container = cluster.container(&name);
        let reason = if *image == "good" { "Completed" } else { "Error" };
        assert_eq!(cluster.status(&name)["phase"], *phase, "{policy} {image}");
        assert_eq!(container["state"]["terminated"]["reason"], reason, "{policy} {image}");
        assert_eq!(container["restartCount"], 0, "{policy} {image}");
    }
    cluster.bind("again", single_container("bad", "OnFailure"));
    cluster.until_state("again", "waiting", "CrashLoopBackOff").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn out_of_memory_kill_is_shown() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let uid = cluster.bind("a", single_container("nginx", "Never"));
    cluster.until_running("a").await;
    cluster.runtime.exit(&uid, "web.0", 137, true);
    cluster.until_state("a", "terminated", "OOMKilled").await;
    assert_eq!(cluster.container("a")["state"]["terminated"]["exitCode"], 137);
    let restarting = cluster.bind("b", single_container("nginx", "Always"));
    cluster.until_running("b").await;
    cluster.runtime.exit(&restarting, "web.0", 137, true);
    cluster.until("a restart", |cluster| cluster.container("b")["restartCount"] == 1).await;
    assert_eq!(cluster.container("b")["lastState"]["terminated"]["reason"], "OOMKilled");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn deleted_pod_gets_sigterm_then_sigkill_then_is_removed() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
    let graceful = cluster.bind("nginx", single_container("nginx", "Always"));
    let ignoring = cluster.bind("stubborn", single_container("stubborn", "Always"));
    cluster.until_running("nginx").await;
    cluster.until_running("stubborn").await;
    cluster.runtime.take_calls();
    for name in ["nginx", "stubborn"] {
        cluster.delete_gracefully(name);
    }
    cluster.until("removal after SIGTERM", |cluster| cluster.pod("nginx").is_none()).await;
    cluster.advance_seconds(20).await;
    assert!(cluster.pod("stubborn").is_some(), "the 30 s grace period is not over");
    cluster.until("removal after SIGKILL", |cluster| cluster.pod("stubborn").is_none()).await;
    let calls = cluster.runtime.take_calls();
    let calls_for = |uid: &str| calls.iter().filter(|call| call.contains(uid)).cloned().collect::<Vec<_>>();
    let signal = |uid: &str, signal: i32| format!("signal_container {uid} web.0 {signal}");
    let removal = |uid: &str| format!("remove_sandbox {uid}");
    assert_eq!(calls_for(&graceful), [signal(&graceful, 15), removal(&graceful)]);
    assert_eq!(calls_for(&ignoring), [signal(&ignoring, 15), signal(&ignoring, 9), removal(&ignoring)]);
    assert!(!cluster.config.data_dir.join("logs").join(&graceful).exists());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn force_deleted_pod_is_killed_at_once() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
    let uid = cluster.bind("a", single_container("stubborn", "Always"));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    let gone = cluster.api.store.remove("pods", "default", "a");
    assert!(gone.is_some());
    cluster.until("removal", |cluster| cluster.runtime.sandbox_spec(&uid).is_none()).await;
    assert_eq!(cluster.runtime.take_calls(), ["signal_container uid-1 web.0 9", "remove_sandbox uid-1"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn changed_image_replaces_the_run_with_any_policy() {
    for policy in ["Always", "Never"] {
        let cluster = TestCluster::start().await;
        cluster.runtime.add_image("one", Behavior::Run);
        cluster.bind("a", single_container("one", policy));
        cluster.until_running("a").await;
        cluster.runtime.take_calls();
        let set_image = |image: &'static str| {
            cluster.update_pod("a", |pod| {
                let mut containers = pod.get(&["spec", "containers"]).cloned().expect("containers");
                containers[0]["image"] = image.into();
                pod.set(&["spec", "containers"], containers);
            });
        };
        set_image("two");
        cluster.until_event("1 Normal Killing Container web definition changed, will be restarted").await;
        cluster.until_state("a", "waiting", "ErrImagePull").await;
        assert_eq!(cluster.container("a")["image"], "two", "the status shows the pending image");
        cluster.runtime.add_image("two", Behavior::Run);
        cluster.until_running("a").await;
        let container = cluster.container("a");
        assert_eq!((&container["image"], &container["restartCount"]), (&json!("two"), &json!(1)), "{policy}");
        assert_eq!(container["lastState"]["terminated"]["exitCode"], 143);
        assert_eq!(cluster.status("a")["phase"], "Running");
        let calls = cluster.runtime.take_calls();
        assert_eq!(calls.first().map(String::as_str), Some("signal_container uid-1 web.0 15"));
        assert_eq!(calls.last().map(String::as_str), Some("start_container uid-1 web.1 two"));
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn status_shows_the_running_image() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
    cluster.runtime.add_image("two", Behavior::Run);
    cluster.bind("a", single_container("stubborn", "Always"));
    cluster.until_running("a").await;
    cluster.update_pod("a", |pod| pod.set(&["spec", "containers"], json!([{"name": "web", "image": "two"}])));
    cluster.advance_seconds(20).await;
    assert_eq!(cluster.container("a")["image"], "stubborn", "the 30 s grace period is not over");
    cluster.until("the new image", |cluster| cluster.container("a")["image"] == "two").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn finished_pod_keeps_only_its_record_and_logs() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("good", exits(0, 20));
    let mut spec = single_container("good", "Never");
    spec["volumes"] = json!([{"name": "cache", "emptyDir": {}}]);
    spec["containers"][0]["volumeMounts"] = json!([{"name": "cache", "mountPath": "/cache"}]);
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    let data_dir = cluster.config.data_dir.clone();
    let pod_folder = |kind: &str| data_dir.join(kind).join(&uid);
    std::fs::create_dir_all(pod_folder("logs")).expect("a folder");
    assert!(pod_folder("volumes").join("cache").exists());
    cluster.until("removal", |_| !pod_folder("volumes").exists()).await;
    assert!(pod_folder("logs").exists());
    let sandbox = cluster.runtime.list().await.expect("lists").remove(0);
    assert_eq!((sandbox.alive, sandbox.stopped, sandbox.containers.len()), (false, true, 1));
    let before = cluster.status("a");
    assert_eq!(before["phase"], "Succeeded");
    assert_eq!(before["containerStatuses"][0]["state"]["terminated"]["exitCode"], 0);
    cluster.advance_seconds(100).await;
    assert_eq!(cluster.status("a"), before);
    let calls = cluster.runtime.take_calls();
    assert_eq!(calls.last(), Some(&format!("stop_sandbox {uid}")), "{calls:?}");
    // The files that a killed agent has left behind.
    std::fs::create_dir_all(pod_folder("volumes").join("cache")).expect("a folder");
    cluster.restart().await;
    cluster.until("removal", |_| !pod_folder("volumes").exists()).await;
    cluster.update_pod("a", |pod| pod.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:30Z"));
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    assert_eq!(cluster.runtime.take_calls(), [format!("remove_sandbox {uid}")]);
    assert!(!pod_folder("logs").exists());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn lost_sandbox_is_replaced_unless_the_pod_has_finished() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.add_image("good", exits(0, 1));
    let web = cluster.bind("web", single_container("nginx", "Always"));
    let done = cluster.bind("done", single_container("good", "Never"));
    cluster.until_running("web").await;
    cluster.until("done", |cluster| cluster.status("done")["phase"] == "Succeeded").await;
    cluster.advance_seconds(1).await;
    let before = cluster.status("done");
    cluster.runtime.take_calls();
    cluster.runtime.lose_sandbox(&web);
    cluster.runtime.lose_sandbox(&done);
    cluster.advance_seconds(60).await;
    assert_eq!(
        cluster.runtime.take_calls(),
        ["remove_sandbox uid-1", "run_sandbox default/web uid-1", "start_container uid-1 web.1 nginx"]
    );
    let container = cluster.container("web");
    assert_eq!(container["restartCount"], 1, "the lost run counts");
    assert_eq!(container["lastState"]["terminated"]["reason"], "ContainerStatusUnknown");
    assert_eq!(cluster.status("done"), before);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_with_policy_never_fails_when_its_sandbox_is_lost() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let uid = cluster.bind("a", single_container("nginx", "Never"));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    cluster.runtime.lose_sandbox(&uid);
    cluster.until("failed", |cluster| cluster.status("a")["phase"] == "Failed").await;
    let container = cluster.container("a");
    assert_eq!(container["state"]["terminated"]["reason"], "ContainerStatusUnknown");
    assert_eq!(
        (&container["state"]["terminated"]["exitCode"], &container["restartCount"]),
        (&json!(137), &json!(0))
    );
    cluster.advance_seconds(60).await;
    assert_eq!(cluster.runtime.take_calls(), [format!("stop_sandbox {uid}")]);
    assert_eq!(cluster.container("a"), container);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn succeeded_container_does_not_run_again_in_a_new_sandbox() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("once", exits(0, 1));
    cluster.runtime.add_image("nginx", Behavior::Run);
    let containers = json!([{"name": "once", "image": "once"}, {"name": "web", "image": "nginx"}]);
    let uid = cluster.bind("a", json!({"restartPolicy": "OnFailure", "containers": containers}));
    let container_at =
        |cluster: &TestCluster, index: usize| cluster.status("a")["containerStatuses"][index].clone();
    cluster
        .until("the first container's exit", |cluster| {
            container_at(cluster, 0)["state"]["terminated"]["reason"] == "Completed"
        })
        .await;
    cluster.runtime.take_calls();
    cluster.runtime.lose_sandbox(&uid);
    cluster
        .until("a restart", |cluster| {
            container_at(cluster, 1)["state"]["running"].is_object()
                && container_at(cluster, 1)["restartCount"] == 1
        })
        .await;
    let expected = [
        format!("remove_sandbox {uid}"),
        format!("run_sandbox default/a {uid}"),
        format!("start_container {uid} web.1 nginx"),
    ];
    assert_eq!(cluster.runtime.take_calls(), expected);
    let once = container_at(&cluster, 0);
    let output = (&once["state"]["terminated"]["reason"], &once["restartCount"], &once["containerID"]);
    assert_eq!(
        output,
        (
            &json!("Completed"),
            &json!(0),
            &json!(format!("xebec://{}", crate::container_run::hex_container_id(&uid, "once.0")))
        )
    );
    cluster.runtime.exit(&uid, "web.1", 0, false);
    cluster.until("succeeded", |cluster| cluster.status("a")["phase"] == "Succeeded").await;
    cluster.advance_seconds(60).await;
    assert_eq!(cluster.runtime.take_calls(), [format!("stop_sandbox {uid}")]);
    cluster.stop().await;
}

/// As after the restore of a backup that has an earlier pod of the same name.
#[tokio::test(start_paused = true)]
async fn vanished_pod_stops_gracefully_before_its_namesake_starts() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
    let mut spec = single_container("stubborn", "Always");
    spec["containers"][0]["lifecycle"] = json!({"preStop": {"exec": {"command": ["flush"]}}});
    let uid = cluster.bind("a", spec.clone());
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    let restore = |cluster: &TestCluster| {
        cluster.api.store.remove("pods", "default", "a").expect("a pod");
        cluster.bind("a", spec);
    };
    cluster.restart_after(restore).await;
    cluster.advance_seconds(25).await;
    assert_eq!(cluster.runtime.take_calls(), ["exec uid-1 web.0: flush", "signal_container uid-1 web.0 15"]);
    cluster.until_running("a").await;
    assert_eq!(cluster.runtime.sandbox(&uid), None);
    cluster.stop().await;
}
