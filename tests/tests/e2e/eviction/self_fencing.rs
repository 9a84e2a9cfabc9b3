//! A node that fences itself, behind a real partition. Its watchdog is a named pipe, so the test sees that
//! the agent feeds it, and no host is reset.

use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::ensure;
use nix::sys::stat::Mode;
use xebec_tests::child_process::run_command_line;
use xebec_tests::demo::Demo;
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::waiting::eventually;

use super::EVICTION_TIMEOUT;

/// The command line of its process ends with the name of its node.
const DATABASE: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: default}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: db
          image: xebec.local/busybox:1
          command: [/bin/sh, -c, "/bin/busybox sleep 100000; true", "db-on-$(NODE)"]
          env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
"#;

fn runs_on(node: &str) -> bool {
    let command_line = format!("/bin/sh\0-c\0/bin/busybox sleep 100000; true\0db-on-{node}\0");
    !pids_with_command_line(command_line.as_bytes()).is_empty()
}

fn wait_for_output(demo: &Demo, command: &str, is_expected: impl Fn(&str) -> bool) {
    eventually(command, EVICTION_TIMEOUT, || {
        let output = demo.xctl(&command.split(' ').collect::<Vec<_>>())?;
        ensure!(is_expected(&output), "{output}");
        Ok(())
    });
}

/// Restarts the agent of `n2` with the shortest lease, and returns the other end of its watchdog.
fn turn_fencing_on(demo: &Demo) -> File {
    let pipe = demo.dir().join("watchdog");
    let config = demo.dir().join("fencing.toml");
    nix::unistd::mkfifo(&pipe, Mode::S_IRWXU).expect("the pipe is new");
    let watchdog = File::options().read(true).custom_flags(nix::libc::O_NONBLOCK).open(&pipe);
    let usual = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-configs/three-masters/n2.toml");
    let usual = fs::read_to_string(usual).expect("the demo's configuration exists");
    fs::write(&config, format!("{usual}[fencing]\nwatchdog = {pipe:?}\ntimeout_seconds = 5\n"))
        .expect("the demo's directory is writable");
    demo.kill_component("n2");
    demo.start_node("n2", &config);
    wait_for_output(demo, "get node n2 -o yaml", |node| node.contains("fences-itself-after-seconds"));
    watchdog.expect("the pipe opens")
}

fn take_food(watchdog: &mut File) -> Vec<u8> {
    let mut food = Vec::new();
    // While the agent has the pipe open, the read ends with an error.
    let _ = watchdog.read_to_end(&mut food);
    food
}

fn nft_on_n2(command: &str) {
    run_command_line(&format!("ip netns exec xeb-n2 nft {command}"));
}

pub(crate) fn pod_of_a_cut_off_node_ends_before_its_replacement_exists(demo: &Demo) {
    let mut watchdog = turn_fencing_on(demo);
    demo.xctl(&["cordon", "n1"]).expect("the patch succeeds");
    demo.apply(DATABASE);
    wait_for_output(demo, "get pod db-0", |_| runs_on("n2"));
    demo.xctl(&["uncordon", "n1"]).expect("the patch succeeds");

    nft_on_n2("add table ip partition");
    for hook in ["input", "output"] {
        nft_on_n2(&format!(
            "add chain ip partition {hook} {{ type filter hook {hook} priority 0 ; policy drop ; }}"
        ));
    }
    wait_for_output(demo, "get pod db-0 -o jsonpath={.spec.nodeName}", |node| node.trim() == "n1");
    assert!(!runs_on("n2"), "the old process still runs");
    take_food(&mut watchdog);
    wait_for_output(demo, "get events", |events| {
        events.contains("Node n2 has fenced itself") && runs_on("n1")
    });
    eventually("food for the watchdog of a node without such pods", EVICTION_TIMEOUT, || {
        ensure!(take_food(&mut watchdog).contains(&b'.'));
        Ok(())
    });

    nft_on_n2("delete table ip partition");
    wait_for_output(demo, "get node n2 -o jsonpath={.spec.taints}", |taints| !taints.contains("fenced"));
    assert!(!runs_on("n2"), "the old pod started again");
}
