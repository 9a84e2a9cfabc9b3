//! What a node gives to its containers: CPUs of their own, huge pages and log files.

use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;
use xebec_runtime::{HugePageLimit, LogRotation, Resources};

use super::fake_sysfs;
use super::test_cluster::{TestCluster, single_container};
use crate::config::AgentConfig;
use crate::config::cpu_manager_policy::CpuManagerPolicy;

const ALL_CPUS: &str = "0,1,2,3,4,5,6,7";

fn spec(limits: Value) -> Value {
    let mut spec = single_container("nginx", "Never");
    spec["containers"][0]["resources"] = json!({"limits": limits});
    spec
}

fn guaranteed(cpu: &str) -> Value {
    spec(json!({"cpu": cpu, "memory": "64Mi"}))
}

async fn run_pod(cluster: &TestCluster, name: &str, spec: Value) -> String {
    cluster.runtime.add_image("nginx", Behavior::Run);
    let uid = cluster.bind(name, spec);
    cluster.until_running(name).await;
    uid
}

fn resources(cluster: &TestCluster, uid: &str) -> Resources {
    cluster.runtime.container_spec(uid, "web.0").expect("the runtime has the spec").resources
}

fn cpus(cluster: &TestCluster, uid: &str) -> String {
    resources(cluster, uid).cpuset.unwrap_or_default()
}

async fn start_with_static_policy() -> TestCluster {
    let mut cluster = TestCluster::start().await;
    fake_sysfs::write_cpus(&cluster.config.data_dir.join("sys"));
    cluster.host.count_cpus = || 8;
    let config = AgentConfig {
        cpu_manager_policy: CpuManagerPolicy::Static,
        system_reserved: toml::from_str("cpu = '500m'").expect("a section"),
        ..cluster.config.clone()
    };
    cluster.restart_with(|_| config).await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn exclusive_cpus_leave_the_shared_ones_and_outlast_the_agent() {
    let mut cluster = start_with_static_policy().await;
    let shared = run_pod(&cluster, "shared", guaranteed("500m")).await;
    assert_eq!(cpus(&cluster, &shared), ALL_CPUS);
    let first = run_pod(&cluster, "first", guaranteed("2")).await;
    assert_eq!([&first, &shared].map(|uid| cpus(&cluster, uid)), ["1,5", "0,2,3,4,6,7"]);
    assert_eq!(resources(&cluster, &shared).cpu_limit_millis, Some(500), "a move keeps the limits");
    cluster.restart().await;
    let second = run_pod(&cluster, "second", guaranteed("2")).await;
    assert_eq!([&first, &second, &shared].map(|uid| cpus(&cluster, uid)), ["1,5", "2,6", "0,3,4,7"]);
    cluster.delete_gracefully("first");
    cluster.runtime.exit(&second, "web.0", 0, false);
    cluster.until("all CPUs are shared", |cluster| cpus(cluster, &shared) == ALL_CPUS).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn containers_get_only_the_cpus_of_the_nodes_cgroup() {
    let mut cluster = start_with_static_policy().await;
    cluster.host.cpuset = Some("2-3,6-7\n".into());
    cluster.restart().await;
    let shared = run_pod(&cluster, "shared", guaranteed("500m")).await;
    let pinned = run_pod(&cluster, "pinned", guaranteed("2")).await;
    assert_eq!([&pinned, &shared].map(|uid| cpus(&cluster, uid)), ["3,7", "2,6"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn container_waits_for_its_exclusive_cpus() {
    let cluster = start_with_static_policy().await;
    run_pod(&cluster, "first", guaranteed("6")).await;
    // Only a critical pod is admitted without room.
    let mut critical = guaranteed("2");
    critical["priorityClassName"] = "system-node-critical".into();
    cluster.bind("second", critical);
    cluster.until_state("second", "waiting", "CreateContainerError").await;
    let message = "not enough cpus available to satisfy request: requested=2, available=1";
    assert_eq!(cluster.container("second")["state"]["waiting"]["message"], message);
    cluster.delete_gracefully("first");
    cluster.until_running("second").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn huge_pages_are_allocatable_in_place_of_memory() {
    let cluster = TestCluster::start().await;
    let sysfs = cluster.config.data_dir.join("sys");
    fake_sysfs::write_huge_pages(&sysfs, 2048, 0);
    let reporter = cluster.spawn_node_reporter();
    let amount = |cluster: &TestCluster, list: &str, name: &str| {
        let node = cluster.api.store.get("nodes", "", "n1").unwrap_or_default();
        node.text(&["status", list, name]).to_owned()
    };
    let memory_kib = |cluster: &TestCluster| -> u64 {
        amount(cluster, "allocatable", "memory").trim_end_matches("Ki").parse().expect("a number")
    };
    cluster.until("no pages", |cluster| amount(cluster, "capacity", "hugepages-2Mi") == "0").await;
    let before = memory_kib(&cluster);
    fake_sysfs::write_huge_pages(&sysfs, 2048, 4);
    cluster.until("four pages", |cluster| amount(cluster, "capacity", "hugepages-2Mi") == "8Mi").await;
    assert_eq!(amount(&cluster, "allocatable", "hugepages-2Mi"), "8Mi");
    assert_eq!(before - memory_kib(&cluster), 8 << 10);
    cluster.stop().await;
    reporter.await.expect("it ends with the agent");
}

#[tokio::test(start_paused = true)]
async fn container_gets_only_the_huge_pages_that_it_requests() {
    let cluster = TestCluster::start().await;
    let sysfs = cluster.config.data_dir.join("sys");
    fake_sysfs::write_huge_pages(&sysfs, 2048, 4);
    fake_sysfs::write_huge_pages(&sysfs, 1 << 20, 0);
    let limit = |limit_bytes| [HugePageLimit { page_size_bytes: 2 << 20, limit_bytes }];
    let plain = run_pod(&cluster, "plain", spec(json!({}))).await;
    assert_eq!(resources(&cluster, &plain).huge_pages, limit(0));
    let db = run_pod(&cluster, "db", spec(json!({"memory": "64Mi", "hugepages-2Mi": "4Mi"}))).await;
    assert_eq!(resources(&cluster, &db).huge_pages, limit(4 << 20));
    assert_eq!(cluster.runtime.sandbox_spec(&db).expect("a sandbox").resources.huge_pages, limit(4 << 20));
    cluster.bind("large", spec(json!({"memory": "64Mi", "hugepages-1Gi": "2Gi"})));
    cluster.until_state("large", "waiting", "CreateContainerError").await;
    let message = cluster.container("large")["state"]["waiting"]["message"].to_string();
    assert!(message.contains("needs 2 huge pages of 1048576 KiB, but the node has 0"), "{message}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn only_configured_log_rotation_reaches_the_runtime() {
    let mut cluster = TestCluster::start().await;
    let before = run_pod(&cluster, "before", spec(json!({}))).await;
    let container_logs = toml::from_str("max_files = 5").expect("a section");
    cluster.restart_with(|cluster| AgentConfig { container_logs, ..cluster.config.clone() }).await;
    let after = run_pod(&cluster, "after", spec(json!({}))).await;
    let specs = [before, after].map(|uid| cluster.runtime.container_spec(&uid, "web.0").expect("a spec"));
    let configured = LogRotation { max_file_bytes: 10 << 20, max_files: 5 };
    assert_eq!(specs.map(|spec| spec.log_rotation), [None, Some(configured)]);
    cluster.stop().await;
}
