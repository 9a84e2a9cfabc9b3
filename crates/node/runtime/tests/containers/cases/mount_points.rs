//! Where mounts go: their order, links on the way, and mount points that do not exist.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use expect_test::expect;
use xebec_runtime::image::ProcessConfig;
use xebec_runtime::{ContainerSpec, Mount, Runtime};

use crate::test_node::TestNode;

/// Creates empty folders on the host.
pub(super) fn create_volumes<const N: usize>(node: &TestNode, names: [&str; N]) -> [PathBuf; N] {
    let volumes = names.map(|name| node.dir.join("volumes").join(name));
    volumes.iter().try_for_each(fs::create_dir_all).expect("creates");
    volumes
}

pub(super) async fn parents_are_mounted_first() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let [db, data, etc] = create_volumes(&node, ["db", "data", "etc"]);
    let mounts = vec![
        Mount::bind(&db, "/data/db", false),
        Mount::bind(&data, "data/", false),
        Mount::bind(etc, "/etc", false),
    ];
    let change =
        |spec: &mut ContainerSpec| (spec.mounts, spec.working_dir) = (mounts, Some("/data/a/b".into()));
    node.start_sleeper("u1", "a-0", change).await.expect("starts");
    let found = node.exec("u1", "a-0", "echo > /data/db/row; echo > here; cat /etc/resolv.conf").await;
    assert_eq!(found, (0, "nameserver 10.43.0.10\n".into()));
    assert!(db.join("row").exists() && data.join("a/b/here").exists());
    node.remove_pods().await;
}

pub(super) async fn dangling_links_are_resolved_inside_the_root() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let [run, lock, token, outside] = create_volumes(&node, ["run", "lock", "token", "outside"]);
    node.add_image("links", ProcessConfig::default(), |root| {
        fs::create_dir(root.join("var")).expect("creates");
        symlink("../run/resolve/resolv.conf", root.join("etc/resolv.conf")).expect("links");
        symlink("/run", root.join("var/run")).expect("links");
        symlink(outside.join("hosts"), root.join("etc/hosts")).expect("links");
        symlink(outside.join("work"), root.join("work")).expect("links");
    });
    let token_mount = Mount::bind(&token, "/var/run/secrets/token", false);
    // Only the link shows that the last mount is the parent of the others.
    let nested = vec![
        token_mount.clone(),
        Mount::bind(&lock, "/run/lock", false),
        Mount::bind(run, "/var/run", false),
    ];
    for (id, mounts) in [("a-0", vec![token_mount]), ("b-0", nested)] {
        let change = |spec: &mut ContainerSpec| {
            spec.image = "links".into();
            spec.mounts = mounts;
            spec.working_dir = Some("/work".into());
        };
        node.start_sleeper("u1", id, change).await.expect("starts");
        let script =
            format!("echo > /run/secrets/token/{id}; cat /etc/resolv.conf; grep -c host-u1 /etc/hosts");
        assert_eq!(node.exec("u1", id, &script).await, (0, "nameserver 10.43.0.10\n1\n".into()));
        assert!(token.join(id).exists());
    }
    assert_eq!(node.exec("u1", "b-0", "echo > /run/lock/held").await.0, 0);
    assert!(lock.join("held").exists());
    assert_eq!(fs::read_dir(outside).expect("reads").count(), 0, "nothing is created on the host");
    node.remove_pods().await;
}

pub(super) async fn mount_point_is_created_in_a_volume_that_takes_it() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let [config, extra] = create_volumes(&node, ["config", "extra"]);
    fs::write(extra.join("key"), "secret\n").expect("writes");
    let mounts = vec![
        Mount { takes_mount_points: true, ..Mount::bind(config, "/config", true) },
        Mount::bind(&extra, "/config/conf.d/extra", true),
        Mount::bind(extra.join("key"), "/config/key", true),
    ];
    node.start_sleeper("u1", "a-0", |spec| spec.mounts = mounts).await.expect("starts");
    let found = node.exec("u1", "a-0", "cd /config; cat key conf.d/extra/key; (echo > new) 2>&1").await.1;
    assert_eq!(found, "secret\nsecret\nsh: can't create new: Read-only file system\n");
    node.remove_pods().await;
}

pub(super) async fn unusable_paths_are_explained() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let [volume, outside] = create_volumes(&node, ["volume", "outside"]);
    let file = node.dir.join("root/etc/passwd");
    node.add_image("dev-link", ProcessConfig::default(), |root| {
        symlink(&outside, root.join("dev")).expect("links")
    });
    let mut errors = String::new();
    for (image, mounts, working_dir) in [
        ("busybox", vec![Mount::bind(&volume, "/v", true), Mount::bind(&volume, "/v/below", false)], "/"),
        ("busybox", vec![Mount::bind(&volume, "/v", true)], "/v/below"),
        ("busybox", vec![Mount::bind(&volume, "/etc/passwd", false)], "/"),
        ("busybox", vec![Mount::bind(&file, "/bin", false)], "/"),
        ("busybox", vec![Mount::bind(&volume, "/bin/..", false)], "/"),
        ("busybox", vec![Mount::bind(&volume, "/proc", false)], "/"),
        ("busybox", vec![Mount::bind(&volume, "/sys/none", false)], "/"),
        ("busybox", Vec::new(), "/etc/passwd"),
        ("dev-link", Vec::new(), "/"),
    ] {
        let change = |spec: &mut ContainerSpec| {
            spec.image = image.into();
            spec.mounts = mounts;
            spec.working_dir = Some(working_dir.into());
        };
        errors +=
            &format!("{}\n", node.start_sleeper("u1", "a-0", change).await.expect_err("does not start"));
    }
    expect![[r#"
        the mount at /v/below: it does not exist in the read-only mount at /v: create it there, or use another path
        the working directory /v/below: it does not exist in the read-only mount at /v: create it there, or use another path
        the mount at /etc/passwd: /etc/passwd is a file, where a folder is needed: use another path
        the mount at /bin: /bin is a folder, and a file cannot be mounted on it: add the file's name to the path
        the mount at /bin/..: it would replace the container's root: use a path below /
        the mount at /proc: it would hide files of /proc: use another path
        shim of pod u1: failed to mount "/sys/none": create next directory component failed: read-only file system
        the working directory /etc/passwd: /etc/passwd is a file, where a folder is needed: use another path
        /dev of the image is not a folder: remove it from the image
    "#]]
    .assert_eq(&errors);
    assert_eq!([volume, outside].map(|folder| fs::read_dir(folder).expect("reads").count()), [0, 0]);
    node.remove_pods().await;
}
