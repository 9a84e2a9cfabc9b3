//! The upgrade and the replacement of system pods. No controller runs, so a deleted pod gets no successor.

use xebec_json::json;
use xebec_model::well_known::SYSTEM_IMAGE_TAG;
use xebec_runtime::fake::Behavior;
use xebec_runtime::image::system_image_name;

use super::test_cluster::TestCluster;

async fn run_system_pod(cluster: &TestCluster, name: &str, app: &str, behavior: Behavior) {
    let image = system_image_name(SYSTEM_IMAGE_TAG);
    cluster.runtime.add_image(&image, behavior);
    let uid = cluster.put(json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"namespace": "kube-system", "name": name, "labels": {"k8s-app": app},
            "ownerReferences": [{"uid": "1", "controller": true}]},
        "spec": {"nodeName": "n1", "automountServiceAccountToken": false, "containers": [{"name": name, "image": image}]},
    }));
    cluster.until(name, |cluster| cluster.runtime.container_spec(&uid, &format!("{name}.0")).is_some()).await;
    cluster.runtime.take_calls();
}

/// The starts and signals of the next seconds, as `RUN start` or `RUN SIGNAL`.
async fn calls_within(cluster: &TestCluster, seconds: u64) -> Vec<String> {
    cluster.advance_seconds(seconds).await;
    let describe = |call: &String| match call.split(' ').collect::<Vec<_>>()[..] {
        ["start_container", _, run, _] => Some(format!("{run} start")),
        ["signal_container", _, run, signal] => Some(format!("{run} {signal}")),
        _ => None,
    };
    cluster.runtime.take_calls().iter().filter_map(describe).collect()
}

async fn upgrade_agent(cluster: &mut TestCluster) {
    cluster.runtime.outdate_containers();
    let is_reported = |cluster: &TestCluster| {
        format!("{:?}", cluster.api.store.list("pods", "")).contains("sha256:earlier")
    };
    cluster.until("the earlier build in the status", is_reported).await;
    cluster.restart().await;
}

#[tokio::test(start_paused = true)]
async fn upgrade_deletes_no_pod_and_starts_the_new_run_beside_the_old() {
    for (app, expected) in
        [("kube-proxy", ["a.1 start", "a.0 15", "a.0 9"]), ("ingress", ["a.0 15", "a.1 start", "a.0 9"])]
    {
        let mut cluster = TestCluster::start().await;
        cluster.put(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "kube-system", "name": app},
            "spec": {"selector": {"k8s-app": app}}}));
        run_system_pod(&cluster, "a", app, Behavior::IgnoreSignals).await;
        upgrade_agent(&mut cluster).await;
        assert_eq!(calls_within(&cluster, 90).await, expected, "{app}");
        let pod = cluster.api.store.get("pods", "kube-system", "a").expect("the pod stays");
        assert!(xebec_model::pod::is_ready(&pod) && !pod.is_terminating(), "{pod:?}");
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn old_proxy_stays_while_the_new_one_cannot_start() {
    let mut cluster = TestCluster::start().await;
    run_system_pod(&cluster, "a", "kube-proxy", Behavior::Run).await;
    cluster
        .runtime
        .add_image(&system_image_name(SYSTEM_IMAGE_TAG), Behavior::FailStart { message: "no".into() });
    upgrade_agent(&mut cluster).await;
    let calls = calls_within(&cluster, 60).await;
    assert!(!calls.is_empty() && calls.iter().all(|call| call.ends_with("start")), "{calls:?}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn deleted_proxy_waits_for_its_successor() {
    let cluster = TestCluster::start().await;
    let delete = |name: &str, grace_seconds: i64| {
        let mut pod = cluster.api.store.get("pods", "kube-system", name).expect("a pod");
        pod.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:30Z");
        pod.set(&["metadata", "deletionGracePeriodSeconds"], grace_seconds);
        cluster.api.store.put(pod);
    };
    run_system_pod(&cluster, "a", "kube-proxy", Behavior::Run).await;
    delete("a", 30);
    assert_eq!(calls_within(&cluster, 100).await, [""; 0]);
    run_system_pod(&cluster, "b", "kube-proxy", Behavior::Run).await;
    assert_eq!(calls_within(&cluster, 10).await, [""; 0]);
    assert_eq!(calls_within(&cluster, 20).await, ["a.0 15"]);
    // A short grace period does not wait.
    delete("b", 5);
    assert_eq!(calls_within(&cluster, 14).await, [""; 0]);
    assert_eq!(calls_within(&cluster, 20).await, ["b.0 15"]);
    cluster.stop().await;
}
