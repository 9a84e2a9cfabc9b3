//! The master of `xebec up` gets two others, moves, and leaves. Its node and its pods go on.

use std::fs;
use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use xebec_tests::suite::SharedCluster as _;
use xebec_tests::waiting::eventually;

use super::{IsolatedHost, ip, xebec_command};

pub(crate) fn node_follows_while_one_master_becomes_three_and_one_again(host: &mut IsolatedHost) {
    host.ensure_connected();
    let command = wait_for(host, "a token", || {
        host.xctl(&["token", "create", "--master", "--uses=2", "--print-join-command"])
    });
    let mut m2 = join_master(host, &command, "m2", "10.96.0.2");
    let mut m3 = join_master(host, &command, "m3", "10.96.0.3");
    wait_for(host, "three voters", || {
        let status = host.xctl(&["cluster", "status"])?;
        ensure!(status.matches(" voter ").count() == 2, "{status}");
        Ok(())
    });
    host.change_address("10.97.0.7");
    wait_for_node_to_know(host, "10.96.0.2:6443\n10.96.0.3:6443\n10.97.0.7:6443");

    for name in ["m1", "m2"] {
        host.xctl(&["cluster", "remove-master", name]).expect("the master is removed");
    }
    kill(&mut m2);
    host.kubeconfig = host.dir.path().join("m3.kubeconfig");
    wait_for_node_to_know(host, "10.96.0.3:6443");
    assert!(host.child.try_wait().expect("a child").is_none(), "`xebec up` goes on as a node");
    restart_node(host, "10.97.0.7");
    wait_for_node_to_know(host, "10.96.0.3:6443");

    // Now the proxy has no address left at which a master answers.
    kill(&mut m3);
    ip("addr add 10.96.0.4/32 dev lo");
    let config = fs::read_to_string(host.dir.path().join("m3.toml")).expect("the file exists");
    let mut m3 = start_component(host, "master", "m3", &config.replace("10.96.0.3", "10.96.0.4"));
    restart_node(host, "10.96.0.4");
    host.wait_for_api_service();

    host.change_address("10.97.0.8");
    wait_for(host, "the node to follow its host's address", || {
        let nodes = host.xctl(&["get", "nodes", "-o", "wide"])?;
        ensure!(nodes.contains("10.97.0.8"), "{nodes}");
        Ok(())
    });
    kill(&mut m3);
}

/// Completes a configuration with the printed `xebec join` command, and starts the master.
fn join_master(host: &IsolatedHost, command: &str, name: &str, address: &str) -> Child {
    ip(&format!("addr add {address}/32 dev lo"));
    let dir = host.dir.path().display();
    let path = format!("{dir}/{name}.toml");
    let folders = format!(
        "data_dir = '{dir}/{name}'\ntoken_file = '{dir}/{name}.token'\nadmin_kubeconfig = '{dir}/{name}.kubeconfig'\n"
    );
    fs::write(&path, folders).expect("the file is written");
    let mut join = xebec_command(host.dir.path());
    join.args(command.split_whitespace().skip(1)).args([
        "--name",
        name,
        "--address",
        address,
        "--config",
        &path,
    ]);
    assert!(join.status().expect("xebec starts").success());
    xebec_command(host.dir.path()).args(["master", "--config", &path]).spawn().expect("xebec starts")
}

/// Runs the node on its own, configured with one master.
fn restart_node(host: &mut IsolatedHost, master: &str) {
    kill(&mut host.child);
    let dir = node_dir(host);
    let config = format!(
        "name = 'n1'\ndata_dir = {dir:?}\naddress = '${{HOST_ADDRESS}}'\nmasters = ['{master}:6443']\n"
    );
    host.child = start_component(host, "node", "n1", &config);
}

fn start_component(host: &IsolatedHost, role: &str, name: &str, config: &str) -> Child {
    let path = host.dir.path().join(format!("{name}.toml"));
    fs::write(&path, config).expect("the file is written");
    xebec_command(host.dir.path()).args([role, "--config"]).arg(path).spawn().expect("xebec starts")
}

/// Waits until the node has a session, which `top` needs, and remembers these masters.
fn wait_for_node_to_know(host: &IsolatedHost, masters: &str) {
    wait_for(host, "the node's list of masters", || {
        let known = fs::read_to_string(node_dir(host).join("pki/masters"))?;
        ensure!(known == masters, "{known}");
        let usage = host.xctl(&["top", "nodes", "--no-headers"])?;
        ensure!(usage.contains('%'), "{usage}");
        Ok(())
    });
}

fn wait_for<T>(host: &IsolatedHost, description: &str, probe: impl Fn() -> Result<T>) -> T {
    eventually(description, Duration::from_secs(90), || probe().with_context(|| host.logs()))
}

fn node_dir(host: &IsolatedHost) -> PathBuf {
    host.dir.path().join("data/node")
}

fn kill(child: &mut Child) {
    child.kill().expect("the process is killed");
    child.wait().expect("the process exits");
}
