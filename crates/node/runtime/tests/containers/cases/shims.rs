//! What ends a shim and what does not: the stop of the agent's service, its age, SIGTERM, and a purge.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_runtime::{Runtime, SandboxSpec, purge_sandboxes};

use super::recovery::{is_dead, run_and_kill_agent};
use crate::service_cgroup::ServiceCgroup;
use crate::test_node::{TestNode, eventually};

pub(super) async fn pods_leave_the_service_of_their_agent() {
    let service = ServiceCgroup::new();
    let node = TestNode::new().await;
    run_and_kill_agent(&node, service.command().arg(std::env::current_exe().expect("a path")));
    // The launcher stays in the service, and ends once it notices that its agent has gone.
    eventually(async || service.processes().is_empty().then_some(())).await;

    let restarted = TestNode::open(&node.dir).await;
    assert_eq!(restarted.exec("u1", "a-0", "echo alive").await, (0, "alive\n".into()));
    restarted.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(restarted.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn outdated_shim_is_recognized_and_removed_whole() {
    let node = TestNode::new().await;
    for uid in ["old-1", "new-1"] {
        node.runtime.run_sandbox(node.sandbox(uid)).await.expect("runs");
        let script = "trap 'exit 7' TERM; echo ready; while true; do sleep 0.05; done";
        node.runtime.start_container(uid, node.container(uid, script)).await.expect("starts");
        eventually(async || node.log(uid).contains("ready").then_some(())).await;
    }
    node.runtime.close().await;

    // This process stands in for a shim of 0.3.0, with its arguments and in its cgroup. The real one serves the socket.
    let mut command = Command::new("sh");
    command.args(["-c", "read line", "shim", "--dir"]).stdin(Stdio::piped());
    let mut stand_in = command.spawn().expect("starts");
    let pid = stand_in.id();
    for shims in node.cgroup_folders("shims") {
        fs::create_dir_all(shims.join("old-1")).expect("mkdir");
        fs::write(shims.join("old-1/cgroup.procs"), pid.to_string()).expect("moves");
    }
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("reads");
    let start_ticks = stat.split(' ').nth(21).expect("a start time");
    let boot_id = xebec_files::boot_id();
    let identity =
        format!(r#"{{"pid":{pid},"start_ticks":{start_ticks},"boot_id":"{boot_id}","version":7}}"#);
    fs::write(node.dir.join("run/old-1/shim.json"), identity).expect("writes");

    let upgraded = TestNode::open(&node.dir).await;
    let is_outdated = |uid: &str| upgraded.runtime.sandbox(uid).expect("is adopted").has_outdated_shim;
    assert_eq!(["old-1", "new-1"].map(is_outdated), [true, false]);
    upgraded.runtime.signal_container("old-1", "old-1", libc::SIGTERM).await.expect("signals");
    assert_eq!(upgraded.wait_for_exit("old-1", "old-1").await, (7, None, false));
    upgraded.runtime.stop_sandbox("old-1").await.expect("stops");
    eventually(async || is_dead(pid).then_some(())).await;
    stand_in.wait().expect("waits");
    assert!(!upgraded.runtime.run_sandbox(upgraded.sandbox("old-1")).await.expect("runs").has_outdated_shim);
    assert_eq!(upgraded.exec("new-1", "new-1", "echo alive").await, (0, "alive\n".into()));
    for uid in ["old-1", "new-1"] {
        upgraded.runtime.remove_sandbox(uid).await.expect("removes");
    }
    assert_eq!(upgraded.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn sigterm_gives_containers_their_grace() {
    let node = TestNode::new().await;
    let terminate = async |uid: &str, termination_grace_seconds, handler: &str| {
        let spec = SandboxSpec { termination_grace_seconds, ..node.sandbox(uid) };
        let shim = node.runtime.run_sandbox(spec).await.expect("runs").pid;
        let script = format!("trap '{handler}' TERM; echo ready; while true; do sleep 0.05; done");
        node.runtime.start_container(uid, node.container(uid, &script)).await.expect("starts");
        eventually(async || node.log(uid).contains("ready").then_some(())).await;
        let signaled = Instant::now();
        kill(Pid::from_raw(shim as i32), Signal::SIGTERM).expect("signals");
        eventually(async || is_dead(shim).then_some(())).await;
        signaled.elapsed()
    };
    terminate("polite", u64::MAX, "echo saved; exit 7").await;
    assert_eq!(node.wait_for_exit("polite", "polite").await, (7, None, false));
    assert_eq!(node.log("polite"), "stdout F ready\nstdout F saved\n");
    assert!(terminate("deaf", 1, "").await >= Duration::from_secs(1));
    assert_eq!(node.wait_for_exit("deaf", "deaf").await, (137, Some(9), false));
    node.runtime.remove_all().await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn pods_outlive_their_launcher_and_a_new_one_follows() {
    let node = TestNode::new().await;
    for uid in ["first", "second"] {
        node.runtime.run_sandbox(node.sandbox(uid)).await.expect("runs");
        let [launcher] = node.processes_named("xebec-launcher")[..] else { panic!("not one launcher") };
        kill(Pid::from_raw(launcher), Signal::SIGKILL).expect("signals");
        eventually(async || is_dead(launcher as u32).then_some(())).await;
        node.runtime.start_container(uid, node.container("a-0", "exit 7")).await.expect("starts");
        assert_eq!(node.wait_for_exit(uid, "a-0").await, (7, None, false));
    }
    node.runtime.remove_all().await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn purge_removes_only_the_pods_of_its_folder() {
    let node = TestNode::new().await;
    let neighbor = TestNode::new().await;
    for (node, uid, host_network) in
        [(&node, "whole", false), (&node, "damaged", false), (&neighbor, "kept", true)]
    {
        node.runtime.run_sandbox(SandboxSpec { host_network, ..node.sandbox(uid) }).await.expect("runs");
        node.runtime.start_container(uid, node.container("a-0", "exec sleep 1000")).await.expect("starts");
    }
    node.runtime.close().await;
    for file in ["config.json", "shim.json"] {
        fs::write(node.dir.join("run/damaged").join(file), "").expect("writes");
    }
    for _ in 0..2 {
        purge_sandboxes(&node.dir.join("data"), &node.dir.join("run"), "/xebec-test").await.expect("purges");
        assert_eq!(node.leaked_resources(), Vec::<String>::new());
        assert_eq!(node.cgroup_folders("."), Vec::<PathBuf>::new());
    }
    assert_eq!(neighbor.exec("kept", "a-0", "echo alive").await, (0, "alive\n".into()));
    neighbor.runtime.remove_all().await.expect("removes");
}
