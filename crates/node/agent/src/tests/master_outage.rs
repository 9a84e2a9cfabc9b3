//! Containers restart with their last values while no master answers.

use std::fs;
use std::time::Duration;

use tokio::time::Instant;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_client::fake::Fault;
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::TestCluster;
use super::volumes::source;
use crate::config::AgentConfig;

/// Runs a pod that takes something from the API in every way. Returns its UID.
async fn run_dependent_pod(cluster: &TestCluster) -> String {
    cluster.runtime.add_remote_image("app", Behavior::Run, Duration::from_millis(10));
    cluster.put_source("ConfigMap", "settings", &[("color", "red")]);
    cluster.put_source("ConfigMap", "files", &[("size", "7")]);
    cluster.put_source("Secret", "vault", &[("key", "open")]);
    let login = json!({"auths": {"docker.io": {"username": "u", "password": "p"}}}).to_string();
    cluster.put_source("Secret", "hub", &[(".dockerconfigjson", &login)]);
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db", "namespace": "default"},
        "spec": {"clusterIP": "10.43.0.7"}}),
    );
    cluster.until("the Service", |cluster| !cluster.services.list().is_empty()).await;
    let token = json!({"serviceAccountToken": {"path": "token", "expirationSeconds": 600}});
    let spec = json!({
        "automountServiceAccountToken": true,
        "imagePullSecrets": [{"name": "hub"}],
        "volumes": [
            {"name": "files", "configMap": {"name": "files"}},
            {"name": "all", "projected": {"sources": [{"secret": {"name": "vault"}}, token]}},
        ],
        "containers": [{
            "name": "web", "image": "app", "imagePullPolicy": "Always",
            "envFrom": [{"configMapRef": {"name": "settings"}}, {"secretRef": {"name": "none", "optional": true}}],
            "env": [{"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "vault", "key": "key"}}}],
            "volumeMounts": [{"name": "files", "mountPath": "/files"}, {"name": "all", "mountPath": "/all"}],
        }],
    });
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    cluster.advance_seconds(1).await;
    uid
}

/// Ends the first run, and checks that the second one starts soon with the same variables and files.
async fn assert_restart(cluster: &TestCluster, uid: &str, within_seconds: u64) {
    let files = ["/files", "/all"].map(|target| source(cluster, uid, target));
    let crashed_at = Instant::now();
    cluster.runtime.exit(uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.runtime.container_spec(uid, "web.1").is_some()).await;
    assert!(crashed_at.elapsed().as_secs() < within_seconds, "{:?}", crashed_at.elapsed());
    let env = cluster.runtime.container_spec(uid, "web.1").expect("the runtime has the spec").env;
    assert_eq!(json!(env), json!([["DB_SERVICE_HOST", "10.43.0.7"], ["color", "red"], ["KEY", "open"]]));
    let texts =
        [files[0].join("size"), files[1].join("key")].map(|path| fs::read_to_string(path).expect("a file"));
    assert_eq!(texts, ["7", "open"]);
}

#[tokio::test(start_paused = true)]
async fn crashed_container_restarts_also_after_its_token_has_expired() {
    for outage_seconds in [0, 700] {
        let mut cluster = TestCluster::start().await;
        let uid = run_dependent_pod(&cluster).await;
        cluster.api.stop().await;
        cluster.advance_seconds(outage_seconds).await;
        assert_restart(&cluster, &uid, 15).await;
        assert_eq!(cluster.runtime.pull_credentials("app").len(), 1, "the pull has its Secret");
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn lost_sandbox_is_replaced() {
    let mut cluster = TestCluster::start().await;
    let uid = run_dependent_pod(&cluster).await;
    let key = source(&cluster, &uid, "/all").join("key");
    cluster.api.stop().await;
    cluster.runtime.lose_sandbox(&uid);
    cluster.until("a restart", |cluster| cluster.runtime.container_spec(&uid, "web.1").is_some()).await;
    assert_eq!(fs::read_to_string(key).expect("a file"), "open");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn new_agent_reads_the_values_of_pods_without_a_record() {
    let mut cluster = TestCluster::start().await;
    let uid = run_dependent_pod(&cluster).await;
    let record = cluster.config.data_dir.join("volumes").join(&uid).join(".restart-record");
    cluster.restart_after(|_| fs::remove_dir_all(&record).expect("removed")).await;
    cluster.advance_seconds(5).await;
    cluster.api.stop().await;
    assert_restart(&cluster, &uid, 15).await;
    assert_eq!(cluster.runtime.pull_credentials("app").len(), 1, "the pull has its Secret");
    assert!(!record.exists(), "the folder would be on the disk");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn agent_that_starts_without_a_master_restarts_containers_until_it_learns_better() {
    let mut cluster = TestCluster::start().await;
    let uid = run_dependent_pod(&cluster).await;
    let outage = |cluster: &TestCluster| {
        assert!(cluster.api.store.remove("pods", "default", "a").is_some());
        let refusal = Fault::Refuse(ApiError::new(Reason::ServiceUnavailable, "no quorum"));
        (0..1000).for_each(|_| cluster.api.fail_next(refusal.clone()));
    };
    cluster.restart_after(outage).await;
    assert_restart(&cluster, &uid, 20).await;
    cluster.until("the removal", |cluster| cluster.runtime.sandbox_spec(&uid).is_none()).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn record_with_another_address_of_the_node_is_not_used() {
    let mut cluster = TestCluster::start().await;
    let uid = run_dependent_pod(&cluster).await;
    cluster.api.stop().await;
    cluster
        .restart_with(|cluster| AgentConfig { address: [192, 0, 2, 9].into(), ..cluster.config.clone() })
        .await;
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.advance_seconds(60).await;
    assert!(cluster.runtime.container_spec(&uid, "web.1").is_none());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn answer_of_a_master_counts_before_the_last_value() {
    let cluster = TestCluster::start().await;
    let uid = run_dependent_pod(&cluster).await;
    cluster.put_source("ConfigMap", "settings", &[("color", "blue")]);
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    let env = cluster.runtime.container_spec(&uid, "web.1").expect("the runtime has the spec").env;
    assert_eq!(env[1], ("color".to_owned(), "blue".to_owned()));
    assert!(cluster.api.store.remove("configmaps", "default", "settings").is_some());
    cluster.runtime.exit(&uid, "web.1", 1, false);
    cluster.until_state("a", "waiting", "CreateContainerConfigError").await;
    let message: &Value = &cluster.container("a")["state"]["waiting"]["message"];
    assert_eq!(message, "configmap \"settings\" not found");
    cluster.stop().await;
}
