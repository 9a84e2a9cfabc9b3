//! How pods start, and the status of those that cannot.

use std::time::Duration;

use expect_test::expect;
use xebec_json::json;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

fn pretty(value: &xebec_json::Value) -> String {
    serde_json::to_string_pretty(value).expect("json")
}

#[tokio::test(start_paused = true)]
async fn running_pod_has_a_complete_status() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind("a", single_container("nginx", "Always"));
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    expect![[r#"
        {
          "conditions": [
            {
              "lastProbeTime": null,
              "lastTransitionTime": "2026-01-01T00:00:00Z",
              "status": "True",
              "type": "PodReadyToStartContainers"
            },
            {
              "lastProbeTime": null,
              "lastTransitionTime": "2026-01-01T00:00:00Z",
              "status": "True",
              "type": "Initialized"
            },
            {
              "lastProbeTime": null,
              "lastTransitionTime": "2026-01-01T00:00:00Z",
              "status": "True",
              "type": "Ready"
            },
            {
              "lastProbeTime": null,
              "lastTransitionTime": "2026-01-01T00:00:00Z",
              "status": "True",
              "type": "ContainersReady"
            },
            {
              "lastProbeTime": null,
              "lastTransitionTime": "2026-01-01T00:00:00Z",
              "status": "True",
              "type": "PodScheduled"
            }
          ],
          "containerStatuses": [
            {
              "containerID": "xebec://4608f2bcd871a30f9ee7909e16eb937284b6309211ed64b9ad7af3142fd5e679",
              "image": "nginx",
              "imageID": "sha256:0000000000000000000000000000000000000000000000000000000000000000",
              "name": "web",
              "ready": true,
              "resources": {},
              "restartCount": 0,
              "started": true,
              "state": {
                "running": {
                  "startedAt": "2026-01-01T00:00:00Z"
                }
              }
            }
          ],
          "hostIP": "192.0.2.1",
          "hostIPs": [
            {
              "ip": "192.0.2.1"
            }
          ],
          "phase": "Running",
          "podIP": "10.42.0.2",
          "podIPs": [
            {
              "ip": "10.42.0.2"
            }
          ],
          "qosClass": "BestEffort",
          "startTime": "2026-01-01T00:00:00Z"
        }"#]]
    .assert_eq(&pretty(&cluster.status("a")));
    expect![[r#"
        run_sandbox default/a uid-1
        start_container uid-1 web.0 nginx"#]]
    .assert_eq(&cluster.runtime.take_calls().join("\n"));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn init_containers_run_first_one_by_one() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("once", Behavior::Exit { code: 0, after: Duration::from_secs(2) });
    cluster.runtime.add_image("nginx", Behavior::Run);
    let init = json!([{"name": "first", "image": "once"}, {"name": "second", "image": "once"}]);
    cluster.bind("a", json!({"initContainers": init, "containers": [{"name": "web", "image": "nginx"}]}));
    cluster
        .until("the first init container", |cluster| {
            cluster.status("a")["initContainerStatuses"][0]["started"] == true
        })
        .await;
    let status = cluster.status("a");
    assert_eq!(status["phase"], "Pending");
    assert_eq!(status["containerStatuses"][0]["state"], json!({"waiting": {"reason": "PodInitializing"}}));
    cluster.until_running("a").await;
    let started: Vec<String> =
        cluster.runtime.take_calls().into_iter().filter(|call| call.starts_with("start")).collect();
    assert_eq!(
        started,
        [
            "start_container uid-1 first.0 once",
            "start_container uid-1 second.0 once",
            "start_container uid-1 web.0 nginx"
        ]
    );
    let init = &cluster.status("a")["initContainerStatuses"];
    assert_eq!(
        (&init[1]["ready"], &init[1]["state"]["terminated"]["reason"]),
        (&json!(true), &json!("Completed"))
    );
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn missing_image_is_shown_until_it_appears() {
    let cluster = TestCluster::start().await;
    cluster.bind("a", single_container("absent", "Always"));
    cluster.until_state("a", "waiting", "ErrImagePull").await;
    expect![[r#"
        {
          "image": "absent",
          "imageID": "",
          "name": "web",
          "ready": false,
          "resources": {},
          "restartCount": 0,
          "started": false,
          "state": {
            "waiting": {
              "message": "not found: the registry has no such image",
              "reason": "ErrImagePull"
            }
          }
        }"#]]
    .assert_eq(&pretty(&cluster.container("a")));
    cluster.until_state("a", "waiting", "ImagePullBackOff").await;
    let waiting = &cluster.container("a")["state"]["waiting"];
    let expected =
        "Back-off pulling image \"absent\": ErrImagePull: not found: the registry has no such image";
    assert_eq!(waiting["message"], expected);
    cluster.runtime.add_image("absent", Behavior::Run);
    cluster.until_running("a").await;
    assert_eq!(cluster.container("a")["restartCount"], 0, "it never ran before");
    cluster.stop().await;
}

/// A pod is not `Running` before all its containers have started.
#[tokio::test(start_paused = true)]
async fn pod_is_pending_until_all_containers_have_started() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let containers = json!([{"name": "web", "image": "nginx"}, {"name": "log", "image": "absent"}]);
    let uid = cluster.bind("a", json!({"containers": containers}));
    let log = |cluster: &TestCluster| cluster.status("a")["containerStatuses"][1]["state"].clone();
    cluster.until("the other waits", |cluster| log(cluster)["waiting"]["reason"] == "ImagePullBackOff").await;
    assert!(cluster.container("a")["state"]["running"].is_object());
    assert_eq!(cluster.status("a")["phase"], "Pending");
    cluster.runtime.add_image("absent", Behavior::Run);
    cluster.until("both containers", |cluster| log(cluster)["running"].is_object()).await;
    assert_eq!(cluster.status("a")["phase"], "Running");
    cluster.runtime.exit(&uid, "log.0", 1, false);
    cluster
        .until("a restart", |cluster| cluster.status("a")["containerStatuses"][1]["restartCount"] == 1)
        .await;
    assert_eq!(cluster.status("a")["phase"], "Running", "a restart does not change the phase");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pull_policy_never_is_shown_for_a_missing_image() {
    let cluster = TestCluster::start().await;
    cluster
        .bind("a", json!({"containers": [{"name": "web", "image": "absent", "imagePullPolicy": "Never"}]}));
    cluster.until_state("a", "waiting", "ErrImageNeverPull").await;
    cluster.advance_seconds(60).await;
    let waiting = cluster.container("a")["state"]["waiting"].clone();
    let message = "Container image \"absent\" is not present with pull policy of Never";
    assert_eq!(waiting, json!({"reason": "ErrImageNeverPull", "message": message}));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn missing_command_counts_as_a_run() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("broken", Behavior::FailStart { message: "no such file or directory".into() });
    let spec = |policy| json!({"restartPolicy": policy, "containers": [{"name": "web", "image": "broken", "command": ["/nope"]}]});
    cluster.bind("again", spec("Always"));
    cluster.bind("once", spec("Never"));
    cluster.until_state("again", "waiting", "RunContainerError").await;
    cluster.until_state("again", "waiting", "CrashLoopBackOff").await;
    expect![[r#"
        {
          "image": "broken",
          "imageID": "",
          "lastState": {
            "terminated": {
              "exitCode": 127,
              "finishedAt": "2026-01-01T00:00:10Z",
              "message": "cannot start \"/nope\": no such file or directory",
              "reason": "StartError",
              "startedAt": "2026-01-01T00:00:10Z"
            }
          },
          "name": "web",
          "ready": false,
          "resources": {},
          "restartCount": 1,
          "started": false,
          "state": {
            "waiting": {
              "message": "back-off 20s restarting failed container=web pod=again_default(uid-1)",
              "reason": "CrashLoopBackOff"
            }
          }
        }"#]]
    .assert_eq(&pretty(&cluster.container("again")));
    cluster.advance_seconds(100).await;
    expect![[r#"
        {
          "image": "broken",
          "imageID": "",
          "name": "web",
          "ready": false,
          "resources": {},
          "restartCount": 0,
          "started": false,
          "state": {
            "terminated": {
              "exitCode": 127,
              "finishedAt": "2026-01-01T00:00:00Z",
              "message": "cannot start \"/nope\": no such file or directory",
              "reason": "StartError",
              "startedAt": "2026-01-01T00:00:00Z"
            }
          }
        }"#]]
    .assert_eq(&pretty(&cluster.container("once")));
    assert_eq!(cluster.status("once")["phase"], "Failed");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn container_waits_for_a_missing_config_map() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let env = json!([{"name": "COLOR", "valueFrom": {"configMapKeyRef": {"name": "paint", "key": "color"}}}]);
    let uid = cluster.bind("a", json!({"containers": [{"name": "web", "image": "nginx", "env": env}]}));
    cluster.until_state("a", "waiting", "CreateContainerConfigError").await;
    assert_eq!(cluster.container("a")["state"]["waiting"]["message"], "configmap \"paint\" not found");
    cluster.put(json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "paint", "namespace": "default"}, "data": {"colour": "red"}}));
    let no_key = "couldn't find key color in ConfigMap default/paint";
    cluster.until(no_key, |cluster| cluster.container("a")["state"]["waiting"]["message"] == no_key).await;
    cluster.put(json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "paint", "namespace": "default"}, "data": {"color": "red"}}));
    cluster.until_running("a").await;
    let spec = cluster.runtime.container_spec(&uid, "web.0").expect("it was started");
    assert_eq!(spec.env, [("COLOR".to_owned(), "red".to_owned())]);
    assert_eq!(cluster.container("a")["restartCount"], 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn container_waits_for_a_missing_volume() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind("a", json!({
        "containers": [{"name": "web", "image": "nginx", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}],
        "volumes": [{"name": "v", "secret": {"secretName": "keys"}}],
    }));
    let has_message =
        |cluster: &TestCluster| cluster.container("a")["state"]["waiting"]["message"].is_string();
    cluster.until("a message", has_message).await;
    assert_eq!(cluster.container("a")["state"]["waiting"]["reason"], "ContainerCreating");
    cluster.put(json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "keys", "namespace": "default"}, "data": {"k": "dg=="}}));
    cluster.until_running("a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn failed_sandbox_creation_is_retried() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.fail_sandboxes(Some("no address is left"));
    cluster.bind("a", single_container("nginx", "Always"));
    cluster.until_state("a", "waiting", "ContainerCreating").await;
    assert_eq!(cluster.condition("a", "PodReadyToStartContainers"), "False");
    cluster.runtime.fail_sandboxes(None);
    cluster.until_running("a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn slow_start_is_not_repeated() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("slow", Behavior::StartLate { after: Duration::from_secs(30) });
    let mut spec = single_container("slow", "Always");
    spec["containers"][0]["lifecycle"] = json!({"postStart": {"exec": {"command": ["greet"]}}});
    let uid = cluster.bind("a", spec);
    let has_message =
        |cluster: &TestCluster| cluster.container("a")["state"]["waiting"]["message"].is_string();
    cluster.until("a message", has_message).await;
    assert_eq!(cluster.container("a")["state"]["waiting"]["reason"], "ContainerCreating");
    cluster.until_running("a").await;
    cluster.advance_seconds(60).await;
    assert_eq!(cluster.container("a")["restartCount"], 0);
    let calls = cluster.runtime.take_calls();
    let others = calls.iter().filter(|call| call.contains("web.") && !call.contains(" web.0"));
    assert_eq!(others.count(), 0, "one run: {calls:?}");
    assert!(calls.contains(&format!("exec {uid} web.0: greet")), "the postStart hook runs: {calls:?}");
    assert_eq!(cluster.events().iter().filter(|event| event.contains("Started container web")).count(), 1);
    cluster.stop().await;
}
