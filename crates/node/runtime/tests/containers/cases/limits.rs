//! Limits over a whole pod or node, and containers that try to write their own.

use std::fs;

use xebec_runtime::{NodeLimits, Resources, Runtime};

use crate::test_node::{NODE_LIMITS, TestNode, eventually, is_unified};

pub(super) async fn pod_limits_cover_all_containers() {
    let node = TestNode::new().await;
    let mut sandbox = node.sandbox("u1");
    sandbox.resources = Resources { pids_limit: Some(12), ..Resources::default() };
    node.runtime.run_sandbox(sandbox).await.expect("runs");
    // A pod without a CPU request gets the minimum weight.
    let share = node.read_cgroup("podu1", "cpu.shares").or_else(|| node.read_cgroup("podu1", "cpu.weight"));
    assert_eq!(share.as_deref().map(|share| share == "2" || share == "1"), Some(true), "{share:?}");
    // The limit counts over all of its containers.
    node.runtime.start_container("u1", node.container("a-0", "exec sleep 1000")).await.expect("starts");
    let script = "for n in 1 2 3 4 5 6 7 8 9 10 11 12 13 14; do sleep 1000 & done; wait";
    node.runtime.start_container("u1", node.container("b-0", script)).await.expect("starts");
    let log = eventually(async || Some(node.log("b-0")).filter(|log| log.contains("fork"))).await;
    assert!(log.contains("Resource temporarily unavailable"), "{log}");
    assert_eq!(node.read_cgroup("podu1", "pids.max").as_deref(), Some("12"));
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

/// Takes memory until it is killed.
const MEMORY_HOG: &str = "x=x; while true; do x=$x$x; done";

pub(super) async fn node_limits_cover_all_pods() {
    let first = TestNode::new().await;
    first.runtime.close().await;
    let node =
        TestNode::open_with_limits(&first.dir, NodeLimits { cpu_millis: 3000, memory_bytes: 32 << 20 }).await;
    let (file, weight) = if is_unified() { ("cpu.weight", "118") } else { ("cpu.shares", "3072") };
    for cgroup in [".", ".."] {
        assert_eq!(node.read_cgroup(cgroup, file).as_deref(), Some(weight));
    }
    let file = if is_unified() { "memory.max" } else { "memory.limit_in_bytes" };
    assert_eq!(node.read_cgroup(".", file).as_deref(), Some("33554432"));
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mut hog = node.container("a-0", MEMORY_HOG);
    hog.resources.oom_score_adj = Some(1000);
    node.runtime.start_container("u1", hog).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (137, Some(9), true));

    // A limit below the present usage kills nothing.
    node.runtime.start_container("u1", node.container("b-0", "exec sleep 1000")).await.expect("starts");
    assert_eq!(node.exec("u1", "b-0", "head -c 4000000 /dev/zero > /dev/shm/held").await.0, 0);
    node.runtime.close().await;
    let node = TestNode::open_with_limits(&first.dir, NodeLimits { memory_bytes: 4096, ..NODE_LIMITS }).await;
    assert_eq!(node.exec("u1", "b-0", "echo alive").await, (0, "alive\n".into()));
    node.runtime.remove_all().await.expect("removes");
}

pub(super) async fn containers_follow_the_memory_policy() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mut spec = node.container("a-0", &format!("({MEMORY_HOG}); exit 3"));
    spec.resources.memory_limit_bytes = Some(16 << 20);
    if is_unified() {
        // The main process would run on, but dies with its child.
        spec.command[2] = format!("({MEMORY_HOG}); exec sleep 1000");
    }
    node.runtime.start_container("u1", spec).await.expect("starts");
    let (file, exit) = if is_unified() {
        ("memory.swap.max", (137, Some(9), true))
    } else {
        ("memory.swappiness", (3, None, true))
    };
    assert_eq!(node.wait_for_exit("u1", "a-0").await, exit);
    assert_eq!(node.read_cgroup("podu1/a-0", file).as_deref(), Some("0"));
    node.runtime.remove_all().await.expect("removes");
}

pub(super) async fn limits_survive_what_a_systemd_reload_does() {
    let node = TestNode::new().await;
    let mut sandbox = node.sandbox("u1");
    sandbox.resources.pids_limit = Some(12);
    node.runtime.run_sandbox(sandbox).await.expect("runs");
    if is_unified() {
        let control = node.cgroup_folders("..")[0].join("cgroup.subtree_control");
        fs::write(control, "-pids").expect_err("the controller is in use below");
    } else {
        // Some hierarchies appear twice, through links.
        node.cgroup_folders("podu1").iter().for_each(|empty| drop(fs::remove_dir(empty)));
        assert_eq!(node.read_cgroup("podu1", "pids.max"), None);
    }
    node.runtime.start_container("u1", node.container("a-0", "exec sleep 1000")).await.expect("starts");
    assert_eq!(node.read_cgroup("podu1", "pids.max").as_deref(), Some("12"));
    node.runtime.remove_all().await.expect("removes");
}

pub(super) async fn container_cannot_change_its_own_limits() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mut spec = node.container("a-0", "exec sleep 1000");
    spec.resources = Resources { pids_limit: Some(50), ..Resources::default() };
    node.runtime.start_container("u1", spec).await.expect("starts");
    let script = "cd /sys/fs/cgroup; busybox find . -name cgroup.procs | while read file; do
        read pid < $file && echo sees itself; echo 0 2>/dev/null > $file && echo writes $file; done;
        for file in pids/pids.max pids.max; do echo max 2>/dev/null > $file && echo writes $file; done;
        busybox mkdir new 2>/dev/null && echo makes; true";
    let (code, text) = node.exec("u1", "a-0", script).await;
    let lines: std::collections::BTreeSet<&str> = text.lines().collect();
    assert_eq!((code, Vec::from_iter(lines)), (0, vec!["sees itself"]), "{text}");
    let (_, magic) = node.exec("u1", "a-0", "busybox stat -f -c %t /sys/fs/cgroup").await;
    let expected = if is_unified() { libc::CGROUP2_SUPER_MAGIC } else { libc::TMPFS_MAGIC };
    assert_eq!(magic, format!("{expected:x}\n"));
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}
