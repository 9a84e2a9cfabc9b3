//! Statuses reach the API despite failures and conflicts.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_client::fake::Fault;
use xebec_json::json;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

#[tokio::test(start_paused = true)]
async fn status_changed_by_others_is_restored() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind("a", single_container("nginx", "Always"));
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    // The leader does this while a node is unreachable.
    cluster.update_pod("a", |pod| {
        let mut status = pod.get(&["status"]).cloned().expect("a status");
        for condition in status["conditions"].as_array_mut().expect("conditions") {
            if condition["type"] == "Ready" {
                *condition = json!({"type": "Ready", "status": "False", "reason": "NodeNotReady"});
            }
        }
        status["message"] = "foreign".into();
        pod.set(&["status"], status);
    });
    cluster.until("ready again", |cluster| cluster.condition("a", "Ready") == "True").await;
    let status = cluster.status("a");
    assert_eq!((&status["message"], &status["qosClass"]), (&json!("foreign"), &json!("BestEffort")));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn status_write_is_retried_after_conflicts_and_errors() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.advance_seconds(1).await;
    cluster.api.fail_next(Fault::Refuse(ApiError::new(Reason::Conflict, "concurrent write")));
    cluster.api.fail_next(Fault::Refuse(ApiError::new(Reason::Forbidden, "not now")));
    cluster.bind("a", single_container("nginx", "Always"));
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn unchanged_status_is_not_written() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind("a", single_container("nginx", "Always"));
    cluster.until("ready", |cluster| cluster.condition("a", "Ready") == "True").await;
    cluster.until_event("1 Normal Started Started container web").await;
    let _ = cluster.api.take_calls();
    cluster.advance_seconds(300).await;
    let writes: Vec<String> = cluster
        .api
        .take_calls()
        .into_iter()
        .filter(|call| call.starts_with("update") || call.starts_with("patch"))
        .collect();
    assert_eq!(writes, Vec::<String>::new());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn containers_restart_while_no_master_is_reachable() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let uid = cluster.bind("a", single_container("nginx", "Always"));
    cluster.until_running("a").await;
    cluster.api.stop().await;
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.runtime.container_spec(&uid, "web.1").is_some()).await;
    cluster.stop().await;
}
