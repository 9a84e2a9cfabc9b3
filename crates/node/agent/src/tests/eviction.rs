//! A node under pressure evicts pods and rejects new ones. Any node evicts pods that exceed their limits.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_model::condition;
use xebec_runtime::Runtime;
use xebec_runtime::fake::Behavior;

use super::claims::{run_with_local_path, update};
use super::test_cluster::{TestCluster, single_container};
use crate::config::eviction_signal::EvictionSignal;
use crate::container_run::has_running_containers;
use crate::data_dir::DataDir;

const MIB: u64 = 1 << 20;

/// A container with this memory request, or without one.
fn spec(memory: &str) -> Value {
    let mut spec = single_container("nginx", "Always");
    if !memory.is_empty() {
        spec["containers"][0]["resources"] = json!({"requests": {"memory": memory}});
    }
    spec
}

/// Starts pods that use this many mebibytes. Returns their UIDs.
async fn run_pods_with_memory(cluster: &TestCluster, pods: &[(&str, Value, u64)]) -> Vec<String> {
    cluster.runtime.add_image("nginx", Behavior::Run);
    let mut uids = Vec::new();
    for (name, spec, mebibytes) in pods {
        let uid = cluster.bind(name, spec.clone());
        cluster.until_running(name).await;
        cluster.runtime.set_memory(&uid, "web.0", mebibytes * MIB);
        uids.push(uid);
    }
    uids
}

fn phases(cluster: &TestCluster, pods: &[&str]) -> Vec<String> {
    pods.iter().map(|name| cluster.status(name)["phase"].as_str().unwrap_or("gone").to_owned()).collect()
}

#[tokio::test(start_paused = true)]
async fn memory_pressure_evicts_the_pod_above_its_request() {
    let cluster = TestCluster::start().await;
    let mut proxy = spec("");
    proxy["priorityClassName"] = "system-node-critical".into();
    let pods = [("modest", spec("1Gi"), 800), ("greedy", spec("64Mi"), 100), ("proxy", proxy, 900)];
    run_pods_with_memory(&cluster, &pods).await;
    cluster.set_host_resource(EvictionSignal::Memory, 100 * MIB, 2000 * MIB);
    cluster.advance_seconds(60).await;
    let names = ["modest", "greedy", "proxy"];
    assert_eq!(
        phases(&cluster, &names),
        ["Running", "Running", "Running"],
        "memory is exactly at the threshold"
    );
    cluster.set_host_resource(EvictionSignal::Memory, 99 * MIB, 2000 * MIB);
    cluster.until("evicted", |cluster| cluster.status("greedy")["phase"] == "Failed").await;
    cluster.set_host_resource(EvictionSignal::Memory, 199 * MIB, 2000 * MIB);
    cluster.until("ended", |cluster| cluster.container("greedy")["state"]["terminated"].is_object()).await;
    let message = "The node was low on resource: memory. Threshold quantity: 100Mi, available: 99Mi. \
                   Container web was using 100Mi, request is 64Mi, has larger consumption of memory. ";
    let status = cluster.status("greedy");
    assert_eq!((&status["reason"], &status["message"]), (&json!("Evicted"), &json!(message)));
    let conditions = status["conditions"].as_array().expect("conditions");
    let target = conditions
        .iter()
        .find(|condition| condition["type"] == "DisruptionTarget")
        .expect("the condition is set");
    let expected = (&json!("True"), &json!("TerminationByKubelet"), &json!(message));
    assert_eq!((&target["status"], &target["reason"], &target["message"]), expected);
    cluster.until_event(&format!("1 Warning Evicted {message}")).await;
    cluster.advance_seconds(100).await;
    assert_eq!(phases(&cluster, &names), ["Running", "Failed", "Running"], "the shortage is over");
    assert_eq!(cluster.container("greedy")["restartCount"], 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pods_are_evicted_one_at_a_time_and_critical_pods_stay() {
    let cluster = TestCluster::start().await;
    let mut dns = spec("");
    dns["priorityClassName"] = "system-cluster-critical".into();
    let pods = [("a", spec(""), 300), ("b", spec(""), 200), ("c", spec("1Gi"), 100), ("dns", dns, 900)];
    run_pods_with_memory(&cluster, &pods).await;
    cluster.set_host_resource(EvictionSignal::Memory, MIB, 2000 * MIB);
    let names = ["a", "b", "c", "dns"];
    let mut seen = vec![phases(&cluster, &names).join(" ")];
    for _ in 0..600 {
        cluster.advance_seconds(1).await;
        let now = phases(&cluster, &names).join(" ");
        if seen.last() != Some(&now) {
            seen.push(now);
        }
    }
    expect![[r#"
        Running Running Running Running
        Failed Running Running Running
        Failed Failed Running Running
        Failed Failed Failed Running"#]]
    .assert_eq(&seen.join("\n"));
    cluster.stop().await;
}

/// The agent continues with the next pod even though it cannot report the first eviction.
#[tokio::test(start_paused = true)]
async fn pods_are_evicted_while_no_master_is_reachable() {
    let mut cluster = TestCluster::start().await;
    let uids = run_pods_with_memory(&cluster, &[("a", spec(""), 300), ("b", spec(""), 200)]).await;
    cluster.api.stop().await;
    cluster.runtime.take_calls();
    cluster.set_host_resource(EvictionSignal::Memory, MIB, 2000 * MIB);
    cluster.advance_seconds(60).await;
    let expected = uids.iter().map(|uid| format!("signal_container {uid} web.0 15")).collect::<Vec<_>>();
    assert_eq!(cluster.runtime.take_calls(), expected);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn node_under_pressure_rejects_new_pods() {
    let eviction = toml::from_str("pressure_transition_seconds = 60").expect("a configuration");
    let mut cluster = TestCluster::start_with(eviction).await;
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}, "spec": {}}));
    let reporter = cluster.spawn_node_reporter();
    cluster.runtime.add_image("nginx", Behavior::Run);
    let node_condition = |cluster: &TestCluster, kind: &str| {
        let node = cluster.api.store.get("nodes", "", "n1").expect("a node");
        let conditions =
            node.get(&["status", "conditions"]).and_then(Value::as_array).cloned().unwrap_or_default();
        let found = conditions.into_iter().find(|condition| condition["type"] == kind);
        found.map(|condition| condition["status"].clone()).unwrap_or_default()
    };
    cluster.until("its status", |cluster| node_condition(cluster, "DiskPressure") == "False").await;
    cluster.set_host_resource(EvictionSignal::NodeFs, 9, 100);
    cluster.until("pressure", |cluster| node_condition(cluster, "DiskPressure") == "True").await;
    cluster.set_host_resource(EvictionSignal::NodeFs, 90, 100);
    assert_eq!(node_condition(&cluster, "MemoryPressure"), "False");
    let uid = cluster.bind("after", spec("1Gi"));
    cluster.until("refused", |cluster| cluster.status("after")["phase"] == "Failed").await;
    let status = cluster.status("after");
    let expected = "Pod was rejected: The node had condition: [DiskPressure]. ";
    assert_eq!((&status["reason"], &status["message"]), (&json!("Evicted"), &json!(expected)));
    assert_eq!(status["containerStatuses"], Value::Null, "no container was started");
    cluster.until_event("1 Warning Evicted The node had condition: [DiskPressure]. ").await;
    assert!(cluster.runtime.sandbox_spec(&uid).is_none());
    cluster.until("no pressure", |cluster| node_condition(cluster, "DiskPressure") == "False").await;
    cluster.bind("later", spec(""));
    cluster.until_running("later").await;
    assert_eq!(cluster.status("after")["phase"], "Failed", "the rejection is permanent");
    // An admitted pod is not new to the next agent, even if it does not run yet.
    cluster.bind("waits", single_container("absent", "Always"));
    cluster.until_state("waits", "waiting", "ErrImagePull").await;
    cluster.set_host_resource(EvictionSignal::ImageFs, 9, 100);
    cluster.restart().await;
    cluster.until("evicted", |cluster| cluster.status("waits")["phase"] == "Failed").await;
    let message = cluster.status("waits")["message"].as_str().expect("a message").to_owned();
    assert!(message.starts_with("The node was low on resource: ephemeral-storage. "), "{message}");
    cluster.stop().await;
    reporter.await.expect("it ends with the agent");
}

#[tokio::test(start_paused = true)]
async fn evicted_pod_of_a_stateful_set_fails_only_after_it_has_stopped() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::IgnoreSignals);
    cluster.bind("db-0", spec(""));
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "1"});
    cluster.update_pod("db-0", |pod| pod.set(&["metadata", "ownerReferences"], json!([owner])));
    cluster.until_running("db-0").await;
    cluster.set_host_resource(EvictionSignal::Memory, MIB, 2000 * MIB);
    cluster.until("evicted", |cluster| cluster.status("db-0")["reason"] == "Evicted").await;
    assert_eq!(phases(&cluster, &["db-0"]), ["Running"]);
    cluster.until("failed", |cluster| cluster.status("db-0")["phase"] == "Failed").await;
    assert!(cluster.container("db-0")["state"]["terminated"].is_object());
    cluster.stop().await;
}

/// Starts an agent whose soft threshold is crossed, with two pods that ignore SIGTERM. Returns when the first
/// one is evicted.
async fn start_soft_eviction() -> TestCluster {
    let text = "soft.'memory.available' = '500Mi'\nsoft_grace_seconds.'memory.available' = 60\n\
                max_pod_grace_seconds = 90";
    let cluster = TestCluster::start_with(toml::from_str(text).expect("a configuration")).await;
    cluster.runtime.add_image("stubborn", Behavior::IgnoreSignals);
    let mut slow = single_container("stubborn", "Always");
    slow["terminationGracePeriodSeconds"] = 600.into();
    run_pods_with_memory(&cluster, &[("a", slow.clone(), 300), ("b", slow, 200)]).await;
    cluster.set_host_resource(EvictionSignal::Memory, 400 * MIB, 2000 * MIB);
    cluster.advance_seconds(55).await;
    assert_eq!(phases(&cluster, &["a", "b"]), ["Running", "Running"], "the grace period still runs");
    cluster.until("evicted", |cluster| cluster.status("a")["reason"] == "Evicted").await;
    cluster
}

async fn is_running_on_node(cluster: &TestCluster, name: &str) -> bool {
    let sandboxes = cluster.runtime.list().await.expect("a list");
    sandboxes.iter().any(|sandbox| sandbox.name == name && has_running_containers(sandbox))
}

#[tokio::test(start_paused = true)]
async fn soft_threshold_gives_the_pod_a_capped_grace_period() {
    let cluster = start_soft_eviction().await;
    cluster.advance_seconds(60).await;
    assert!(is_running_on_node(&cluster, "a").await);
    assert_eq!(phases(&cluster, &["b"]), ["Running"], "the first pod may free enough");
    cluster.advance_seconds(35).await;
    assert!(!is_running_on_node(&cluster, "a").await);
    assert_eq!(cluster.condition("a", "DisruptionTarget"), "True");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn hard_threshold_cuts_a_graceful_stop_short() {
    let cluster = start_soft_eviction().await;
    cluster.set_host_resource(EvictionSignal::Memory, MIB, 2000 * MIB);
    cluster.advance_seconds(5).await;
    assert!(!is_running_on_node(&cluster, "a").await && is_running_on_node(&cluster, "b").await);
    cluster.stop().await;
}

fn spec_with_storage_limit() -> Value {
    let mut spec = single_container("nginx", "Always");
    spec["containers"][0]["resources"] = json!({"limits": {"ephemeral-storage": "1Mi"}});
    spec
}

#[tokio::test(start_paused = true)]
async fn layer_of_an_ended_run_does_not_count_for_the_storage_limit() {
    let cluster = TestCluster::start().await;
    let uid = &run_pods_with_memory(&cluster, &[("a", spec_with_storage_limit(), 1)]).await[0];
    cluster.runtime.set_layer_bytes(uid, "web.0", MIB * 3 / 4);
    cluster.runtime.exit(uid, "web.0", 1, false);
    cluster.until("the next run", |cluster| cluster.runtime.container_spec(uid, "web.1").is_some()).await;
    cluster.runtime.set_layer_bytes(uid, "web.1", MIB * 3 / 4);
    cluster.advance_seconds(30).await;
    assert_eq!(phases(&cluster, &["a"]), ["Running"]);
    cluster.runtime.set_layer_bytes(uid, "web.1", 2 * MIB);
    cluster.until("evicted", |cluster| cluster.status("a")["phase"] == "Failed").await;
    let message = "Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. ";
    assert_eq!(cluster.status("a")["message"], message);
    assert_eq!(cluster.condition("a", "DisruptionTarget"), Value::Null, "the pod is at fault");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn empty_dirs_and_logs_count_for_the_storage_limit() {
    let cluster = TestCluster::start().await;
    let mut spec = spec_with_storage_limit();
    spec["volumes"] = json!([{"name": "scratch", "emptyDir": {}}]);
    let pods = [("volume", spec.clone(), 1), ("log", spec.clone(), 1), ("modest", spec, 1)];
    let uids = run_pods_with_memory(&cluster, &pods).await;
    let data_dir = DataDir::new(&cluster.config.data_dir);
    for folder in [data_dir.volume(&uids[0], "scratch"), data_dir.container_logs(&uids[1], "web")] {
        std::fs::create_dir_all(&folder).expect("a folder");
        std::fs::write(folder.join("0.log.1"), noise(2)).expect("written");
    }
    let expected = ["Failed", "Failed", "Running"];
    cluster.until("evicted", |cluster| phases(cluster, &["volume", "log", "modest"]) == expected).await;
    cluster.stop().await;
}

/// Some file systems compress what repeats.
fn noise(mebibytes: u64) -> Vec<u8> {
    (0..mebibytes * MIB / 8).flat_map(|_| rand::random::<u64>().to_le_bytes()).collect()
}

#[tokio::test(start_paused = true)]
async fn disk_pressure_names_an_oversized_claim_and_spares_its_neighbours() {
    let mut cluster = TestCluster::start().await;
    cluster.spawn_storage_tasks();
    let reporter = cluster.spawn_node_reporter();
    let (_, folder) = run_with_local_path(&cluster).await;
    update(&cluster, "pv-data", |volume| volume.set(&["spec", "capacity", "storage"], "1Mi"));
    std::fs::write(folder.join("rows"), noise(5)).expect("written");
    let uids = run_pods_with_memory(&cluster, &[("modest", spec(""), 1), ("greedy", spec(""), 1)]).await;
    cluster.runtime.set_layer_bytes(&uids[0], "web.0", 2 * MIB);
    cluster.runtime.set_layer_bytes(&uids[1], "web.0", 50 * MIB);
    cluster.advance_seconds(2).await;
    cluster.set_host_resource(EvictionSignal::NodeFs, 90 * MIB, 1000 * MIB);
    cluster.advance_seconds(120).await;
    assert_eq!(phases(&cluster, &["a", "modest", "greedy"]), ["Running", "Running", "Failed"]);
    let node = cluster.api.store.get("nodes", "", "n1").expect("a node");
    assert_eq!(
        condition::MESSAGE.get(condition::get(&node, "DiskPressure")),
        "kubelet has disk pressure: the claim default/data uses 5Mi, but requests 1Mi"
    );
    cluster.set_host_resource(EvictionSignal::Pids, 1, 1000);
    cluster.until("an eviction for process IDs", |it| phases(it, &["a", "modest"]) != ["Running"; 2]).await;
    cluster.stop().await;
    reporter.await.expect("it ends with the agent");
}
