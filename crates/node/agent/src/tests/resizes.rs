//! Resizing pods in place.

use xebec_json::{Value, json};
use xebec_model::condition;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};
use crate::node::capacity::CapacityReader;
use crate::node::host_resources::HostMonitor;

const MIB: u64 = 1 << 20;

fn size(cpu: &str, memory: &str) -> Value {
    let amounts = json!({"cpu": cpu, "memory": memory});
    json!({"requests": amounts, "limits": amounts})
}

fn sized_pod(resources: Value) -> Value {
    let mut spec = single_container("run", "Always");
    spec["containers"][0]["resources"] = resources;
    spec
}

async fn cluster_with_pod(spec: Value) -> (TestCluster, String) {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("run", Behavior::Run);
    let uid = cluster.bind("a", spec);
    cluster.update_pod("a", |pod| pod.set(&["metadata", "generation"], 1));
    cluster.until_running("a").await;
    cluster.runtime.take_calls();
    (cluster, uid)
}

fn resize(cluster: &TestCluster, resources: Value) {
    cluster.update_pod("a", |pod| {
        pod.set(&["metadata", "generation"], pod.generation() + 1);
        pod.as_map_mut()["spec"]["containers"][0]["resources"] = resources;
    });
}

fn resize_condition(cluster: &TestCluster, kind: &str) -> Value {
    condition::get(&cluster.pod("a").expect("a pod"), kind).json().clone()
}

async fn until_reason(cluster: &TestCluster, kind: &str, reason: &str) {
    cluster.until(reason, |cluster| resize_condition(cluster, kind)["reason"] == reason).await;
}

async fn until_resized(cluster: &TestCluster, resources: &Value) {
    let is_done = |cluster: &TestCluster| {
        let has_none = |kind| resize_condition(cluster, kind).is_null();
        cluster.container("a")["resources"] == *resources
            && has_none("PodResizePending")
            && has_none("PodResizeInProgress")
    };
    cluster.until("resized", is_done).await;
}

/// The CPU and memory limits of the pod's cgroup and of a run's.
fn limits(cluster: &TestCluster, uid: &str, run: &str) -> [(u64, u64); 2] {
    let pod = cluster.runtime.sandbox_spec(uid).expect("a sandbox").resources;
    let run = cluster.runtime.container_spec(uid, run).expect("a run").resources;
    [pod, run]
        .map(|it| (it.cpu_limit_millis.unwrap_or_default(), it.memory_limit_bytes.unwrap_or_default() / MIB))
}

#[tokio::test(start_paused = true)]
async fn pod_cgroup_grows_before_its_containers_and_shrinks_after_them() {
    let (cluster, uid) = cluster_with_pod(sized_pod(size("200m", "64Mi"))).await;
    let pod = "update_resources uid-1 pod";
    let run = "update_resources uid-1 web.0";
    let cases = [
        (size("400m", "128Mi"), (400, 128), vec![pod, run]),
        (size("100m", "32Mi"), (100, 32), vec![run, pod]),
        (size("50m", "48Mi"), (50, 48), vec![pod, run, pod]),
    ];
    for (resources, expected, calls) in cases {
        resize(&cluster, resources.clone());
        until_resized(&cluster, &resources).await;
        assert_eq!(limits(&cluster, &uid, "web.0"), [expected; 2]);
        assert_eq!(cluster.runtime.take_calls(), calls);
        let status = cluster.status("a");
        assert_eq!(
            (&status["resources"], &status["allocatedResources"]),
            (&resources, &resources["requests"])
        );
        assert_eq!(cluster.container("a")["allocatedResources"], resources["requests"]);
    }
    assert_eq!(cluster.status("a")["observedGeneration"], 4);
    cluster.until_event("3 Normal ResizeCompleted Pod resize completed").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn resize_policy_restarts_only_for_its_resource() {
    let mut spec = sized_pod(size("200m", "64Mi"));
    spec["containers"][0]["resizePolicy"] =
        json!([{"resourceName": "memory", "restartPolicy": "RestartContainer"}]);
    let (cluster, uid) = cluster_with_pod(spec).await;
    resize(&cluster, size("100m", "64Mi"));
    until_resized(&cluster, &size("100m", "64Mi")).await;
    assert_eq!(cluster.container("a")["restartCount"], 0);
    cluster.runtime.take_calls();

    resize(&cluster, size("100m", "32Mi"));
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    until_resized(&cluster, &size("100m", "32Mi")).await;
    let expected =
        ["signal_container uid-1 web.0 15", "update_resources uid-1 pod", "start_container uid-1 web.1 run"];
    assert_eq!(cluster.runtime.take_calls(), expected);
    assert_eq!(limits(&cluster, &uid, "web.1"), [(100, 32); 2]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn memory_limit_waits_until_the_container_uses_less() {
    let (mut cluster, uid) = cluster_with_pod(sized_pod(size("200m", "64Mi"))).await;
    cluster.runtime.set_memory(&uid, "web.0", 50 * MIB);
    resize(&cluster, size("200m", "32Mi"));
    until_reason(&cluster, "PodResizeInProgress", "Error").await;
    cluster.restart().await;
    cluster.advance_seconds(10).await;
    assert_eq!(limits(&cluster, &uid, "web.0"), [(200, 64); 2]);
    assert_eq!(cluster.container("a")["resources"], size("200m", "64Mi"));
    assert_eq!(cluster.status("a")["resources"], size("200m", "64Mi"));

    cluster.runtime.set_memory(&uid, "web.0", 10 * MIB);
    until_resized(&cluster, &size("200m", "32Mi")).await;
    assert_eq!(limits(&cluster, &uid, "web.0"), [(200, 32); 2]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn resize_waits_for_room_on_the_node() {
    let (mut cluster, uid) = cluster_with_pod(sized_pod(size("200m", "64Mi"))).await;
    resize(&cluster, size("100k", "64Mi"));
    until_reason(&cluster, "PodResizePending", "Infeasible").await;

    let node = CapacityReader::new(&cluster.config, &HostMonitor::new(Default::default)).allocatable();
    cluster.bind("b", sized_pod(size(&format!("{}m", node.cpu_millis - 300), "64Mi")));
    cluster.until_running("b").await;
    resize(&cluster, size("400m", "64Mi"));
    until_reason(&cluster, "PodResizePending", "Deferred").await;
    cluster.restart().await;
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    assert_eq!(limits(&cluster, &uid, "web.1"), [(200, 64); 2], "a new run has the allocated size");
    assert_eq!(cluster.container("a")["allocatedResources"]["cpu"], "200m");

    cluster.delete_gracefully("b");
    until_resized(&cluster, &size("400m", "64Mi")).await;
    assert_eq!(limits(&cluster, &uid, "web.1"), [(400, 64); 2]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn deferred_resizes_get_room_by_priority_and_then_by_age() {
    let (cluster, _) = cluster_with_pod(sized_pod(size("10m", "64Mi"))).await;
    let node = CapacityReader::new(&cluster.config, &HostMonitor::new(Default::default)).allocatable();
    let large = size(&format!("{}m", node.cpu_millis / 2 + 1), "64Mi");
    resize(&cluster, large.clone());
    until_resized(&cluster, &large).await;
    for (name, priority) in [("older", 0), ("newer", 0), ("important", 1)] {
        let mut spec = sized_pod(size("10m", "64Mi"));
        spec["priority"] = priority.into();
        cluster.bind(name, spec);
        cluster.until_running(name).await;
        cluster
            .update_pod(name, |pod| pod.as_map_mut()["spec"]["containers"][0]["resources"] = large.clone());
        cluster.until("deferred", |cluster| cluster.status(name).to_string().contains("Deferred")).await;
    }
    for (leaving, next) in [("a", "important"), ("important", "older"), ("older", "newer")] {
        cluster.delete_gracefully(leaving);
        cluster.until(next, |cluster| cluster.container(next)["resources"] == large).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_that_bypasses_the_scheduler_needs_room() {
    let (cluster, _) = cluster_with_pod(sized_pod(size("200m", "64Mi"))).await;
    let node = CapacityReader::new(&cluster.config, &HostMonitor::new(Default::default)).allocatable();
    let rest = sized_pod(size(&format!("{}m", node.cpu_millis - 200), "64Mi"));
    cluster.bind_without_scheduler("huge", sized_pod(size("1m", "1Ei")));
    cluster.until("a rejection", |cluster| cluster.status("huge")["reason"] == "OutOfmemory").await;
    cluster.bind("bound", sized_pod(size("1000000", "64Mi")));
    cluster.until("a rejection", |cluster| cluster.status("bound")["reason"] == "OutOfcpu").await;
    cluster.bind_without_scheduler("b", rest.clone());
    cluster.bind_without_scheduler("c", rest);
    let outcomes = |cluster: &TestCluster| {
        let mut phases = ["b", "c"].map(|name| cluster.status(name)["phase"].to_string());
        phases.sort();
        phases.concat()
    };
    cluster.until("one of two runs", |cluster| outcomes(cluster) == r#""Failed""Running""#).await;
    assert!(["b", "c"].iter().any(|name| cluster.status(name)["reason"] == "OutOfcpu"));
    cluster.bind("late", sized_pod(size("100m", "64Mi")));
    cluster
        .until("no room beside the others", |cluster| cluster.status("late")["reason"] == "OutOfcpu")
        .await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn resize_while_the_agent_is_down_takes_effect() {
    let (mut cluster, uid) = cluster_with_pod(sized_pod(size("200m", "64Mi"))).await;
    cluster.restart().await;
    cluster.advance_seconds(5).await;
    assert_eq!(cluster.runtime.take_calls(), [""; 0], "a pod that never changed is left alone");
    cluster.restart_after(|cluster| resize(cluster, size("300m", "32Mi"))).await;
    until_resized(&cluster, &size("300m", "32Mi")).await;
    assert_eq!(limits(&cluster, &uid, "web.0"), [(300, 32); 2]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_level_resources_are_resized() {
    let mut spec = single_container("run", "Always");
    spec["resources"] = size("200m", "64Mi");
    let (mut cluster, uid) = cluster_with_pod(spec).await;
    let resize_pod = |cluster: &TestCluster, generation: i64, resources: Value| {
        cluster.update_pod("a", |pod| {
            pod.set(&["metadata", "generation"], generation);
            pod.set(&["spec", "resources"], resources);
        });
    };
    cluster.restart_after(|cluster| resize_pod(cluster, 2, size("100k", "64Mi"))).await;
    until_reason(&cluster, "PodResizePending", "Infeasible").await;
    assert_eq!(limits(&cluster, &uid, "web.0")[0], (200, 64));
    resize_pod(&cluster, 3, size("100m", "96Mi"));
    cluster.until("resized", |cluster| cluster.status("a")["resources"] == size("100m", "96Mi")).await;
    assert_eq!(limits(&cluster, &uid, "web.0"), [(100, 96); 2], "the container has the limits of its pod");
    cluster.stop().await;
}
