//! Works in the network namespaces of the demo's hosts and pods.

use std::fs::File;
use std::process::Command;

use nix::sched::{CloneFlags, setns};
use nix::unistd::Pid;

use crate::processes::pids_with_command_line;
use crate::programs;

/// The address of the test itself in the network of the hosts.
pub const BRIDGE: &str = "10.99.0.1";

/// Returns a command for shell code that calls the functions of the demo's scripts.
#[must_use]
pub fn script_functions(code: &str) -> Command {
    let mut bash = Command::new("bash");
    bash.args(["-euc", &format!("source ./lib.sh; source ./hosts.sh; source ./images.sh; {code}")]);
    bash.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts")).env("XEBEC", programs::xebec());
    bash
}

/// Runs a script in the network of a host, and returns its output.
///
/// # Panics
/// If it fails.
#[track_caller]
pub fn shell(host: &str, script: &str) -> String {
    let output =
        Command::new("ip").args(["netns", "exec", &format!("xeb-{host}"), "sh", "-ec", script]).output();
    let output = output.expect("iproute2 is installed");
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The Service proxy of a node.
#[must_use]
pub fn proxy_of(node: &str) -> Option<Pid> {
    let proxies = pids_with_command_line(b"/xebec\0proxy\0");
    let on_node = shell(node, &format!("ip netns pids xeb-{node}"));
    on_node.lines().filter_map(|pid| pid.parse().ok()).find(|pid| proxies.contains(pid)).map(Pid::from_raw)
}

/// Runs `work` on a thread in the network namespace at this path.
///
/// # Panics
/// If there is none.
pub fn in_network<T: Send>(path: &str, work: impl FnOnce() -> T + Send) -> T {
    let enter = || setns(File::open(path).expect("a namespace"), CloneFlags::CLONE_NEWNET).map(|()| work());
    std::thread::scope(|scope| scope.spawn(enter).join()).expect("no panic").expect("entered")
}
