//! What an image's configuration does to its containers.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

use expect_test::expect;
use xebec_runtime::image::ProcessConfig;
use xebec_runtime::{ContainerSpec, Mount, Runtime, SandboxSpec};

use super::mount_points::create_volumes;
use crate::test_node::TestNode;

fn with_volumes(paths: &[&str]) -> ProcessConfig {
    ProcessConfig {
        volumes: paths.iter().map(|path| (*path).to_owned()).collect(),
        ..ProcessConfig::default()
    }
}

pub(super) async fn declared_volumes_are_writable_and_end_with_the_container() {
    let node = TestNode::new().await;
    let process =
        with_volumes(&["/data", "/data/inner", "empty/", "/missing", "/", "/proc", "/sys/fs/cgroup"]);
    node.add_image("db", process, |root| {
        ["data", "data/db", "empty"]
            .iter()
            .try_for_each(|name| fs::create_dir(root.join(name)))
            .expect("creates");
        fs::set_permissions(root.join("empty"), fs::Permissions::from_mode(0o1777)).expect("sets");
        fs::write(root.join("data/seed"), "seed\n").expect("writes");
    });
    let script = "exec 2>&1; echo more >> /data/seed; cat /data/seed
        inode() { busybox stat -c %i $1; }; old=$(inode /data/db); busybox mv /data/db /data/moved
        [ $old = $(inode /data/moved) ] && echo renamed
        for dir in /data /data/inner /empty /missing; do head -c 1000000 /dev/urandom > $dir/new; done
        busybox stat -c '%n %a %u' /empty /missing; grep -c ' /empty overlay' /proc/mounts;
        grep -c ' /data overlay [^ ]*nodev' /proc/mounts; echo > /new";
    let change = |spec: &mut ContainerSpec| (spec.image, spec.security.read_only_root) = ("db".into(), true);
    for (uid, user_namespace) in [("u1", false), ("u2", true)] {
        node.runtime.run_sandbox(SandboxSpec { user_namespace, ..node.sandbox(uid) }).await.expect("runs");
        for id in ["a-0", "a-1"] {
            node.start_sleeper(uid, id, change).await.expect("starts");
            expect![[r#"
                seed
                more
                renamed
                /empty 1777 0
                /missing 755 0
                0
                1
                sh: can't create /new: Read-only file system
            "#]]
            .assert_eq(&node.exec(uid, id, script).await.1);
            let usage = node.runtime.pod_layer_usage(uid).await.expect("measures");
            assert!((4_000_000..5_000_000).contains(&usage[0].disk.bytes), "{usage:?}");
            node.runtime.remove_container(uid, id).await.expect("removes");
            assert_eq!(fs::read_dir(node.dir.join("data/pods").join(uid)).expect("reads").count(), 0);
        }
    }
    node.remove_pods().await;
}

pub(super) async fn declared_volume_never_hides_a_volume_of_the_pod() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let process = with_volumes(&["/db/data", "/link", "/logs"]);
    node.add_image("db", process, |root| symlink("cache", root.join("link")).expect("links"));
    let [db, cache, audit] = create_volumes(&node, ["db", "cache", "audit"]);
    let mounts = [(&db, "/db"), (&cache, "/cache"), (&audit, "/logs/audit")];
    let mounts = mounts.map(|(source, target)| Mount::bind(source, target, false)).into();
    node.start_sleeper("u1", "a-0", |spec| (spec.image, spec.mounts) = ("db".into(), mounts))
        .await
        .expect("starts");
    let script = "for dir in /db/data /link /logs/audit; do busybox mkdir -p $dir/new; done";
    assert_eq!(node.exec("u1", "a-0", script).await, (0, String::new()));
    assert_eq!([db.join("data"), cache, audit].map(|folder| folder.join("new").exists()), [true; 3]);
    node.remove_pods().await;
}

pub(super) async fn user_out_of_range_never_runs_as_root() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    node.add_image("max", ProcessConfig { user: "4294967295".into(), ..ProcessConfig::default() }, |_| ());
    let change =
        |spec: &mut ContainerSpec| (spec.image, spec.security.run_as_non_root) = ("max".into(), true);
    let error = node.start_sleeper("u1", "a-0", change).await.expect_err("does not start").to_string();
    assert_eq!(error, "the id \"4294967295\" in the image's USER must be a number between 0 and 2147483647");
    node.remove_pods().await;
}

pub(super) async fn cleared_entrypoint_and_empty_home_are_replaced() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let process = ProcessConfig {
        entrypoint: Some(vec![String::new()]),
        cmd: Some(["sh", "-c", "echo $HOME"].map(String::from).into()),
        env: Some(vec!["HOME=".into()]),
        user: "web".into(),
        ..ProcessConfig::default()
    };
    node.add_image("cleared", process, |_| ());
    let change = |spec: &mut ContainerSpec| (spec.image, spec.command) = ("cleared".into(), Vec::new());
    node.start_sleeper("u1", "a-0", change).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (0, None, false));
    assert_eq!(node.log("a-0"), "stdout F /var/www\n");
    node.remove_pods().await;
}
