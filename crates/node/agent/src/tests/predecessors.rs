//! Pods that must not run beside the ones that they replace.

use std::time::Duration;

use tokio::time::Instant;
use xebec_json::{Value, json};
use xebec_messages::predecessor::{HoldStage, STARTS_AFTER};
use xebec_runtime::Runtime as _;
use xebec_runtime::fake::Behavior;

use super::claims::{put_bound_claim, spec_with_claim};
use super::test_cluster::TestCluster;
use crate::container_run::has_running_containers;

/// Binds the pod `new`, as the leader creates it. Returns its UID.
fn bind_held(cluster: &TestCluster, mut spec: Value) -> String {
    spec["nodeName"] = "n1".into();
    spec["automountServiceAccountToken"] = false.into();
    let metadata = json!({"name": "new", "namespace": "default", "annotations": {STARTS_AFTER: "old"}});
    cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Pending"}}))
}

fn release(cluster: &TestCluster) {
    cluster.update_pod("new", |pod| pod.set(&["metadata", "annotations"], json!({})));
}

fn stage(cluster: &TestCluster) -> Option<HoldStage> {
    HoldStage::find(&cluster.pod("new")?)
}

async fn until_prepared(cluster: &TestCluster) {
    cluster.until("prepared", |cluster| stage(cluster) == Some(HoldStage::Prepared)).await;
}

#[tokio::test(start_paused = true)]
async fn a_held_pod_pulls_all_its_images_and_starts_as_soon_as_it_is_released() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_remote_image(
        "setup",
        Behavior::Exit { code: 0, after: Duration::ZERO },
        Duration::from_secs(1),
    );
    cluster.runtime.add_remote_image("app", Behavior::Run, Duration::from_secs(20));
    let mut spec = spec_with_claim("data");
    spec["containers"][0]["image"] = "app".into();
    spec["initContainers"] = json!([{"name": "setup", "image": "setup"}]);
    let uid = bind_held(&cluster, spec);
    cluster.advance_seconds(10).await;
    assert_eq!(stage(&cluster), Some(HoldStage::Preparing));
    // The claim does not exist yet, so this also shows that it is left alone.
    until_prepared(&cluster).await;
    cluster.restart().await;
    cluster.advance_seconds(10).await;
    assert_eq!(stage(&cluster), Some(HoldStage::Prepared));
    assert!(cluster.runtime.container_spec(&uid, "setup.0").is_none());

    put_bound_claim(&cluster, "data", json!({"local": {"path": cluster.config.data_dir.join("pki")}}));
    let released_at = Instant::now();
    release(&cluster);
    cluster.until_running("new").await;
    assert!(released_at.elapsed() < Duration::from_secs(20), "nothing is pulled again");
    assert_eq!(cluster.container("new")["restartCount"], 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_held_pod_is_not_prepared_without_its_secret_or_its_image() {
    let cluster = TestCluster::start().await;
    bind_held(
        &cluster,
        json!({"containers": [{"name": "web", "image": "app", "envFrom": [{"secretRef": {"name": "login"}}]}]}),
    );
    cluster.until_state("new", "waiting", "CreateContainerConfigError").await;
    cluster.put_source("Secret", "login", &[("PASSWORD", "ahoy")]);
    cluster.until_state("new", "waiting", "ImagePullBackOff").await;
    assert_eq!(stage(&cluster), Some(HoldStage::Preparing));
    cluster.runtime.add_remote_image("app", Behavior::Run, Duration::from_secs(1));
    until_prepared(&cluster).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_released_pod_waits_for_a_predecessor_that_has_left_the_api() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::IgnoreSignals);
    put_bound_claim(&cluster, "data", json!({"local": {"path": cluster.config.data_dir.join("pki")}}));
    let old = cluster.bind("old", spec_with_claim("data"));
    cluster.until_running("old").await;
    bind_held(&cluster, spec_with_claim("data"));
    until_prepared(&cluster).await;
    let remove = |cluster: &TestCluster| {
        cluster.api.store.remove("pods", "default", "old").expect("the pod exists");
        release(cluster);
    };
    cluster.restart_after(remove).await;
    cluster.until_running("new").await;
    assert!(!cluster.runtime.sandbox(&old).as_ref().is_some_and(has_running_containers));
    cluster.stop().await;
}
