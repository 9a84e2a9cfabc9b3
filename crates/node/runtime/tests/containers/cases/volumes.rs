//! Image volumes, and mounts that come and go while a pod runs.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use xebec_runtime::{ContainerSpec, Mount, MountSource, Runtime};
use xebec_tests::registry::{Registry, RegistryOptions};

use crate::test_node::TestNode;

/// A tmpfs on the host with one file, until it is dropped.
struct HostTmpfs(PathBuf);

impl HostTmpfs {
    fn mount(path: &Path, propagation: MsFlags) -> HostTmpfs {
        fs::create_dir_all(path).expect("creates");
        mount(Some("tmpfs"), path, Some("tmpfs"), MsFlags::empty(), None::<&str>).expect("mounts");
        let mounted = HostTmpfs(path.to_owned());
        mount(None::<&str>, path, None::<&str>, propagation, None::<&str>).expect("changes the propagation");
        fs::write(path.join("file"), "mounted\n").expect("writes");
        mounted
    }
}

impl Drop for HostTmpfs {
    fn drop(&mut self) {
        // It may have gone with its parent.
        let _ = umount2(&self.0, MntFlags::MNT_DETACH);
    }
}

pub(super) async fn image_volumes_are_read_only_and_kept() {
    let node = TestNode::new().await;
    let root = node.dir.join("data-image");
    fs::create_dir_all(root.join("models")).expect("creates");
    fs::write(root.join("models/small"), "weights\n").expect("writes");
    let options =
        xebec_runtime::image::PackOptions { dir: root, name: "data".into(), process: Default::default() };
    xebec_runtime::image::pack(&options, &node.dir.join("data.tar")).expect("packs");
    let registry = Registry::start(Ipv4Addr::LOCALHOST.into(), RegistryOptions::default()).expect("starts");
    let image = registry.push(&node.dir.join("data.tar"), "data").expect("pushes");
    let volume = |sub_path: Option<&str>, target| {
        let source = MountSource::Image { image: image.clone(), sub_path: sub_path.map(PathBuf::from) };
        Mount::from_source(source, target, false)
    };
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let start = async |mounts| node.start_sleeper("u1", "a-0", |spec| spec.mounts = mounts).await;
    assert_eq!(
        start(vec![volume(None, "/all")]).await.expect_err("not pulled").reason(),
        "ErrImageNeverPull"
    );
    node.runtime.pull_image("default", &image, &[]).await.expect("pulls");
    let error = start(vec![volume(Some("none"), "/all")]).await.expect_err("no such path").to_string();
    assert!(error.contains("subPath \"none\": No such file"), "{error}");

    start(vec![volume(None, "/all"), volume(Some("models/small"), "/one")]).await.expect("starts");
    assert_eq!(node.runtime.images().prune().expect("prunes"), []);
    let found = node.exec("u1", "a-0", "cat /all/models/small /one; (echo > /all/new) 2>&1").await.1;
    assert_eq!(found, "weights\nweights\nsh: can't create /all/new: Read-only file system\n");
    node.runtime.remove_container("u1", "a-0").await.expect("removes");
    assert_eq!(node.runtime.images().prune().expect("prunes").len(), 1);
    node.remove_pods().await;
}

pub(super) async fn later_mounts_of_the_host_reach_new_containers() {
    let node = TestNode::new().await;
    let private = HostTmpfs::mount(&node.dir.join("private"), MsFlags::MS_PRIVATE);
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let later = HostTmpfs::mount(&private.0.join("later"), MsFlags::MS_PRIVATE);
    let part = MountSource::Below { volume: later.0.clone(), path: "file".into(), written: "file".into() };
    let mounts = vec![Mount::bind(&later.0, "/v", false), Mount::from_source(part, "/part", false)];
    node.start_sleeper("u1", "a-0", |spec| spec.mounts = mounts).await.expect("starts");
    assert_eq!(node.exec("u1", "a-0", "cat /v/file /part").await, (0, "mounted\n".repeat(2)));
    drop((later, private));
    node.remove_pods().await;
}

pub(super) async fn pod_keeps_a_mount_that_the_agent_has_lost() {
    let node = TestNode::new().await;
    let private = HostTmpfs::mount(&node.dir.join("private"), MsFlags::MS_PRIVATE);
    let lost = HostTmpfs::mount(&private.0.join("lost"), MsFlags::MS_PRIVATE);
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mounts = vec![Mount::bind(&lost.0, "/v", false)];
    drop(lost);
    node.start_sleeper("u1", "a-0", |spec| spec.mounts = mounts).await.expect("starts");
    assert_eq!(node.exec("u1", "a-0", "cat /v/file").await, (0, "mounted\n".into()));
    drop(private);
    node.remove_pods().await;
}

pub(super) async fn bidirectional_mounts_reach_the_host() {
    let node = TestNode::new().await;
    let shared = HostTmpfs::mount(&node.dir.join("shared"), MsFlags::MS_SHARED);
    let private = HostTmpfs::mount(&node.dir.join("private"), MsFlags::MS_PRIVATE);
    let earlier = HostTmpfs::mount(&shared.0.join("earlier"), MsFlags::MS_SHARED);
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let driver = |source: &Path| {
        let both_ways = Mount { bidirectional: true, propagate: true, ..Mount::bind(source, "/both", false) };
        let one_way = Mount { propagate: true, ..Mount::bind(source, "/one", false) };
        |spec: &mut ContainerSpec| (spec.mounts, spec.security.privileged) = (vec![both_ways, one_way], true)
    };
    node.start_sleeper("u1", "a-0", driver(&shared.0)).await.expect("starts");
    let script = "for dir in /both/out /one/in; do busybox mkdir $dir; mount -t tmpfs x $dir; echo $dir > $dir/file; done";
    assert_eq!(node.exec("u1", "a-0", script).await, (0, String::new()));
    let later = HostTmpfs::mount(&shared.0.join("later"), MsFlags::MS_SHARED);
    let found = node.exec("u1", "a-0", "cat /one/out/file /both/later/file /one/later/file").await;
    assert_eq!(found, (0, "/both/out\nmounted\nmounted\n".into()));

    let error =
        node.start_sleeper("u1", "b-0", driver(&private.0)).await.expect_err("not shared").to_string();
    assert!(error.contains("needs a shared mount"), "{error}");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    let on_host = ["out", "in", "earlier", "later"].map(|name| shared.0.join(name).join("file").exists());
    assert_eq!(on_host, [true, false, true, true], "the end of a pod unmounts nothing of the host");
    drop((later, earlier, private, shared));
    node.remove_pods().await;
}

pub(super) async fn only_propagating_mounts_receive_those_of_the_host() {
    let node = TestNode::new().await;
    let shared = HostTmpfs::mount(&node.dir.join("shared"), MsFlags::MS_SHARED);
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let follows = Mount { propagate: true, ..Mount::bind(&shared.0, "/follows", false) };
    let mounts = vec![follows, Mount::bind(&shared.0, "/fixed", true)];
    node.start_sleeper("u1", "a-0", |spec| spec.mounts = mounts).await.expect("starts");
    let later = HostTmpfs::mount(&shared.0.join("later"), MsFlags::MS_SHARED);
    assert_eq!(node.exec("u1", "a-0", "echo /f*/later/*").await.1, "/follows/later/file\n");
    drop((later, shared));
    node.remove_pods().await;
}

pub(super) async fn bind_options_restrict_a_mount() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let start = async |option: &str| {
        let tools = Mount {
            bind_options: vec![option.into()],
            ..Mount::bind(node.dir.join("root/bin"), "/tools", true)
        };
        node.start_sleeper("u1", "a-0", |spec| spec.mounts = vec![tools]).await
    };
    let error = start("rw").await.expect_err("not a restriction").to_string();
    assert_eq!(error, "the mount at /tools: the option \"rw\" must be noexec, nodev or nosuid");
    start("noexec").await.expect("starts");
    assert_eq!(
        node.exec("u1", "a-0", "/tools/true").await,
        (126, "sh: /tools/true: Permission denied\n".into())
    );
    node.remove_pods().await;
}
