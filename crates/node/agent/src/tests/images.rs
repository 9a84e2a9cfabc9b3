//! Image pulls: policies, Secrets, back-off and cancellation.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use expect_test::expect;
use tokio::time::Instant;
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;
use xebec_runtime::image::{Credentials, PullError, PullErrorKind};

use super::test_cluster::TestCluster;

/// A cluster whose registry serves `app` in 1.5 seconds and `stalled` in a day.
async fn start_cluster() -> TestCluster {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_remote_image("app", Behavior::Run, Duration::from_millis(1500));
    cluster.runtime.add_remote_image("stalled", Behavior::Run, Duration::from_secs(86_400));
    cluster
}

fn pod_spec(image: &str, pull_policy: &str) -> Value {
    json!({"containers": [{"name": "web", "image": image, "imagePullPolicy": pull_policy}]})
}

fn take_pull_count(cluster: &TestCluster) -> usize {
    cluster.runtime.take_calls().iter().filter(|call| call.starts_with("pull_image")).count()
}

async fn until_active_pulls(cluster: &TestCluster, count: usize) {
    cluster.until("active pulls", |cluster| cluster.runtime.active_pulls() == count).await;
}

#[tokio::test(start_paused = true)]
async fn pull_has_the_events_of_the_kubelet() {
    let cluster = start_cluster().await;
    cluster.bind("a", pod_spec("app", "IfNotPresent"));
    cluster.until_event("1 Normal Started Started container web").await;
    expect![[r#"
        1 Normal Pulling Pulling image "app"
        1 Normal Pulled Successfully pulled image "app" in 1.5s (1.5s including waiting). Image size: 1024 bytes.
        1 Normal Created Created container: web
        1 Normal Started Started container web"#]]
    .assert_eq(&cluster.events().join("\n"));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn policy_decides_which_starts_pull() {
    for (image, policy, pulls) in
        [("app", "Always", 2), ("app", "IfNotPresent", 1), ("imported", "Always", 0)]
    {
        let cluster = start_cluster().await;
        cluster.runtime.add_image("imported", Behavior::Run);
        let uid = cluster.bind("a", pod_spec(image, policy));
        cluster.until_running("a").await;
        cluster.runtime.exit(&uid, "web.0", 1, false);
        cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
        assert_eq!(take_pull_count(&cluster), pulls, "{image} {policy}");
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn some_images_are_never_pulled() {
    let cluster = start_cluster().await;
    for (pod, image, policy, reason) in [
        ("a", "app", "Never", "ErrImageNeverPull"),
        ("b", "App:1", "Always", "InvalidImageName"),
        ("c", "xebec.local/app", "Always", "ImagePullBackOff"),
    ] {
        cluster.bind(pod, pod_spec(image, policy));
        cluster.until_state(pod, "waiting", reason).await;
    }
    assert_eq!(take_pull_count(&cluster), 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn always_does_not_fall_back_to_an_earlier_pull() {
    let cluster = start_cluster().await;
    cluster.bind("a", pod_spec("app", "Always"));
    cluster.until_running("a").await;
    cluster.runtime.fail_pulls("app", Some(PullError::new(PullErrorKind::Credentials, "401")));
    cluster.bind("b", pod_spec("app", "Always"));
    cluster.until_state("b", "waiting", "ImagePullBackOff").await;
    cluster.runtime.fail_pulls("app", None);
    cluster.until_running("b").await;
    assert_eq!(cluster.container("b")["restartCount"], 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn backoff_grows_to_five_minutes_and_an_import_ends_it() {
    let cluster = start_cluster().await;
    cluster.bind("a", pod_spec("absent", "Always"));
    cluster.until("the first pull", |cluster| take_pull_count(cluster) == 1).await;
    for seconds in [10.0, 20.0, 40.0, 80.0, 160.0, 300.0, 300.0] {
        let failed_at = Instant::now();
        cluster.until("the next pull", |cluster| take_pull_count(cluster) == 1).await;
        assert_eq!(failed_at.elapsed().as_secs_f64().round(), seconds);
    }
    cluster.runtime.add_image("absent", Behavior::Run);
    cluster.advance_seconds(6).await;
    assert_eq!(cluster.runtime.take_calls(), ["start_container uid-1 web.0 absent"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn stalled_pull_delays_neither_other_containers_nor_deletion() {
    let cluster = start_cluster().await;
    cluster.runtime.on_exec("check", 0, "");
    let probed = json!({"name": "log", "image": "app", "readinessProbe": {"exec": {"command": ["check"]}}});
    cluster.bind("a", json!({"containers": [{"name": "web", "image": "stalled"}, probed]}));
    cluster.until("ready", |cluster| cluster.status("a")["containerStatuses"][1]["ready"] == true).await;
    assert_eq!(cluster.container("a")["state"], json!({"waiting": {"reason": "ContainerCreating"}}));
    cluster.delete_gracefully("a");
    cluster.until("deleted", |cluster| cluster.pod("a").is_none()).await;
    until_active_pulls(&cluster, 0).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn stalled_pull_ends_with_an_import_or_another_image() {
    let remedies: [fn(&TestCluster); 2] = [
        |cluster| cluster.runtime.add_image("stalled", Behavior::Run),
        |cluster| {
            let containers = json!([{"name": "web", "image": "app"}]);
            cluster.update_pod("a", |pod| pod.set(&["spec", "containers"], containers));
        },
    ];
    for remedy in remedies {
        let cluster = start_cluster().await;
        cluster.bind("a", pod_spec("stalled", "Always"));
        until_active_pulls(&cluster, 1).await;
        remedy(&cluster);
        cluster.until_running("a").await;
        assert_eq!(cluster.runtime.active_pulls(), 0);
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn post_start_hook_keeps_the_start_order_during_a_pull() {
    let cluster = start_cluster().await;
    cluster.runtime.add_image("imported", Behavior::Run);
    let proxy =
        json!({"name": "proxy", "image": "app", "lifecycle": {"postStart": {"sleep": {"seconds": 1}}}});
    cluster.bind("a", json!({"containers": [proxy, {"name": "web", "image": "imported"}]}));
    cluster.until("running", |cluster| cluster.status("a")["phase"] == "Running").await;
    let mut starts = cluster.runtime.take_calls();
    starts.retain(|call| call.starts_with("start_container"));
    assert_eq!(starts, ["start_container uid-1 proxy.0 app", "start_container uid-1 web.0 imported"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn missing_secret_is_reported_and_the_others_are_used() {
    let cluster = start_cluster().await;
    let config = json!({"auths": {"docker.io": {"username": "u", "password": "p"}}});
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "hub", "namespace": "default"},
        "data": {".dockerconfigjson": BASE64_STANDARD.encode(config.to_string())}}),
    );
    let mut spec = pod_spec("app", "Always");
    spec["imagePullSecrets"] = json!([{"name": "gone"}, {"name": ""}, {"name": "hub"}]);
    cluster.bind("a", spec);
    cluster.until_running("a").await;
    let expected = Credentials::Basic { username: "u".into(), password: "p".into() };
    assert_eq!(cluster.runtime.pull_credentials("app"), [expected]);
    let event = "1 Warning FailedToRetrieveImagePullSecret Unable to retrieve some image pull secrets (gone); \
                 attempting to pull the image may not succeed.";
    cluster.until_event(event).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn garbage_collection_keeps_the_images_of_waiting_containers() {
    let cluster = start_cluster().await;
    let mut spec = pod_spec("app", "Always");
    spec["initContainers"] = json!([{"name": "setup", "image": "stalled"}]);
    cluster.bind("a", spec);
    let wanted = Some(vec!["stalled".to_owned(), "app".to_owned()]);
    cluster.until("a collection", |cluster| cluster.runtime.wanted_images() == wanted).await;
    cluster.stop().await;
}
