//! Recovery after an agent or shim is killed, and hosts with other cgroup mounts.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use nix::mount::{MsFlags, mount, umount};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_runtime::{ContainerPhase, Mount, Runtime, SandboxSpec};

use crate::test_node::{TestNode, eventually, pod_cgroups, remove_empty_cgroups};

/// Acts as an agent: starts a pod, prints `ready`, and waits to be killed.
pub(crate) async fn agent(dir: PathBuf) {
    let node = TestNode::open(&dir).await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let script = "n=0; while true; do echo $n; n=$((n+1)); sleep 0.05; done";
    node.runtime.start_container("u1", node.container("a-0", script)).await.expect("starts");
    let quick = node.container("b-0", "sleep 0.3; exit 9");
    node.runtime.start_container("u1", quick).await.expect("starts");
    #[allow(clippy::print_stdout, reason = "the test waits for it")]
    {
        println!("ready");
    }
    std::future::pending::<()>().await;
}

/// Runs [`agent`] with a command for this executable, and kills it once its pod runs.
pub(super) fn run_and_kill_agent(node: &TestNode, executable: &mut Command) {
    let mut child = executable
        .args(["agent".as_ref(), node.dir.as_os_str()])
        .stdout(Stdio::piped())
        .spawn()
        .expect("starts itself");
    let mut line = String::new();
    BufReader::new(child.stdout.take().expect("piped")).read_line(&mut line).expect("reads");
    assert_eq!(line, "ready\n");
    child.kill().expect("kills");
    child.wait().expect("waits");
}

pub(super) async fn pods_survive_their_agent() {
    let node = TestNode::new().await;
    run_and_kill_agent(&node, &mut Command::new("/proc/self/exe"));

    let restarted = TestNode::open(&node.dir).await;
    let sandbox = restarted.runtime.list().await.expect("lists").remove(0);
    assert!(sandbox.alive);
    assert_eq!((sandbox.pod_uid.as_str(), sandbox.containers.len()), ("u1", 2));
    let state = restarted.state("u1", "a-0").await.expect("exists");
    assert_eq!(state.phase, ContainerPhase::Running);
    assert_eq!(restarted.wait_for_exit("u1", "b-0").await, (9, None, false));
    let before = restarted.log("a-0").lines().count();
    eventually(async || (restarted.log("a-0").lines().count() > before + 3).then_some(())).await;
    assert_eq!(restarted.exec("u1", "a-0", "echo still here").await, (0, "still here\n".into()));
    let ip = restarted.runtime.run_sandbox(restarted.sandbox("u2")).await.expect("runs").ips;
    assert_ne!(ip, sandbox.ips, "the adopted pod keeps its address");
    for uid in ["u1", "u2"] {
        restarted.runtime.remove_sandbox(uid).await.expect("removes");
    }
    restarted.runtime.close().await;
    assert_eq!(restarted.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn tmpfs_is_private_to_its_pod() {
    let node = TestNode::new().await;
    let folder = node.dir.join("volumes/keys");
    let spec = SandboxSpec { memory_dirs: vec![folder.clone()], ..node.sandbox("u1") };
    node.runtime.run_sandbox(spec).await.expect("runs");
    let write = |node: &TestNode, text: &str| {
        let root = node.runtime.pod_root("u1").expect("sandbox is alive");
        let file = root.join(folder.strip_prefix("/").expect("an absolute path")).join("key");
        fs::write(file, text).expect("writes");
    };
    write(&node, "one");
    assert_eq!(fs::read_dir(&folder).expect("read_dir succeeds").count(), 0, "nothing is on the disk");
    let mut container = node.container("a-0", "exec sleep 1000");
    container.mounts = vec![Mount::bind(&folder, "/keys", true)];
    node.runtime.start_container("u1", container).await.expect("starts");
    assert_eq!(node.exec("u1", "a-0", "cat /keys/key").await, (0, "one".into()));
    node.runtime.close().await;

    let restarted = TestNode::open(&node.dir).await;
    write(&restarted, "two");
    assert_eq!(restarted.exec("u1", "a-0", "cat /keys/key").await, (0, "two".into()));
    restarted.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(restarted.runtime.pod_root("u1"), None);
    fs::remove_dir_all(&folder).expect("nothing is mounted there");
    assert_eq!(restarted.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn killed_shims_leak_nothing() {
    let node = TestNode::new().await;
    let mut events = node.runtime.events();
    for uid in ["u1", "u2"] {
        node.runtime.run_sandbox(node.sandbox(uid)).await.expect("runs");
        node.runtime.start_container(uid, node.container("a-0", "exec sleep 1000")).await.expect("starts");
    }
    let before = node.runtime.list().await.expect("lists");
    kill(Pid::from_raw(before[0].pid as i32), Signal::SIGKILL).expect("kills a shim");
    let container = before[0].containers[0].pid;
    // A container does not outlive its shim, which owned its output.
    eventually(async || {
        (!PathBuf::from(format!("/proc/{container}/ns")).exists() || is_dead(container)).then_some(())
    })
    .await;
    eventually(async || (!node.runtime.list().await.expect("lists")[0].alive).then_some(())).await;
    assert!(events.try_recv().is_ok());
    kill(Pid::from_raw(before[1].pid as i32), Signal::SIGKILL).expect("kills a shim");
    node.runtime.close().await;
    eventually(async || is_dead(before[1].pid).then_some(())).await;

    let restarted = TestNode::open(&node.dir).await;
    let list = restarted.runtime.list().await.expect("lists");
    assert_eq!(list.iter().map(|sandbox| sandbox.alive).collect::<Vec<_>>(), [false, false]);
    assert_eq!(list[0].containers[0].id, "a-0");
    assert_eq!(
        list.iter().map(|sandbox| sandbox.stopped).collect::<Vec<_>>(),
        [true, true],
        "nothing holds an address"
    );
    restarted.runtime.remove_container("u1", "a-0").await.expect("there is nothing to remove");
    restarted.runtime.remove_sandbox("u1").await.expect("removes");
    let recreated =
        restarted.runtime.run_sandbox(restarted.sandbox("u2")).await.expect("sandbox is recreated");
    assert!(recreated.alive && recreated.containers.is_empty());
    restarted
        .runtime
        .start_container("u2", restarted.container("a-0", "exec sleep 1000"))
        .await
        .expect("starts");
    restarted.runtime.remove_sandbox("u2").await.expect("removes");
    assert_eq!(restarted.leaked_resources(), Vec::<String>::new());
}

/// The files that a stopped sandbox keeps.
const RECORD: [&str; 3] = ["config.json", "ready", "state.json"];

pub(super) async fn a_stopped_sandbox_holds_nothing() {
    let node = TestNode::new().await;
    let first = node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    node.runtime.start_container("u1", node.container("a-0", "echo said; exit 3")).await.expect("starts");
    node.runtime.start_container("u1", node.container("b-0", "exec sleep 1000")).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (3, None, false));
    let held_resources = |node: &TestNode| {
        let record = RECORD.map(|file| format!("run/u1/{file}"));
        let files = walkdir::WalkDir::new(node.dir.join("run")).into_iter().flatten();
        let files = files.filter(|entry| !entry.file_type().is_dir()).map(|entry| entry.into_path());
        let mut left: Vec<String> = files
            .filter(|path| !record.iter().any(|it| path.ends_with(it)))
            .map(|path| format!("{path:?}"))
            .collect();
        let run = format!("file {}", node.dir.join("run/u1").display());
        left.extend(node.leaked_resources().into_iter().filter(|it| *it != run));
        left
    };
    assert_ne!(held_resources(&node), Vec::<String>::new());
    for _ in 0..2 {
        node.runtime.stop_sandbox("u1").await.expect("stops");
        assert_eq!(held_resources(&node), Vec::<String>::new());
    }
    let record = |list: Vec<xebec_runtime::Sandbox>| {
        let sandbox = list.into_iter().find(|it| it.pod_uid == "u1").expect("its record stays");
        let ids: Vec<String> = sandbox.containers.iter().map(|it| it.id.clone()).collect();
        (sandbox.alive, sandbox.stopped, sandbox.ips, ids)
    };
    let expected = (false, true, first.ips.clone(), vec!["a-0".to_owned(), "b-0".to_owned()]);
    assert_eq!(record(node.runtime.list().await.expect("lists")), expected);
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (3, None, false));
    assert_eq!(node.log("a-0"), "stdout F said\n");
    node.runtime.close().await;

    // The next agent has the same record, and the address is free.
    let restarted = TestNode::open(&node.dir).await;
    assert_eq!(record(restarted.runtime.list().await.expect("lists")), expected);
    assert_eq!(
        fs::read_to_string(restarted.dir.join("data/addresses.json")).expect("reads").matches("u1").count(),
        0
    );
    restarted.runtime.remove_sandbox("u1").await.expect("removes");
    restarted.runtime.run_sandbox(restarted.sandbox("u1")).await.expect("the pod can run again");
    restarted.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(restarted.leaked_resources(), Vec::<String>::new());
}

pub(super) fn is_dead(pid: u32) -> bool {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_none_or(|(_, after)| after.starts_with(['Z', 'X']))
}

pub(super) async fn interrupted_launch_is_cleaned_up() {
    let node = TestNode::new().await;
    for uid in ["u1", "u2", "u3"] {
        node.runtime.run_sandbox(node.sandbox(uid)).await.expect("runs");
    }
    node.runtime.close().await;
    // Launches interrupted before the network setup (u1), before the shim started (u2), and right after
    // the directory was created (u4).
    fs::remove_file(node.dir.join("run/u1/ready")).expect("removes");
    fs::write(node.dir.join("run/u2/config.json"), "{").expect("writes");
    fs::create_dir(node.dir.join("data/pods/u4")).expect("mkdir");
    let restarted = TestNode::open(&node.dir).await;
    let left: Vec<String> =
        restarted.runtime.list().await.expect("lists").into_iter().map(|it| it.pod_uid).collect();
    assert_eq!(left, ["u3"]);
    restarted.runtime.remove_sandbox("u3").await.expect("removes");
    assert_eq!(restarted.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn node_starts_despite_damaged_or_busy_files() {
    let node = TestNode::new().await;
    let before = node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    node.runtime.close().await;
    // A file truncated by a power failure, and a directory that a mount keeps from being removed.
    fs::write(node.dir.join("data/addresses.json"), "").expect("writes");
    let mounted = node.dir.join("data/pods/u2/mounted");
    fs::create_dir_all(&mounted).expect("mkdir");
    mount(Some("tmpfs"), &mounted, Some("tmpfs"), MsFlags::empty(), None::<&str>).expect("mounts");

    let restarted = TestNode::open(&node.dir).await;
    let after = restarted.runtime.run_sandbox(restarted.sandbox("u3")).await.expect("runs");
    assert_ne!(after.ips, before.ips, "an address that is in use is not given again");
    let list = restarted.runtime.list().await.expect("lists");
    let list: Vec<(&str, bool)> = list.iter().map(|it| (it.pod_uid.as_str(), it.alive)).collect();
    assert_eq!(list, [("u1", true), ("u2", false), ("u3", true)]);
    restarted.runtime.remove_sandbox("u2").await.expect_err("the mount prevents the removal");
    umount(&mounted).expect("unmounts");
    restarted.runtime.remove_all().await.expect("removal succeeds after the unmount");
    assert_eq!(restarted.leaked_resources(), Vec::<String>::new());
}

/// Runs the tests that match `filters` again, in a mount namespace that the script `remount` changes.
fn rerun_with_mounts(remount: &str, filters: &[&str]) {
    let executable = std::env::current_exe().expect("executable has a path");
    for filter in filters {
        let script = format!("mount --make-rprivate / && {remount} && exec \"$0\" {filter}");
        let output = Command::new("unshare")
            .args(["-m", "sh", "-c", &script])
            .arg(&executable)
            .output()
            .expect("util-linux is installed");
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{report}{}", String::from_utf8_lossy(&output.stderr));
        assert!(!report.contains("running 0 tests"), "no test matches {filter}");
    }
    // This mount namespace sees all hierarchies.
    assert_eq!(pod_cgroups(), Vec::<PathBuf>::new());
    remove_empty_cgroups();
}

pub(super) async fn cgroups_that_are_not_mounted() {
    // What `ip netns exec` does.
    rerun_with_mounts(
        "umount -l /sys && mount -t sysfs sysfs /sys",
        &["run_logs", "mounts_and_limits", "killed_shims"],
    );
}

pub(super) async fn unified_cgroups() {
    // If all controllers are bound to v1, pods run without limits.
    let unified = "umount -l /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup";
    rerun_with_mounts(
        unified,
        &[
            "run_logs",
            "exec::exec",
            "failed_start",
            "killed_shims",
            "own_limits",
            "devices::",
            "own_cgroups",
            "leave_the_service",
            "its_own_ids",
            "that_reaps",
        ],
    );
}
