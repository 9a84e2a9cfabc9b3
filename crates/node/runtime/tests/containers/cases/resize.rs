//! Limits that change while a pod runs, and the CPUs of a container.

use xebec_runtime::{ContainerSpec, Resources, Runtime, SandboxSpec};

use crate::test_node::{TestNode, eventually, is_unified};

fn limits(cpu_millis: u64, memory_mib: u64) -> Resources {
    Resources {
        cpu_limit_millis: Some(cpu_millis),
        memory_limit_bytes: Some(memory_mib << 20),
        ..Resources::default()
    }
}

/// The CPU quota and the memory limit of a cgroup.
fn read_limits(node: &TestNode, path: &str) -> [Option<u64>; 2] {
    let files =
        if is_unified() { ["cpu.max", "memory.max"] } else { ["cpu.cfs_quota_us", "memory.limit_in_bytes"] };
    let first_number = |text: String| text.split(' ').next()?.parse().ok().filter(|number| *number < 1 << 60);
    files.map(|file| first_number(node.read_cgroup(path, file).expect("the controller exists")))
}

pub(super) async fn limits_change_while_containers_run() {
    let node = TestNode::new().await;
    node.runtime
        .run_sandbox(SandboxSpec { resources: limits(500, 32), ..node.sandbox("u1") })
        .await
        .expect("runs");
    node.start_sleeper("u1", "a-0", |spec| spec.resources = limits(500, 32)).await.expect("starts");
    for id in [None, Some("a-0")] {
        node.runtime.update_resources("u1", id, limits(900, 64)).await.expect("raises");
    }
    node.start_sleeper("u1", "b-0", |_| ()).await.expect("starts");
    let raised = [Some(90_000), Some(64 << 20)];
    assert_eq!([read_limits(&node, "podu1"), read_limits(&node, "podu1/a-0")], [raised; 2]);

    node.exec("u1", "a-0", "head -c 8000000 /dev/zero > /dev/shm/held").await;
    let error =
        node.runtime.update_resources("u1", Some("a-0"), limits(200, 4)).await.expect_err("it uses more");
    assert!(error.to_string().contains("below current usage"), "{error}");
    assert_eq!(read_limits(&node, "podu1/a-0"), raised);

    node.runtime.update_resources("u1", Some("a-0"), Resources::default()).await.expect("lifts");
    assert_eq!(read_limits(&node, "podu1/a-0"), [None, None]);
    node.runtime.update_resources("u1", Some("c-0"), limits(200, 32)).await.expect_err("no such container");
    node.remove_pods().await;
}

pub(super) async fn resized_limits_outlast_a_start() {
    let node = TestNode::new().await;
    node.runtime
        .run_sandbox(SandboxSpec { resources: limits(500, 32), ..node.sandbox("u1") })
        .await
        .expect("runs");
    node.runtime.update_resources("u1", None, limits(900, 64)).await.expect("raises");
    node.start_sleeper("u1", "a-0", |spec| spec.resources = limits(800, 48)).await.expect("starts");
    assert_eq!(read_limits(&node, "podu1"), [Some(90_000), Some(64 << 20)]);
    assert_eq!(read_limits(&node, "podu1/a-0"), [Some(80_000), Some(48 << 20)]);
    node.remove_pods().await;
}

pub(super) async fn containers_run_on_their_cpus() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let cpus = async |id| node.exec("u1", id, "grep Cpus_allowed_list /proc/1/status").await.1;
    node.start_sleeper("u1", "a-0", |_| ()).await.expect("starts");
    let all = cpus("a-0").await;
    let last = all.trim().rsplit(['\t', '-', ',']).next().expect("a CPU");
    let pinned = Resources { cpuset: Some(last.into()), ..Resources::default() };
    node.start_sleeper("u1", "b-0", |spec| spec.resources = pinned).await.expect("starts");
    node.runtime.set_cpuset("u1", "a-0", last).await.expect("pins");
    for id in ["a-0", "b-0"] {
        assert_eq!(cpus(id).await, format!("Cpus_allowed_list:\t{last}\n"), "{id}");
    }
    node.remove_pods().await;
}

pub(super) async fn exited_containers_do_not_hold_up_a_resize() {
    let node = TestNode::new().await;
    node.runtime
        .run_sandbox(SandboxSpec { resources: limits(800, 64), ..node.sandbox("u1") })
        .await
        .expect("runs");
    // A file that is read repeatedly counts as memory in use.
    let script = "head -c 24000000 /dev/zero > /file; cat /file /file /file > /dev/null";
    let spec = ContainerSpec { resources: limits(800, 64), ..node.container("a-0", script) };
    node.runtime.start_container("u1", spec).await.expect("starts");
    node.wait_for_exit("u1", "a-0").await;
    for (id, cpu_millis, memory_mib) in [("a-1", 300, 16), ("a-2", 900, 96)] {
        let size = limits(cpu_millis, memory_mib);
        // The kernel frees a page only once it is on the disk.
        eventually(async || node.runtime.update_resources("u1", None, size.clone()).await.ok()).await;
        node.start_sleeper("u1", id, |spec| spec.resources = size).await.expect("starts");
        assert_eq!(read_limits(&node, "podu1"), [Some(cpu_millis * 100), Some(memory_mib << 20)]);
    }
    node.remove_pods().await;
}
