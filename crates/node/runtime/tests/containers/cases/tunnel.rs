//! Two nodes with a router between them: their pods reach each other through the tunnel.

use std::process::Command;
use std::sync::mpsc;
use std::thread::JoinHandle;

use nix::sched::{CloneFlags, unshare};
use tokio::sync::oneshot;
use xebec_runtime::{NodeNetwork, Runtime};

use crate::test_node::{TestNode, eventually, ip};

/// Larger than a packet and than the initial TCP window.
const BODY_BYTES: usize = 300_000;

/// The router between both nodes, a network namespace. Dropping it deletes the namespace.
struct Router(String);

impl Router {
    fn new() -> Router {
        let router = Router(format!("xbrt-router-{}", std::process::id()));
        ip(&format!("netns add {}", router.0));
        ip(&format!("netns exec {} sysctl -qw net.ipv4.ip_forward=1", router.0));
        router
    }

    /// Links the caller's network namespace to it, as node `number`.
    fn link(&self, number: u8) {
        let router = &self.0;
        ip(&format!("link add up{number} type veth peer name r{number} netns {router}"));
        ip(&format!("address add 10.88.{number}.1/24 dev up{number}"));
        ip(&format!("link set up{number} up"));
        ip(&format!("-n {router} address add 10.88.{number}.254/24 dev r{number}"));
        ip(&format!("-n {router} link set r{number} up"));
        ip(&format!("route add 10.88.0.0/16 via 10.88.{number}.254"));
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        // This also deletes both ends of its links.
        let _ = Command::new("ip").args(["netns", "del", &self.0]).status();
    }
}

fn network(own: u8, peer: u8) -> NodeNetwork {
    let peers = vec![(format!("10.77.{peer}.0/24"), format!("10.88.{peer}.1").parse().expect("an address"))];
    NodeNetwork { pod_cidrs: vec![format!("10.77.{own}.0/24")], peers, ..NodeNetwork::default() }
}

/// Runs node 2 in its own network namespace, with a pod that serves a file. Returns its thread, the
/// pod's address and a channel that stops it.
fn spawn_remote_node(router: String) -> (JoinHandle<()>, String, oneshot::Sender<()>) {
    let (address_sender, address_receiver) = mpsc::channel();
    let (stop, stopped) = oneshot::channel();
    let thread = std::thread::spawn(move || {
        unshare(CloneFlags::CLONE_NEWNET).expect("a network namespace");
        ip("link set lo up");
        // The test's thread owns the router.
        let router = std::mem::ManuallyDrop::new(Router(router));
        router.link(2);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let node = TestNode::new().await;
            node.runtime.set_network(network(2, 1)).await.expect("sets the network");
            let pod = node.runtime.run_sandbox(node.sandbox("far")).await.expect("runs");
            let serve = format!(
                "busybox mkdir /w; busybox head -c {BODY_BYTES} /dev/zero > /w/index.html; exec httpd -f -p 80 -h /w"
            );
            node.runtime.start_container("far", node.container("web-0", &serve)).await.expect("starts");
            address_sender.send(pod.ips[0].to_string()).expect("the test waits");
            // The channel also closes if the test fails.
            let _ = stopped.await;
            node.runtime.remove_sandbox("far").await.expect("removes");
        });
    });
    let address = address_receiver.recv().expect("node 2 runs a pod");
    (thread, address, stop)
}

pub(super) async fn pods_behind_a_router() {
    let router = Router::new();
    router.link(1);
    let (thread, address, stop) = spawn_remote_node(router.0.clone());
    let node = TestNode::new().await;
    node.runtime.set_network(network(1, 2)).await.expect("sets the network");
    assert_eq!(
        ip("route show proto 118").replace(' ', ""),
        "unreachable10.77.1.0/24\n10.77.2.0/24via10.77.2.0devxebec.vxlanonlink\n"
    );
    node.runtime.run_sandbox(node.sandbox("near")).await.expect("runs");
    node.runtime.start_container("near", node.container("ask-0", "exec sleep 1000")).await.expect("starts");
    let script = format!("wget -q -O - http://{address}/ | busybox wc -c");
    let body = eventually(async || {
        let (_, output) = node.exec("near", "ask-0", &script).await;
        output.trim().parse::<usize>().ok().filter(|bytes| *bytes > 0)
    });
    assert_eq!(body.await, BODY_BYTES);
    // The path narrows while both pods keep the MTU that they started with.
    ip("link set up1 mtu 1300");
    ip(&format!("-n {} link set r1 mtu 1300", router.0));
    node.runtime.set_network(network(1, 2)).await.expect("sets the network");
    assert!(ip("link show xebec.vxlan").contains(" mtu 1250 "));
    let long_request = script.replace("/ |", &format!("/ --header 'X: {}' |", "x".repeat(3000)));
    assert_eq!(node.exec("near", "ask-0", &long_request).await.1.trim(), BODY_BYTES.to_string());
    node.runtime.run_sandbox(node.sandbox("new")).await.expect("runs");
    node.runtime.start_container("new", node.container("ask-0", "exec sleep 1000")).await.expect("starts");
    for (pod, mtu) in [("near", "1450\n"), ("new", "1250\n")] {
        assert_eq!(node.exec(pod, "ask-0", "cat /sys/class/net/eth0/mtu").await.1, mtu);
    }
    node.runtime.remove_sandbox("new").await.expect("removes");
    node.runtime.remove_sandbox("near").await.expect("removes");
    stop.send(()).expect("node 2 waits");
    thread.join().expect("node 2 does not panic");
    // The tunnel is removed with its last peer.
    let alone = NodeNetwork { pod_cidrs: vec!["10.77.1.0/24".into()], ..NodeNetwork::default() };
    node.runtime.set_network(alone).await.expect("sets the network");
    assert!(!ip("-o link").contains("vxlan"));
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}
