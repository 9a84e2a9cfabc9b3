//! Limits over a whole pod, and containers that try to write their own.

use std::fs;

use xebec_runtime::{Resources, Runtime};

use crate::test_node::{TestNode, eventually, pod_cgroups};

/// Reads a file of a pod's cgroup, on v1 or v2.
fn read_pod_cgroup(node: &TestNode, uid: &str, file: &str) -> Option<String> {
    let name = node.dir.file_name().expect("a name").to_string_lossy().into_owned();
    let own = |path: &std::path::PathBuf| path.ends_with(format!("{name}/pod{uid}"));
    let text =
        pod_cgroups().into_iter().filter(own).find_map(|path| fs::read_to_string(path.join(file)).ok());
    text.map(|text| text.trim().to_owned())
}

pub(super) async fn pod_limits_cover_all_containers() {
    let node = TestNode::new().await;
    let mut sandbox = node.sandbox("u1");
    sandbox.resources = Resources { pids_limit: Some(12), ..Resources::default() };
    node.runtime.run_sandbox(sandbox).await.expect("runs");
    // A pod without a CPU request gets the minimum weight.
    let share =
        read_pod_cgroup(&node, "u1", "cpu.shares").or_else(|| read_pod_cgroup(&node, "u1", "cpu.weight"));
    assert_eq!(share.as_deref().map(|share| share == "2" || share == "1"), Some(true), "{share:?}");
    // The limit counts over all of its containers.
    node.runtime.start_container("u1", node.container("a-0", "exec sleep 1000")).await.expect("starts");
    let script = "for n in 1 2 3 4 5 6 7 8 9 10 11 12 13 14; do sleep 1000 & done; wait";
    node.runtime.start_container("u1", node.container("b-0", script)).await.expect("starts");
    let log = eventually(async || Some(node.log("b-0")).filter(|log| log.contains("fork"))).await;
    assert!(log.contains("Resource temporarily unavailable"), "{log}");
    assert_eq!(read_pod_cgroup(&node, "u1", "pids.max").as_deref(), Some("12"));
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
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
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}
