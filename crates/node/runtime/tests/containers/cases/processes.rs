//! The processes of a pod: their PID namespaces, stop signals and host name.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_runtime::{Runtime, SandboxSpec, parse_signal};

use crate::test_node::{TestNode, eventually};

pub(super) async fn stop_signal_replaces_sigterm() {
    let node = TestNode::new().await;
    // The first process of a namespace would ignore a signal that it does not handle.
    node.runtime
        .run_sandbox(SandboxSpec { share_pid_namespace: true, ..node.sandbox("u1") })
        .await
        .expect("runs");
    node.start_sleeper("u1", "a-0", |spec| spec.stop_signal = parse_signal("SIGRTMIN+3"))
        .await
        .expect("starts");
    node.runtime.signal_container("u1", "a-0", libc::SIGTERM).await.expect("signals");
    assert_eq!(node.wait_for_exit("u1", "a-0").await, (128 + 37, Some(37), false));
    node.remove_pods().await;
}

pub(super) async fn signal_without_an_effect_causes_no_event() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    node.start_sleeper("u1", "a-0", |_| ()).await.expect("starts");
    let mut events = node.runtime.events();
    for _ in 0..10 {
        node.runtime.signal_container("u1", "a-0", libc::SIGCONT).await.expect("signals");
    }
    // The shim's own report of the start may have come late.
    let count = std::iter::from_fn(|| events.try_recv().ok()).count();
    assert!(count <= 1, "{count} events");
    node.remove_pods().await;
}

/// Waits until a container sees exactly the processes with these names, besides the one that lists them.
async fn wait_for_processes(node: &TestNode, id: &str, expected: &str) {
    let script =
        "for dir in /proc/[0-9]*; do [ $dir = /proc/$$ ] || { read name < $dir/comm; echo $name; }; done";
    eventually(async || {
        (node.exec("u1", id, script).await.1.replace('\n', " ").trim() == expected).then_some(())
    })
    .await;
}

pub(super) async fn container_joins_the_processes_of_its_target() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    node.start_sleeper("u1", "a-0", |_| ()).await.expect("starts");
    let join = async |id, target: &str| {
        node.start_sleeper("u1", id, |spec| spec.pid_namespace_of = Some(target.into())).await
    };
    join("debug-0", "a-0").await.expect("starts");
    wait_for_processes(&node, "debug-0", "sleep sleep").await;
    node.exec("u1", "a-0", "echo target > /mark").await;
    assert_eq!(node.exec("u1", "debug-0", "cat /proc/1/root/mark").await, (0, "target\n".into()));
    node.runtime.remove_container("u1", "a-0").await.expect("removes");
    assert_eq!(node.wait_for_exit("u1", "debug-0").await.1, Some(libc::SIGKILL));
    let error = join("debug-1", "a-0").await.expect_err("the target is gone");
    assert_eq!(error.to_string(), "the target container \"a-0\" is not running");
    node.remove_pods().await;
}

pub(super) async fn shared_namespace_has_a_first_process_that_reaps() {
    let node = TestNode::new().await;
    let spec = SandboxSpec { share_pid_namespace: true, ..node.sandbox("u1") };
    node.runtime.run_sandbox(spec).await.expect("runs");
    let tracer = vec!["SYS_PTRACE".to_owned(), "DAC_READ_SEARCH".to_owned()];
    node.start_sleeper("u1", "a-0", |spec| spec.security.add_capabilities = tracer).await.expect("starts");
    node.runtime
        .start_container("u1", node.container("b-0", "sleep 1000 & exec sleep 1000"))
        .await
        .expect("starts");
    wait_for_processes(&node, "a-0", "pause sleep sleep sleep").await;
    node.runtime.signal_container("u1", "b-0", libc::SIGKILL).await.expect("signals");
    wait_for_processes(&node, "a-0", "pause sleep").await;

    let script = "cd /proc/1; ls -A root/.. fd cwd/; cat environ; grep -E '^(Uid|CapPrm|Seccomp):' status";
    let nothing = "cwd/:\n\nfd:\n\nroot/..:\nUid:\t65535\t65535\t65535\t65535\nCapPrm:\t0000000000000000\nSeccomp:\t2\n";
    assert_eq!(node.exec("u1", "a-0", script).await, (0, nothing.into()));

    let first = node.read_cgroup("podu1/.init", "cgroup.procs").expect("it is in the pod's cgroup");
    kill(Pid::from_raw(first.parse().expect("one process")), Signal::SIGKILL).expect("kills");
    eventually(async || (!node.runtime.list().await.expect("lists")[0].alive).then_some(())).await;
    node.remove_pods().await;
}

pub(super) async fn host_name_can_be_the_fqdn() {
    let node = TestNode::new().await;
    let spec = |uid, fqdn: &str| SandboxSpec {
        fqdn: Some(fqdn.into()),
        hostname_as_fqdn: true,
        ..node.sandbox(uid)
    };
    node.runtime.run_sandbox(spec("u1", "host-u1.shop.test")).await.expect("runs");
    node.start_sleeper("u1", "a-0", |_| ()).await.expect("starts");
    let found = node.exec("u1", "a-0", "hostname; cat /etc/hostname; echo $HOSTNAME").await;
    assert_eq!(found, (0, "host-u1.shop.test\n".repeat(3)));
    let error =
        node.runtime.run_sandbox(spec("u2", &"a".repeat(65))).await.expect_err("too long").to_string();
    assert!(error.contains("longer than 64 characters"), "{error}");
    node.remove_pods().await;
}
