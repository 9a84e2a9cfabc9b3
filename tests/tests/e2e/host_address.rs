//! `xebec up` on a host whose network comes up late and then changes its address. The cluster waits for
//! the first address and moves to the second with all its pods. A backup restores it, also on a new host.

mod host_commands;
mod more_masters;
mod restores;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use xebec_json::Value;
use xebec_tests::child_process::run_command_line;
use xebec_tests::objects::is_ready;
use xebec_tests::skips::root_or_skip;
use xebec_tests::suite::SharedCluster;
use xebec_tests::waiting::eventually;
use xebec_tests::{programs, suite, test_cases};

/// An environment variable that identifies the host's processes.
const ENV_MARKER: &str = "XEBEC_TEST_HOST=host-address";
const NAMESPACE: &str = "xebt-address";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        IsolatedHost::new,
        test_cases![
            cluster_waits_for_the_host_to_get_an_address,
            cluster_follows_an_address_change,
            restores::restore_keeps_running_pods,
            restores::node_and_its_pods_follow_the_restore_of_retired_keys,
            restores::expired_node_joins_without_the_admins_kubeconfig,
            restores::restore_on_a_new_host_starts_the_pods_again,
            host_commands::check_starts_a_container_beside_the_node,
            host_commands::overlapping_network_is_refused_before_any_data_exists,
            host_commands::down_leaves_only_the_data,
            more_masters::node_follows_while_one_master_becomes_three_and_one_again
        ],
    )
}

fn cluster_waits_for_the_host_to_get_an_address(host: &mut IsolatedHost) {
    eventually("the log to report the missing network", Duration::from_secs(10), || {
        ensure!(host.logs().contains("waiting for its network"), "{}", host.logs());
        Ok(())
    });
    assert!(
        !host.dir.path().join("data/master").exists(),
        "no data is created before the host has an address"
    );
    host.ensure_connected();
    host.wait_until_ready_at("10.97.0.5");
}

fn cluster_follows_an_address_change(host: &mut IsolatedHost) {
    host.ensure_connected();
    host.wait_until_ready_at("10.97.0.5");
    let uids = |pods: Vec<Value>| -> Vec<String> {
        pods.iter().map(|pod| pod["metadata"]["uid"].to_string()).collect()
    };
    let before = uids(host.get(&["pods", "-n", "kube-system"]).expect("the get succeeds"));

    host.change_address("10.97.0.9");
    host.wait_until_ready_at("10.97.0.9");
    assert_eq!(
        uids(host.get(&["pods", "-n", "kube-system"]).expect("the get succeeds")),
        before,
        "no pod was replaced"
    );
}

/// Runs `ip` in the host's network namespace.
fn ip(args: &str) {
    run_command_line(&format!("ip -n {NAMESPACE} {args}"));
}

/// A network namespace that initially has only loopback, with `xebec up` running in it.
struct IsolatedHost {
    dir: TempDir,
    child: Child,
    kubeconfig: PathBuf,
    address: &'static str,
    is_connected: bool,
}

impl IsolatedHost {
    fn new() -> Option<Self> {
        if !root_or_skip("a network namespace") {
            return None;
        }
        let dir = tempfile::Builder::new()
            .prefix("xbaddr")
            .tempdir_in("/var/tmp")
            .expect("the directory is accessible");
        run_command_line(&format!("ip netns add {NAMESPACE}"));
        ip("link set lo up");
        let child = start_cluster(dir.path());
        let kubeconfig = dir.path().join("data/admin.kubeconfig");
        Some(Self { dir, child, kubeconfig, address: "10.97.0.5", is_connected: false })
    }

    /// Gives the host a link, the address 10.97.0.5 and a default route, unless it has them.
    fn ensure_connected(&mut self) {
        if self.is_connected {
            return;
        }
        ip("link add eth0 type veth peer name wire");
        ip("link set wire up");
        ip("link set eth0 up");
        ip("addr add 10.97.0.5/24 dev eth0");
        ip("route add default via 10.97.0.1");
        self.is_connected = true;
    }

    fn kill_all(&mut self) {
        // Pods outlive the agent, so kill every marked process. Repeat to catch those started meanwhile.
        for _ in 0..3 {
            for pid in marked_pids() {
                let _ = nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGKILL);
            }
            let _ = self.child.wait();
        }
    }

    fn change_address(&mut self, address: &'static str) {
        ip(&format!("addr del {}/24 dev eth0", self.address));
        ip(&format!("addr add {address}/24 dev eth0"));
        ip("route replace default via 10.97.0.1");
        self.address = address;
    }

    fn xctl(&self, args: &[&str]) -> Result<String> {
        let mut command = command_in_namespace(&programs::xebec());
        let output = command
            .args(["ctl", "--kubeconfig"])
            .arg(&self.kubeconfig)
            .args(args)
            .current_dir(&self.dir)
            .output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    fn get(&self, args: &[&str]) -> Result<Vec<Value>> {
        let list: Value = serde_json::from_str(&self.xctl(&[&["get"], args, &["-o", "json"]].concat())?)?;
        Ok(list["items"].as_array().context("the result is not a list")?.clone())
    }

    /// Waits until the proxy serves.
    fn wait_for_api_service(&self) {
        eventually("the Service kubernetes", Duration::from_secs(90), || {
            let mut curl = command_in_namespace("curl".as_ref());
            curl.args(["-fsS", "-m", "1", "--noproxy", "*", "https://10.43.0.1/version", "--cacert"]);
            let output = curl.arg(self.dir.path().join("data/node/pki/ca.crt")).output()?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            Ok(())
        });
    }

    /// Waits until [`Self::check_ready_at`] succeeds.
    fn wait_until_ready_at(&self, address: &str) {
        eventually(&format!("the cluster at {address}"), Duration::from_secs(90), || {
            self.check_ready_at(address).with_context(|| self.logs())
        });
    }

    /// Checks that the system pods are ready, and that they, the node and the API server have this
    /// address.
    fn check_ready_at(&self, address: &str) -> Result<()> {
        let node = self.get(&["nodes"])?.pop().context("there is no node")?;
        ensure!(node["status"]["addresses"][0]["address"] == address, "{}", node["status"]["addresses"]);
        let slices = self.get(&["endpointslices", "-n", "default"])?;
        ensure!(slices[0]["endpoints"][0]["addresses"][0] == address, "{}", slices[0]["endpoints"]);
        let pods = self.get(&["pods", "-n", "kube-system"])?;
        ensure!(pods.len() >= 4, "expected the proxy, DNS and ingress pods, found {}", pods.len());
        for pod in &pods {
            ensure!(is_ready(pod), "{} is not ready: {}", pod["metadata"]["name"], pod["status"]);
            ensure!(pod["status"]["hostIP"] == address, "{}", pod["status"]["hostIP"]);
        }
        Ok(())
    }
}

impl SharedCluster for IsolatedHost {
    fn logs(&self) -> String {
        fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }
}

impl Drop for IsolatedHost {
    fn drop(&mut self) {
        self.kill_all();
        let trees = fs::read_dir("/sys/fs/cgroup").into_iter().flatten().flatten().map(|entry| entry.path());
        for tree in trees.chain([PathBuf::from("/sys/fs/cgroup")]) {
            let remove = || remove_cgroup(&tree.join("xebec/n1")).context("the cgroup still has processes");
            if tree.join("xebec/n1").exists() {
                eventually("the cgroups to be removed", Duration::from_secs(10), remove);
            }
        }
        let _ = Command::new("ip").args(["netns", "del", NAMESPACE]).output();
    }
}

fn start_cluster(dir: &Path) -> Child {
    xebec_command(dir).arg("up").arg("--data-dir").arg(dir.join("data")).spawn().expect("xebec starts")
}

fn marked_pids() -> Vec<nix::unistd::Pid> {
    let pids = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = pids.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    let has_mark = |pid: &i32| {
        let variables = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        variables.split(|byte| *byte == 0).any(|variable| variable == ENV_MARKER.as_bytes())
    };
    pids.filter(has_mark).map(nix::unistd::Pid::from_raw).collect()
}

/// Removes a cgroup and its descendants.
fn remove_cgroup(folder: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(folder)?.flatten().filter(|entry| entry.path().is_dir()) {
        remove_cgroup(&entry.path())?;
    }
    fs::remove_dir(folder)
}

/// A marked `xebec` process of the host, which writes to the log in `dir`.
fn xebec_command(dir: &Path) -> Command {
    let log = File::options().create(true).append(true).open(dir.join("log")).expect("the log is available");
    let (name, value) = ENV_MARKER.split_once('=').expect("the marker has a value");
    let mut command = command_in_namespace(&programs::xebec());
    command.env(name, value).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    command
}

fn command_in_namespace(program: &Path) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", NAMESPACE]).arg(program);
    command
}
