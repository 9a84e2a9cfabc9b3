//! The master of `xebec up` gets two others, moves, and leaves. Its node and its pods go on.

use std::fs;
use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use xebec_tests::suite::SharedCluster as _;
use xebec_tests::waiting::eventually;

use crate::{IsolatedHost, command_in_namespace, ip, xebec_command};

pub(crate) fn node_follows_while_one_master_becomes_three_and_one_again(host: &mut IsolatedHost) {
    host.ensure_connected();
    let token = wait_for(host, "a token", || host.xctl(&["token", "create", "--master"]));
    let token = token.split_whitespace().find(|word| word.starts_with("xbc1")).expect("a token is printed");
    fs::write(host.dir.path().join("token"), token).expect("the file is written");
    let mut m2 = start_master(host, "m2", "10.96.0.2");
    let mut m3 = start_master(host, "m3", "10.96.0.3");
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
    restart_node(host, "10.97.0.7");
    wait_for_node_to_know(host, "10.96.0.3:6443");

    // Now the proxy has no address left at which a master answers.
    kill(&mut m3);
    let mut m3 = start_master(host, "m3", "10.96.0.4");
    restart_node(host, "10.96.0.4");
    wait_for(host, "the Service kubernetes", || {
        let mut curl = command_in_namespace("curl".as_ref());
        curl.args(["-fsS", "-m", "1", "--noproxy", "*", "https://10.43.0.1/version", "--cacert"]);
        let output = curl.arg(node_dir(host).join("pki/ca.crt")).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    });
    kill(&mut m3);
}

/// Starts a master with the keys that `xebec join --master` writes.
fn start_master(host: &IsolatedHost, name: &str, address: &str) -> Child {
    ip(&format!("addr add {address}/32 dev lo"));
    let (dir, first) = (host.dir.path().display(), host.address);
    let config = format!(
        "name = '{name}'\ndata_dir = '{dir}/{name}'\nclient_address = '{address}:6443'\n\
         peer_address = '{address}:6444'\njoin = ['{first}:6443']\ntoken_file = '{dir}/token'\n\
         admin_kubeconfig = '{dir}/{name}.kubeconfig'\n"
    );
    start_component(host, "master", name, &config)
}

/// Runs the node on its own, configured with one master.
fn restart_node(host: &mut IsolatedHost, master: &str) {
    kill(&mut host.child);
    let (dir, address) = (node_dir(host), host.address);
    let config =
        format!("name = 'n1'\ndata_dir = {dir:?}\naddress = '{address}'\nmasters = ['{master}:6443']\n");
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
