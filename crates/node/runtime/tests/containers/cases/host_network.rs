//! The node beside the host's firewalls and networks. Each test has a network namespace of its own.

use std::process::{Command, Stdio};

use expect_test::expect;
use nix::sched::{CloneFlags, unshare};
use tokio::io::AsyncWriteExt;
use xebec_runtime::{NodeNetwork, Runtime, check_cluster_networks, remove_host_network};

use crate::test_node::{TestNode, block_on, eventually};

fn on_new_host(test: impl AsyncFnOnce() + Send + 'static) {
    let thread = std::thread::spawn(|| {
        unshare(CloneFlags::CLONE_NEWNET).expect("a network namespace");
        shell("ip link add up0 type veth peer name up1; ip address add 10.88.1.1/24 dev up0");
        shell("for link in lo up0 up1; do ip link set $link up; done");
        block_on(Box::pin(test()));
    });
    thread.join().expect("the test passes");
}

fn shell(script: &str) -> String {
    let output = Command::new("sh").args(["-ec", script]).output().expect("a shell");
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

async fn set_network(node: &TestNode, manage_firewall: bool) {
    let own = [10, 88, 1, 1].into();
    let peer = [10, 88, 1, 2].into();
    let network = NodeNetwork {
        wireguard: None,
        volume_links: Vec::new(),
        publishes_ipv6: false,
        pod_cidrs: vec!["10.77.1.0/24".into()],
        peers: vec![("10.77.2.0/24".into(), peer)],
        // As before a master has answered.
        cluster_cidr: None,
        address: Some(own),
        tunnel_nodes: [own, peer].into(),
        manage_firewall,
        metrics_ports: vec![10250],
    };
    node.runtime.set_network(network).await.expect("sets the network");
}

pub(super) async fn iptables_keeps_working() {
    for iptables in ["iptables-nft", "iptables-legacy"] {
        on_new_host(async move || {
            let node = TestNode::new().await;
            shell(&format!("{iptables} -P FORWARD DROP; {iptables} -A INPUT -j REJECT"));
            let list = || shell(&format!("{iptables} -S"));
            let before = list();
            // The second round finds the rules in the form that iptables gives them.
            for _ in 0..2 {
                set_network(&node, true).await;
                expect![[r#"
                    -P INPUT ACCEPT
                    -P FORWARD DROP
                    -P OUTPUT ACCEPT
                    -A INPUT -m mark --mark 0x1000000/0x1000000 -m comment --comment xebec-cluster-traffic -j ACCEPT
                    -A INPUT -j REJECT --reject-with icmp-port-unreachable
                    -A FORWARD -m mark --mark 0x1000000/0x1000000 -m comment --comment xebec-cluster-traffic -j ACCEPT
                "#]].assert_eq(&list());
                shell(&format!("saved=$({iptables}-save); echo \"$saved\" | {iptables}-restore"));
            }
            set_network(&node, false).await;
            assert_eq!(list(), before);
            assert!(shell("nft list table inet xebec-node").contains("!= 10.77.0.0/22 masquerade"));
        });
    }
}

pub(super) async fn only_firewalls_get_the_rule() {
    const TABLE: &str = "table inet t {
        chain strict { type filter hook output priority -10; policy drop; }
        chain zones { type filter hook input priority 10; reject; }
        chain blocklist { type filter hook input priority -1; ip saddr 192.0.2.1 drop; }
        chain empty { type filter hook forward priority 0; }
    }";
    const LOCKED: &str = "add table ip locked { flags owner; }
        add chain ip locked strict { type filter hook input priority 0; policy drop; }\n";
    on_new_host(async || {
        let node = TestNode::new().await;
        let mut owner = tokio::process::Command::new("nft");
        let owner = owner.arg("-i").stdin(Stdio::piped()).stdout(Stdio::null()).kill_on_drop(true);
        let mut owner = owner.spawn().expect("nft starts");
        owner.stdin.as_mut().expect("a pipe").write_all(LOCKED.as_bytes()).await.expect("nft reads");
        eventually(async || shell("nft list ruleset").contains("policy drop").then_some(())).await;
        shell(&format!("echo '{TABLE}' | nft -f -"));
        set_network(&node, true).await;
        let has_rule = |chain| shell(&format!("nft list chain inet t {chain}")).contains("xebec");
        assert_eq!(["strict", "zones", "blocklist", "empty"].map(has_rule), [true, true, false, false]);

        let state = || shell("nft --handle list ruleset; ip link show xebec.vxlan");
        let before = state();
        set_network(&node, true).await;
        assert_eq!(state(), before, "nothing is written twice");
        // A firewall may load a copy of the table that it saved when the cluster had other nodes.
        shell(
            "nft list table inet xebec-node | sed '1i delete table inet xebec-node\ns/10.88.1.2/10.88.1.9/' | nft -f -",
        );
        set_network(&node, true).await;
        assert!(shell("nft list set inet xebec-node nodes").contains("{ 10.88.1.2 }"));
    });
}

pub(super) async fn removal_leaves_the_host_as_it_was() {
    on_new_host(async || {
        shell("iptables-nft -P FORWARD DROP; ip route add local 10.79.0.0/16 dev lo proto static");
        let state = || {
            let state =
                shell("nft list ruleset; ip rule; ip -4 route show table all; ip -o link | cut -d: -f2");
            // The kernel notices the carrier of a new link a little later.
            state.replace("linkdown ", "")
        };
        let before = state();
        let node = TestNode::new().await;
        set_network(&node, true).await;
        node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
        shell("nft add table inet xebec");
        let services = "10.78.0.0/16".parse().expect("a network");
        xebec_netlink::local_routes::install_routes(services).expect("the proxy's routes");
        check_cluster_networks("10.77.0.0/16", "10.78.0.0/16").await.expect("our routes are no overlap");
        for _ in 0..2 {
            remove_host_network().await.expect("removes");
            assert_eq!(state(), before);
        }
        node.runtime.remove_sandbox("u1").await.expect("removes");
    });
}
