//! Cgroups within cgroups: a container that manages its own, and a node inside a container.

use std::fs;

use xebec_runtime::Runtime;

use crate::service_cgroup::ServiceCgroup;
use crate::test_node::{TestNode, eventually, is_unified};

pub(super) async fn exec_into_a_container_with_its_own_cgroups() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let delegate = "for name in $(cat cgroup.controllers); do echo +$name > cgroup.subtree_control; done";
    let (hierarchy, delegate, expected) = if is_unified() {
        ("$(busybox sed -n s/^0:://p /proc/self/cgroup)", delegate, "/podu1/a-0/init.scope\n")
    } else {
        ("pids", "true", "/podu1/a-0\n")
    };
    let script = format!(
        "set -e; cd /sys/fs/cgroup/{hierarchy}; busybox mkdir init.scope; echo 1 > init.scope/cgroup.procs
        {delegate}; echo ready; exec sleep 1000"
    );
    let mut spec = node.container("a-0", &script);
    spec.security.privileged = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    let log = eventually(async || Some(node.log("a-0")).filter(|log| !log.is_empty())).await;
    assert_eq!(log, "stdout F ready\n");
    let (code, cgroups) = node.exec("u1", "a-0", "cat /proc/self/cgroup").await;
    assert!(code == 0 && cgroups.contains(expected), "{cgroups}");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn node_inside_a_container() {
    let container = ServiceCgroup::new();
    let read = |file: &str| fs::read_to_string(container.folders[0].join(file)).expect("reads");
    // On a hybrid host, v2 has no controllers for limits.
    let test = if is_unified() { "follow_the_memory_policy" } else { "run_logs" };
    let script =
        format!("umount -l /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup && \"$0\" {test}");
    let mut command = container.command();
    command.args(["unshare", "--cgroup", "--mount", "sh", "-c", &script]);
    let output = command.arg(std::env::current_exe().expect("a path")).output().expect("runs");
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
    assert_eq!(read("cgroup.subtree_control"), read("cgroup.controllers"));
    assert_eq!(read("init/cgroup.type"), "domain\n");
}
