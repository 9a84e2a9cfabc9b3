//! Pods with their own user namespace.

use std::fs;
use std::os::unix::fs::MetadataExt;

use expect_test::expect;
use xebec_runtime::{ContainerSpec, Mount, MountSource, Runtime, SandboxSpec};

use crate::test_node::{TestNode, eventually};

fn own_users(node: &TestNode, uid: &str) -> SandboxSpec {
    SandboxSpec { user_namespace: true, ..node.sandbox(uid) }
}

/// The host's id of a container's main process.
async fn host_user(node: &TestNode, uid: &str, id: &str) -> u32 {
    let pid = node.state(uid, id).await.expect("it runs").pid;
    fs::metadata(format!("/proc/{pid}")).expect("it runs").uid()
}

pub(super) async fn pod_has_its_own_ids() {
    let node = TestNode::new().await;
    let volume = node.dir.join("volume");
    let secrets = node.dir.join("secrets");
    fs::create_dir(&volume).expect("creates");
    let sysctls = vec![("net.ipv4.ping_group_range".to_owned(), "7 9".to_owned())];
    let spec = SandboxSpec { sysctls, memory_dirs: vec![secrets.clone()], ..own_users(&node, "u1") };
    node.runtime.run_sandbox(spec).await.expect("runs");
    let script = "echo reopened > /dev/stdout; exec sleep 1000";
    let mut spec = ContainerSpec { working_dir: Some("/work".into()), ..node.container("a-0", script) };
    let part = MountSource::Below { volume: volume.clone(), path: "part".into(), written: "part".into() };
    let image = MountSource::Image { image: "busybox".into(), sub_path: None };
    spec.mounts = vec![
        Mount::bind(&volume, "/v", false),
        Mount::bind(secrets, "/v/run/secrets", true),
        Mount::from_source(part, "/part", false),
        Mount::from_source(image, "/image", true),
    ];
    spec.security.add_capabilities = vec!["NET_ADMIN".into(), "SYS_ADMIN".into()];
    node.runtime.start_container("u1", spec).await.expect("starts");
    eventually(async || (node.log("a-0") == "stdout F reopened\n").then_some(())).await;
    let script = "id -u; hostname; cat /proc/sys/net/ipv4/ping_group_range
        echo $(busybox stat -c %u:%g / /bin/busybox /work /dev /etc/hosts /v /v/run/secrets /part /image/bin)
        echo > /v/new && busybox chown 33:34 /v/new && echo >> /etc/passwd && echo writes
        ip link set eth0 mtu 1300 && mount -t tmpfs own /work && echo administers
        mount -o remount,bind,rw /v/run/secrets 2>/dev/null || echo stays read-only
        [ $(busybox readlink /proc/1/ns/user) = $(busybox readlink /proc/self/ns/user) ] && echo same users";
    expect![[r#"
        0
        host-u1
        7	9
        0:0 0:0 0:0 0:0 0:0 0:0 0:0 0:0 0:0
        writes
        administers
        stays read-only
        same users
    "#]]
    .assert_eq(&node.exec("u1", "a-0", script).await.1);
    let created = fs::metadata(volume.join("new")).expect("exists");
    assert_eq!((created.uid(), created.gid()), (33, 34), "a volume does not depend on the pod's range");
    for folder in node.cgroup_folders("podu1/a-0") {
        assert_eq!(fs::metadata(folder).expect("exists").uid(), 0, "the pod does not own its limits");
    }

    let root = host_user(&node, "u1", "a-0").await;
    assert!(root > u32::from(u16::MAX), "{root}");
    let as_user =
        |user| move |spec: &mut ContainerSpec| (spec.security.run_as_user, spec.tty) = (Some(user), true);
    node.start_sleeper("u1", "b-0", as_user(33)).await.expect("starts");
    eventually(async || (host_user(&node, "u1", "b-0").await == root + 33).then_some(())).await;
    let error = node.start_sleeper("u1", "c-0", as_user(70_000)).await.expect_err("not mapped");
    assert_eq!(error.to_string(), "with hostUsers: false, user and group ids must be below 65536, not 70000");
    node.remove_pods().await;
}

pub(super) async fn ranges_survive_the_agent() {
    let first = TestNode::new().await;
    first.runtime.run_sandbox(own_users(&first, "u1")).await.expect("runs");
    first.start_sleeper("u1", "a-0", |_| ()).await.expect("starts");
    let before = first.exec("u1", "a-0", "cat /proc/self/uid_map").await;
    first.runtime.close().await;
    let node = TestNode::open(&first.dir).await;
    node.runtime
        .run_sandbox(SandboxSpec { share_pid_namespace: true, ..own_users(&node, "u2") })
        .await
        .expect("runs");
    for uid in ["u1", "u2"] {
        node.start_sleeper(uid, "b-0", |_| ()).await.expect("starts");
    }
    assert_eq!(node.exec("u1", "b-0", "cat /proc/self/uid_map").await, before);
    assert_ne!(node.exec("u2", "b-0", "cat /proc/self/uid_map").await.1, before.1);
    node.remove_pods().await;
}

pub(super) async fn only_unmasked_proc_shows_everything() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(own_users(&node, "u1")).await.expect("runs");
    for (id, unmasked) in [("a-0", false), ("b-0", true)] {
        node.start_sleeper("u1", id, |spec| spec.security.unmasked_proc = unmasked).await.expect("starts");
        let (_, covered) = node.exec("u1", id, "grep ' /proc/' /proc/mounts").await;
        assert_eq!(covered.is_empty(), unmasked, "{covered}");
    }
    node.remove_pods().await;
}
