//! A node that fences itself, with a named pipe for its watchdog.

use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;

use xebec_json::{Value, json};
use xebec_model::fencing::fence_delay;
use xebec_model::taint::UNREACHABLE;
use xebec_runtime::Runtime as _;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};
use crate::FencingConfig;
use crate::config::AgentConfig;
use crate::container_run::has_running_containers;

/// A node with a lease of 30 seconds, the pod `db-0` of a StatefulSet, and the pod `web`.
struct FencingNode {
    cluster: TestCluster,
    watchdog: File,
}

impl FencingNode {
    async fn start() -> Self {
        let mut cluster = TestCluster::start().await;
        let path = cluster.config.data_dir.join("watchdog");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
        let watchdog = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(&path).expect("opens");
        cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}));
        cluster.runtime.add_image("app", Behavior::Run);
        cluster.bind("web", single_container("app", "Always"));
        cluster.until_running("web").await;
        cluster.config.fencing = Some(FencingConfig { watchdog: path, timeout_seconds: 30 });
        let mut node = Self { cluster, watchdog };
        node.restart().await;
        node.cluster.until("the announcement", |cluster| announced_seconds(cluster) == Some(90)).await;
        node.cluster.put(json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "db-0", "namespace": "default", "ownerReferences": [{"apiVersion": "apps/v1",
                "kind": "StatefulSet", "name": "db", "uid": "set", "controller": true}]},
            "spec": {"nodeName": "n1", "automountServiceAccountToken": false, "restartPolicy": "Always",
                "containers": [{"name": "web", "image": "app"}]},
            "status": {"phase": "Pending", "qosClass": "BestEffort"}}));
        node.cluster.until_running("db-0").await;
        node
    }

    async fn restart(&mut self) {
        self.cluster.restart().await;
        self.cluster.spawn_fencing();
    }

    fn set_taints(&self, taints: Value) {
        let mut node = self.cluster.api.store.get("nodes", "", "n1").expect("a node");
        node.set(&["spec", "taints"], taints);
        self.cluster.api.store.put(node);
    }

    async fn running_after(&self, seconds: u64) -> Vec<String> {
        self.cluster.advance_seconds(seconds).await;
        let sandboxes = self.cluster.runtime.list().await.expect("a list");
        let mut names: Vec<_> =
            sandboxes.into_iter().filter(has_running_containers).map(|it| it.name).collect();
        names.sort();
        names
    }

    /// What the watchdog got since the last call: `.` feeds it, and `V` stops it.
    fn take_food(&mut self) -> String {
        let mut food = Vec::new();
        // While the agent has the pipe open, the read ends with an error.
        let _ = self.watchdog.read_to_end(&mut food);
        food.dedup();
        String::from_utf8(food).expect("text")
    }
}

fn announced_seconds(cluster: &TestCluster) -> Option<u64> {
    Some(fence_delay(&cluster.api.store.get("nodes", "", "n1")?)?.as_secs())
}

#[tokio::test(start_paused = true)]
async fn pods_of_stateful_sets_run_only_while_the_leader_counts_on_the_node() {
    let mut node = FencingNode::start().await;
    assert_eq!(node.running_after(60).await, ["db-0", "web"]);
    node.set_taints(json!([{"key": UNREACHABLE, "effect": "NoSchedule"}]));
    assert_eq!(node.running_after(15).await, ["db-0", "web"]);
    assert_eq!(node.running_after(20).await, ["web"]);
    node.take_food();
    assert_eq!(node.running_after(40).await, ["web"]);
    assert_eq!(node.take_food(), ".", "the host keeps running");
    node.set_taints(json!([]));
    assert_eq!(node.running_after(20).await, ["db-0", "web"]);
    node.cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn agent_that_restarts_without_a_master_keeps_the_lease_and_the_promise() {
    let mut node = FencingNode::start().await;
    node.cluster.api.stop().await;
    node.restart().await;
    assert_eq!(node.running_after(10).await, ["db-0", "web"]);
    assert_eq!(node.take_food(), ".", "the watchdog was not stopped");
    assert_eq!(node.running_after(25).await, ["web"]);
    node.cluster.restart().await;
    assert_eq!(node.take_food(), ".V", "without such pods, a stop needs no master");
    node.cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_may_be_a_csi_plugin_outlives_the_users_of_volumes() {
    let mut node = FencingNode::start().await;
    let mut plugin = single_container("app", "Always");
    plugin["hostname"] = "plugin-0".into();
    node.cluster.bind("plugin-0", plugin);
    node.cluster.until_running("plugin-0").await;
    let uid = node.cluster.pod("db-0").expect("a pod").uid().to_owned();
    let records = node.cluster.config.data_dir.join("volume-records").join(uid);
    fs::create_dir_all(&records).expect("a folder");
    fs::write(records.join("data.json"), "damaged").expect("a file");
    node.cluster.api.stop().await;
    assert_eq!(node.running_after(35).await, ["plugin-0", "web"]);
    fs::remove_dir_all(&records).expect("removed");
    assert_eq!(node.running_after(10).await, ["web"]);
    node.cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn watchdog_starves_while_a_volume_cannot_be_released() {
    let mut node = FencingNode::start().await;
    let uid = node.cluster.pod("db-0").expect("a pod").uid().to_owned();
    let records = node.cluster.config.data_dir.join("volume-records").join(uid);
    fs::create_dir_all(&records).expect("a folder");
    fs::write(records.join("data.json"), "damaged").expect("a file");
    node.cluster.api.stop().await;
    assert_eq!(node.running_after(35).await, ["web"]);
    node.take_food();
    node.restart().await;
    node.cluster.advance_seconds(30).await;
    assert_eq!(node.take_food(), "");
    node.cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn removing_the_key_ends_the_promise_and_keeps_the_pods() {
    let mut node = FencingNode::start().await;
    node.cluster.restart_with(|cluster| AgentConfig { fencing: None, ..cluster.config.clone() }).await;
    node.cluster.spawn_fencing();
    node.cluster.until("the withdrawal", |cluster| announced_seconds(cluster).is_none()).await;
    node.cluster.until("no record", |cluster| !cluster.config.data_dir.join("fencing.json").exists()).await;
    node.cluster.api.stop().await;
    assert_eq!(node.running_after(60).await, ["db-0", "web"]);
    assert_eq!(node.take_food(), ".V");
    node.cluster.stop().await;
}
