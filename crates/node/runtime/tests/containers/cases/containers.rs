//! The lifecycle, privileges and mounts of containers, and start errors.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

use expect_test::expect;
use xebec_runtime::{ContainerSecurity, Mount, MountSource, Resources, Runtime};

use super::recovery::is_dead;
use crate::test_node::{TestNode, eventually};

pub(super) async fn run_logs_and_exit_codes() {
    let node = TestNode::new().await;
    let sandbox = node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    assert_eq!(
        sandbox,
        node.runtime.run_sandbox(node.sandbox("u1")).await.expect("run_sandbox is idempotent")
    );
    let script = "echo out; echo err >&2; hostname; cat /etc/resolv.conf; exit 7";
    node.runtime.start_container("u1", node.container("a-0", script)).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (7, None, false));
    let mut log: Vec<String> = node.log("a-0").lines().map(str::to_owned).collect();
    log.sort();
    let expected = ["stderr F err", "stdout F host-u1", "stdout F nameserver 10.43.0.10", "stdout F out"];
    assert_eq!(log, expected);

    // `sleep` runs in the background, since a shell delays traps until its foreground child exits.
    let script = "trap 'exit 3' TERM; sleep 1000 & wait";
    node.runtime.start_container("u1", node.container("b-0", script)).await.expect("starts");
    node.runtime.signal_container("u1", "b-0", libc::SIGTERM).await.expect("signals");
    node.runtime.start_container("u1", node.container("c-0", "exec sleep 1000")).await.expect("starts");
    node.runtime.signal_container("u1", "c-0", libc::SIGKILL).await.expect("signals");
    assert_eq!(node.wait_for_exit("u1", "c-0").await, (137, Some(9), false));
    node.runtime.remove_container("u1", "b-0").await.expect("a running container can be removed");
    node.runtime.remove_container("u1", "b-0").await.expect("removal is idempotent");
    assert_eq!(node.state("u1", "b-0").await, None);
    node.runtime.remove_sandbox("u1").await.expect("removes");
    node.runtime.remove_sandbox("u1").await.expect("removal is idempotent");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn failed_start_reports_its_cause() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mut errors = Vec::new();
    let mut start = async |spec| {
        let error = node.runtime.start_container("u1", spec).await.expect_err("does not start");
        errors.push(format!("{}: {error}\n", error.reason()));
    };
    let base = node.container("a-0", "true");
    start(xebec_runtime::ContainerSpec { image: "nothere:1".into(), ..base.clone() }).await;
    start(xebec_runtime::ContainerSpec { command: vec!["/nothere".into()], ..base.clone() }).await;
    start(xebec_runtime::ContainerSpec { command: vec!["/etc/passwd".into()], ..base.clone() }).await;
    start(xebec_runtime::ContainerSpec { id: "../a".into(), ..base.clone() }).await;
    let security = ContainerSecurity { run_as_non_root: true, ..ContainerSecurity::default() };
    start(xebec_runtime::ContainerSpec { security, ..base.clone() }).await;
    let mounts = vec![Mount::bind("/nothere/at/all", "/x", false)];
    start(xebec_runtime::ContainerSpec { mounts, ..base.clone() }).await;
    expect![[r#"
        ErrImageNeverPull: image "nothere:1" is not on this node; import it with `xebec image import`
        StartError: cannot start "/nothere": no such file or directory
        StartError: cannot start "/etc/passwd": permission denied
        CreateContainerConfigError: container id "../a" must be letters, digits, '-', '_' and '.' (at most 128)
        CreateContainerConfigError: container has runAsNonRoot and image will run as root: set runAsUser
        CreateContainerConfigError: the mount at /x: /nothere/at/all does not exist
    "#]]
    .assert_eq(&errors.concat());
    node.runtime.start_container("u1", base.clone()).await.expect("the same id still starts");
    let error = node.runtime.start_container("u1", base).await.expect_err("the id is in use");
    assert_eq!(error.to_string(), "container \"a-0\" already exists");
    let error =
        node.runtime.start_container("u2", node.container("a-0", "true")).await.expect_err("no sandbox");
    assert_eq!(error.to_string(), "no sandbox for pod u2");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn user_and_privileges() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let script = "id; grep -E 'Cap(Eff|Bnd)|NoNewPrivs|Seccomp:' /proc/self/status; echo umask $(umask)";
    let probe = format!("{script}; mount -t tmpfs x /bin 2>&1; echo $HOME; exec sleep 1000");
    let mut spec = node.container("a-0", &probe);
    spec.security = ContainerSecurity {
        run_as_user: Some(33),
        supplemental_groups: vec![9],
        ..ContainerSecurity::default()
    };
    node.runtime.start_container("u1", spec).await.expect("starts");
    let mut spec = node.container("b-0", &probe);
    spec.security =
        ContainerSecurity { no_new_privileges: true, read_only_root: true, ..ContainerSecurity::default() };
    spec.security.drop_capabilities = vec!["ALL".into(), "FLY".into()];
    node.runtime.start_container("u1", spec).await.expect("starts");
    let mut text = String::new();
    for id in ["a-0", "b-0"] {
        let lines = eventually(async || Some(node.log(id)).filter(|log| log.lines().count() >= 8)).await;
        text += &lines.replace("stdout F ", "");
        text += "-- exec\n";
        text += &node.exec("u1", id, script).await.1;
    }
    expect![[r#"
        uid=33(web) gid=34 groups=9,34
        CapEff:	0000000000000000
        CapBnd:	00000000a80425fb
        NoNewPrivs:	0
        Seccomp:	2
        umask 0022
        mount: permission denied (are you root?)
        /var/www
        -- exec
        uid=33(web) gid=34 groups=9,34
        CapEff:	0000000000000000
        CapBnd:	00000000a80425fb
        NoNewPrivs:	0
        Seccomp:	2
        umask 0022
        uid=0(root) gid=0 groups=0
        CapEff:	0000000000000000
        CapBnd:	0000000000000000
        NoNewPrivs:	1
        Seccomp:	2
        umask 0022
        mount: permission denied (are you root?)
        /root
        -- exec
        uid=0(root) gid=0 groups=0
        CapEff:	0000000000000000
        CapBnd:	0000000000000000
        NoNewPrivs:	1
        Seccomp:	2
        umask 0022
    "#]]
    .assert_eq(&text);
    let (code, _) = node.exec("u1", "b-0", "echo x > /file").await;
    assert_ne!(code, 0, "the root is read-only");
    let script =
        "cd /etc; for file in hosts hostname resolv.conf; do (echo >> $file) 2>&- && echo $file; done";
    assert_eq!(node.exec("u1", "b-0", script).await.1, "hosts\n");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn mounts_and_limits() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let volume = node.dir.join("volume");
    fs::create_dir(&volume).expect("mkdir");
    fs::write(volume.join("file"), "shared\n").expect("writes");
    let mut spec = node
        .container("a-0", "exec 2>&1; cat /v/file; echo new > /v/made; echo no > /r/made; exec sleep 1000");
    let tmpfs = MountSource::Tmpfs { size_bytes: Some(1 << 20) };
    spec.mounts = vec![
        Mount::bind(&volume, "/v", false),
        Mount::bind(&volume, "/r", true),
        Mount::bind(volume.join("file"), "/etc/one/file", true),
        Mount::from_source(tmpfs, "/t", false),
    ];
    spec.resources = Resources {
        cpu_request_millis: Some(250),
        cpu_limit_millis: Some(500),
        memory_limit_bytes: Some(16 << 20),
        pids_limit: Some(50),
        oom_score_adj: Some(900),
        ..Resources::default()
    };
    node.runtime.start_container("u1", spec.clone()).await.expect("starts");
    let log = eventually(async || Some(node.log("a-0")).filter(|log| log.lines().count() >= 2)).await;
    expect![[r#"
        stdout F shared
        stdout F sh: can't create /r/made: Read-only file system
    "#]]
    .assert_eq(&log);
    let (_, text) = node
        .exec(
            "u1",
            "a-0",
            "cat /etc/one/file /proc/1/oom_score_adj /proc/self/oom_score_adj; ls /sys/fs/cgroup",
        )
        .await;
    assert!(text.starts_with("shared\n900\n900\n"), "{text}");
    assert_eq!(fs::read_to_string(volume.join("made")).expect("reads"), "new\n");
    let mounts = fs::read_to_string("/proc/self/mounts").expect("reads");
    assert!(!mounts.contains(&*node.dir.to_string_lossy()), "the root is mounted only in the pod: {mounts}");

    spec.id = "b-0".into();
    spec.command = ["sh", "-c", "x=x; while true; do x=$x$x; done"].map(String::from).to_vec();
    node.runtime.start_container("u1", spec).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "b-0").await, (137, Some(9), true));
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
    assert_eq!(fs::read_to_string(volume.join("file")).expect("volumes stay"), "shared\n");
}

pub(super) async fn sub_path_mounts() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let volume = node.dir.join("volume");
    let host = node.dir.join("host");
    for folder in [&volume, &host] {
        fs::create_dir(folder).expect("mkdir");
    }
    fs::set_permissions(&volume, fs::Permissions::from_mode(0o777)).expect("set");
    fs::write(volume.join("file"), "one\n").expect("writes");
    symlink("file", volume.join("link")).expect("symlink");
    symlink(&host, volume.join("trap")).expect("symlink");
    let below = |path: &str, target: &str| {
        let volume = volume.clone();
        let written = "$(PART)".to_owned();
        let source = MountSource::Below { volume, path: path.into(), written };
        Mount::from_source(source, target, false)
    };
    for path in ["trap/etc", "../host/etc", "/etc"] {
        let mut spec = node.container("a-0", "true");
        spec.mounts = vec![below("made/first", "/m"), below(path, "/v")];
        let error = node.runtime.start_container("u1", spec).await.expect_err("the path leaves the volume");
        assert_eq!(error.to_string(), "subPath \"$(PART)\" must stay inside its volume", "{path}");
    }
    assert_eq!(fs::read_dir(&host).expect("reads").count(), 0, "nothing is made outside");

    let script = "exec 2>&1; cat /l; echo two > /l; echo x > /m/new && ls /m; exec sleep 1000";
    let mut spec = node.container("a-0", script);
    spec.security.run_as_user = Some(33);
    spec.security.run_as_group = Some(34);
    spec.mounts = vec![below("made/deep", "/m"), below("link", "/l")];
    fs::set_permissions(volume.join("file"), fs::Permissions::from_mode(0o666)).expect("set");
    node.runtime.start_container("u1", spec).await.expect("starts");
    let log = eventually(async || Some(node.log("a-0")).filter(|log| log.lines().count() >= 2)).await;
    assert_eq!(log, "stdout F one\nstdout F new\n");
    assert_eq!(fs::read_to_string(volume.join("file")).expect("reads"), "two\n");
    // The mount keeps its directory when the path is replaced, and no staging mount is left.
    fs::rename(volume.join("made"), volume.join("moved")).expect("renames");
    symlink(&host, volume.join("made")).expect("symlink");
    assert_eq!(node.exec("u1", "a-0", "echo y > /m/later && ls /m").await, (0, "later\nnew\n".into()));
    assert_eq!(node.exec("u1", "a-0", "cat /proc/self/mounts").await.1.matches(" /m ").count(), 1);
    assert!(!node.dir.join("run/u1/v").join("a-0").exists());
    node.runtime.remove_container("u1", "a-0").await.expect("removes");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
    assert_eq!(fs::read_to_string(volume.join("moved/deep/later")).expect("volumes stay"), "y\n");
}

pub(super) async fn host_network_and_privileged() {
    let node = TestNode::new().await;
    let mut sandbox = node.sandbox("u1");
    sandbox.host_network = true;
    let sandbox = node.runtime.run_sandbox(sandbox).await.expect("runs");
    assert_eq!(sandbox.ips, Vec::<std::net::IpAddr>::new());
    let mut spec = node.container("a-0", "exec sleep 1000");
    spec.security.privileged = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    let name = fs::read_to_string("/proc/sys/kernel/hostname").expect("reads");
    let script = "cat /etc/hostname; echo $HOSTNAME";
    assert_eq!(node.exec("u1", "a-0", script).await.1, name.repeat(2));
    let script =
        "echo 0 > /proc/sys/net/ipv4/ip_forward && echo wrote; mount -t tmpfs x /bin && echo mounted";
    assert_eq!(node.exec("u1", "a-0", script).await, (0, "wrote\nmounted\n".into()));
    // The pod shares the network namespace of the test.
    assert_eq!(fs::read_to_string("/proc/sys/net/ipv4/ip_forward").expect("reads"), "0\n");
    fs::write("/proc/sys/net/ipv4/ip_forward", "1").expect("writes");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn host_processes() {
    let node = TestNode::new().await;
    let mut sandbox = node.sandbox("u1");
    sandbox.host_pid = true;
    sandbox.host_ipc = true;
    node.runtime.run_sandbox(sandbox).await.expect("runs");
    // Without a PID namespace, child processes would outlive the container.
    let script = "sleep 1000 & echo $!; sleep 0.1; exit 3";
    node.runtime.start_container("u1", node.container("a-0", script)).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (3, None, false));
    let child: u32 = node.log("a-0").trim_start_matches("stdout F ").trim().parse().expect("a process id");
    eventually(async || is_dead(child).then_some(())).await;
    let sleeper = node.container("b-0", "sleep 1000 & exec sleep 1000");
    node.runtime.start_container("u1", sleeper).await.expect("starts");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn system_image() {
    let node = TestNode::new().await;
    let executable = std::env::current_exe().expect("a path");
    for _ in 0..2 {
        let name = node.runtime.images().add_system_image(&executable, &[], "test").expect("packs itself");
        assert_eq!(name, "xebec.local/system:test");
    }
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mut spec = node.container("a-0", "");
    spec.image = "xebec.local/system:test".into();
    spec.command = Vec::new();
    spec.args = vec!["greet".into()];
    node.runtime.start_container("u1", spec).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (0, None, false));
    assert_eq!(node.log("a-0"), "stderr F hello from /xebec\n");
    // A container cannot overwrite the host's executable through /proc/self/exe.
    let sandbox = node.runtime.list().await.expect("lists").remove(0);
    let read_only = |pid: u32| {
        let found = nix::sys::statvfs::statvfs(format!("/proc/{pid}/exe").as_str()).expect("reads");
        found.flags().contains(nix::sys::statvfs::FsFlags::ST_RDONLY)
    };
    assert!(read_only(sandbox.pid) && !read_only(std::process::id()));
    let mut spec = node.container("b-0", "");
    spec.command = ["/proc/self/exe", "greet"].map(String::from).to_vec();
    node.runtime.start_container("u1", spec).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "b-0").await, (0, None, false));
    let images = node.runtime.list_images().await.expect("lists");
    let names: Vec<&str> = images.iter().flat_map(|image| &image.names).map(String::as_str).collect();
    assert_eq!(names, ["docker.io/library/busybox:latest", "xebec.local/system:test"]);
    node.runtime.remove_all().await.expect("removes everything");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}
