//! Devices: a container has the standard ones, and no access to the host's.

use std::fs;

use nix::sys::stat::{Mode, SFlag, makedev, mknod};
use xebec_runtime::{BlockDevice, ContainerHook, ContainerSecurity, Mount, Runtime};

use crate::test_node::TestNode;

pub(super) async fn host_devices_require_privileges() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    for (id, privileged) in [("a-0", false), ("b-0", true)] {
        let mut spec = node.container(id, "exec sleep 1000");
        let add_capabilities = vec!["MKNOD".to_owned()];
        spec.security = ContainerSecurity { privileged, add_capabilities, ..ContainerSecurity::default() };
        node.runtime.start_container("u1", spec).await.expect("starts");
    }
    // Every host has /dev/kmsg (1:11). `/null` stands for a device file in an image.
    let script = "cd /dev; busybox mknod log c 1 11; busybox mknod disk b 7 0; busybox mknod /null c 1 3
        for file in log disk /null; do (exec 3< $file) 2>&1 && echo $file opens; done
        echo x > null && head -c 3 zero | busybox wc -c; head -c 3 urandom | busybox wc -c; (exec 3<> ptmx) && echo all";
    let usable = "3\n3\nall\n";
    let (code, text) = node.exec("u1", "a-0", script).await;
    let refused = "sh: can't open log: Operation not permitted\nsh: can't open disk: Operation not permitted\nsh: can't open /null: Permission denied\n";
    assert_eq!((code, text), (0, format!("{refused}{usable}")));
    let (code, text) = node.exec("u1", "b-0", script).await;
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("log opens") && text.contains("/null opens") && text.ends_with(usable), "{text}");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn block_device_is_usable_as_requested() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    // A major number for local use, which has no driver: an open that the cgroup permits finds no device.
    let disk = node.dir.join("disk");
    mknod(&disk, SFlag::S_IFBLK, Mode::S_IRUSR | Mode::S_IWUSR, makedev(60, 70_000)).expect("root may");
    let device =
        |read_only| BlockDevice { host_path: disk.clone(), container_path: "/data/disk".into(), read_only };
    let script = "(exec 3< /data/disk) 2>&1; (exec 3<> /data/disk) 2>&1; test -b /data/disk";
    let permitted = "No such device or address";
    let denied = "Operation not permitted";
    for (id, read_only, expected) in
        [("a-0", false, [permitted, permitted]), ("b-0", true, [permitted, denied])]
    {
        node.start_sleeper("u1", id, |spec| spec.devices = vec![device(read_only)]).await.expect("starts");
        let (code, text) = node.exec("u1", id, script).await;
        let causes: Vec<&str> = text.lines().filter_map(|line| line.rsplit(": ").next()).collect();
        assert_eq!((code, causes), (0, expected.to_vec()));
    }
    let folder = BlockDevice { host_path: node.dir.clone(), ..device(false) };
    let error =
        node.start_sleeper("u1", "c-0", |spec| spec.devices = vec![folder]).await.expect_err("a folder");
    assert!(error.to_string().ends_with("is not a device"), "{error}");
    node.remove_pods().await;
}

pub(super) async fn volume_at_dev_is_left_unchanged() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let dev = node.dir.join("dev");
    let message = node.dir.join("message");
    fs::create_dir(&dev).expect("creates");
    for (path, text) in [(dev.join("ptmx"), "kept\n"), (dev.join("log"), ""), (message.clone(), "above\n")] {
        fs::write(path, text).expect("writes");
    }
    let below = ["/dev/log", "/dev/other"].map(|target| Mount::bind(&message, target, false));
    let mounts = [Mount::bind(&dev, "/dev", false)].into_iter().chain(below).collect();
    node.start_sleeper("u1", "a-0", |spec| spec.mounts = mounts).await.expect("starts");
    let found = node.exec("u1", "a-0", "cd /dev; ls -A; cat ptmx log").await;
    assert_eq!(found, (0, "log\nptmx\nkept\nabove\n".into()));
    node.remove_pods().await;
}

pub(super) async fn hooks_prepare_the_root_or_prevent_the_start() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let hook = |stage: &str, script: &str| ContainerHook {
        stage: stage.into(),
        path: "/bin/sh".into(),
        args: ["sh", "-c", script].map(str::to_owned).into(),
        env: vec!["PATH=/usr/bin:/bin".into(), format!("STAGE={stage}")],
        timeout_seconds: None,
    };
    // As NVIDIA's hooks do: the state on stdin names the bundle, and its configuration names the root.
    let script = r#"bundle=$(sed 's/.*"bundle":"\([^"]*\)".*/\1/')
        echo $STAGE >> "$(sed 's/.*"root":{"path":"\([^"]*\)".*/\1/' "$bundle/config.json")/hooked""#;
    let hooks = ContainerHook::STAGES.map(|stage| hook(stage, script)).into();
    node.start_sleeper("u1", "a-0", |spec| spec.hooks = hooks).await.expect("starts");
    let expected = "prestart\ncreateRuntime\ncreateContainer\npoststart\n";
    assert_eq!(node.exec("u1", "a-0", "cat /hooked").await, (0, expected.into()));
    let failing = vec![hook("createContainer", "exit 3")];
    let error =
        node.start_sleeper("u1", "b-0", |spec| spec.hooks = failing).await.expect_err("the hook fails");
    assert_eq!(
        error.to_string(),
        "shim of pod u1: failed to run create container hooks: non zero exit code 3"
    );
    node.remove_pods().await;
}
