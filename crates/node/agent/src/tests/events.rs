//! The events that users see in `describe`.

use std::time::Duration;

use expect_test::expect;
use xebec_json::json;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

#[tokio::test(start_paused = true)]
async fn events_cover_the_life_of_a_pod() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind("a", single_container("nginx", "Always"));
    cluster.until_running("a").await;
    cluster.update_pod("a", |pod| pod.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:30Z"));
    cluster.until_event("1 Normal Killing Stopping container web").await;
    expect![[r#"
        1 Normal Pulled Container image "nginx" already present on machine
        1 Normal Created Created container: web
        1 Normal Started Started container web
        1 Normal Killing Stopping container web"#]]
    .assert_eq(&cluster.events().join("\n"));
    let event = &cluster.api.store.list("events", "")[0];
    let involved_object = json!({"apiVersion": "v1", "kind": "Pod", "namespace": "default", "name": "a", "uid": "uid-1",
        "fieldPath": "spec.containers{web}"});
    assert_eq!(event.get(&["involvedObject"]), Some(&involved_object));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn repeated_events_are_counted() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("crash", Behavior::Exit { code: 1, after: Duration::from_secs(1) });
    cluster.bind("a", single_container("crash", "Always"));
    cluster
        .until_event("4 Warning BackOff Back-off restarting failed container web in pod a_default(uid-1)")
        .await;
    expect![[r#"
        5 Normal Pulled Container image "crash" already present on machine
        5 Normal Created Created container: web
        5 Normal Started Started container web
        4 Warning BackOff Back-off restarting failed container web in pod a_default(uid-1)"#]]
    .assert_eq(&cluster.events().join("\n"));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn missing_inputs_have_events() {
    let cluster = TestCluster::start().await;
    cluster.runtime.fail_sandboxes(Some("no address is left"));
    cluster.bind("a", json!({
        "containers": [{"name": "web", "image": "absent", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}],
        "volumes": [{"name": "v", "configMap": {"name": "gone"}}],
    }));
    let sandbox = "Failed to create pod sandbox: pod network: no address is left";
    cluster
        .until("the sandbox event", |cluster| cluster.events().iter().any(|event| event.contains(sandbox)))
        .await;
    cluster.runtime.fail_sandboxes(None);
    cluster
        .until("the mount event", |cluster| {
            cluster.events().iter().any(|event| event.contains("FailedMount"))
        })
        .await;
    cluster.put(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "gone", "namespace": "default"}}));
    cluster.until_event("1 Warning Failed Error: ImagePullBackOff").await;
    let uncounted =
        |event: String| event.trim_start_matches(|c: char| c.is_ascii_digit() || c == ' ').to_owned();
    let events: Vec<String> = cluster.events().into_iter().map(uncounted).collect();
    expect![[r#"
        Warning FailedCreatePodSandBox Failed to create pod sandbox: pod network: no address is left
        Warning FailedMount MountVolume.SetUp failed for volume "v" : configmap "gone" not found
        Normal Pulling Pulling image "absent"
        Warning Failed Failed to pull image "absent": not found: the registry has no such image
        Warning Failed Error: ErrImagePull
        Normal BackOff Back-off pulling image "absent"
        Warning Failed Error: ImagePullBackOff"#]]
    .assert_eq(&events.join("\n"));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn long_probe_output_is_shortened() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.runtime.on_exec("check", 1, &"no ".repeat(20_000));
    let mut spec = single_container("nginx", "Always");
    spec["containers"][0]["livenessProbe"] = json!({"exec": {"command": ["check"]}, "failureThreshold": 100});
    cluster.bind("a", spec);
    let unhealthy_event =
        |cluster: &TestCluster| cluster.events().into_iter().find(|event| event.contains("Unhealthy"));
    cluster.until("an event", |cluster| unhealthy_event(cluster).is_some()).await;
    let event = unhealthy_event(&cluster).expect("the event exists");
    assert!(event.starts_with("1 Warning Unhealthy Liveness probe failed: no no ") && event.contains('…'));
    assert_eq!(event.len(), "1 Warning Unhealthy ".len() + 1024);
    cluster.stop().await;
}
