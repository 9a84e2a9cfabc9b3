//! Pods and Services on hosts whose network other programs configure too.

use std::fs;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use nix::sys::signal::{Signal, kill};

use xebec_model::pod;
use xebec_tests::child_process::expect_failure;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::demo_hosts::{proxy_of, shell};
use xebec_tests::permissions::write_private;
use xebec_tests::programs;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, request};

const NODES: [&str; 2] = ["n1", "n2"];

/// A Service and its one pod, which serves a large file and the address of its client.
const SERVER: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: NAME, namespace: default}
spec: {selector: {app: NAME}, ports: [{port: 8099}]}
---
apiVersion: v1
kind: Pod
metadata: {name: NAME, namespace: default, labels: {app: NAME}}
spec:
  nodeName: NODE
  hostNetwork: ON_HOST
  containers:
    - name: server
      image: xebec.local/busybox:1
      command:
        - /bin/sh
        - -c
        - |
          mkdir -p /tmp/www/cgi-bin; cd /tmp/www
          head -c 100000 /dev/zero >large
          printf '#!/bin/sh\necho; echo $REMOTE_ADDR' >cgi-bin/client; chmod +x cgi-bin/client
          exec httpd -f -p 0.0.0.0:8099
"#;

/// What Docker sets.
const FORWARD_DROP: &str = "nft add table ip t
    nft add chain ip t f '{ type filter hook forward priority 0; policy drop; }'";
/// What ufw writes for ssh and one node port.
const INPUT_DROP: &str = "nft add table ip t
    nft add chain ip t i '{ type filter hook input priority 0; policy drop;
        ct state established,related accept; tcp dport { 22, 30080 } accept; }'";

pub(crate) fn start_servers(demo: &Demo) {
    for (name, node, on_host) in [("on-n1", "n1", "false"), ("on-n2", "n2", "false"), ("host", "n2", "true")]
    {
        demo.apply(&SERVER.replace("NAME", name).replace("NODE", node).replace("ON_HOST", on_host));
    }
}

pub(crate) fn cluster_works_with_a_forward_policy_of_drop(demo: &Demo) {
    with_firewall(FORWARD_DROP, || {
        assert_cluster_works(demo);
        assert_masquerades(demo);
    });
}

pub(crate) fn cluster_works_with_an_input_policy_of_drop(demo: &Demo) {
    let host_server = format!("{}:8099", NODE_ADDRESSES[1]).parse().expect("an address");
    let connect = || TcpStream::connect_timeout(&host_server, Duration::from_millis(300));
    eventually("the host's own server", TIMEOUT, || Ok(connect()?));
    with_firewall(INPUT_DROP, || {
        assert_cluster_works(demo);
        connect().expect_err("the host's own ports stay closed");
        let metrics = format!("http://{}:10249/metrics", NODE_ADDRESSES[1]);
        eventually("the metrics of another node", TIMEOUT, || {
            demo.xctl(&["exec", "on-n1", "--", "timeout", "5", "wget", "-qO-", &metrics])
        });
    });
}

pub(crate) fn removed_rules_and_routes_come_back(demo: &Demo) {
    let state = || {
        shell(
            "n1",
            "ip rule; ip -4 route show table all; sysctl net.ipv4.ip_forward; nft -t list ruleset | sort",
        )
    };
    let before = state();
    for damage in [
        "nft flush ruleset",
        "nft flush table inet xebec; nft flush table inet xebec-node",
        "ip route flush proto 118; ip route flush table all proto static",
        "ip link del xebec.vxlan",
        "sysctl net.ipv4.ip_forward=0",
        // A saved copy with all rules, but without the elements of the sets.
        "{ echo flush ruleset; nft --terse list ruleset; } | nft -f -",
    ] {
        shell("n1", damage);
        eventually(&format!("the repair of `{damage}`"), TIMEOUT, || {
            let now = state();
            ensure!(now == before, "{now}\ninstead of\n{before}");
            Ok(())
        });
    }
    assert_cluster_works(demo);
}

pub(crate) fn a_node_says_what_breaks_its_network(demo: &Demo) {
    let expect = |reason: &str, advice: &str| {
        eventually(reason, 2 * TIMEOUT, || {
            let path = "jsonpath={.status.conditions[?(@.type=='NetworkTestFailed')]}";
            let condition = demo.xctl(&["get", "node", "n1", "-o", path])?;
            ensure!(condition.contains(reason) && condition.contains(advice), "{condition}");
            Ok(())
        });
    };
    expect("NetworkWorks", "False");
    // Each fault stops the test at an earlier step than the one before.
    shell(
        "n1",
        "nft 'table ip mine { chain early { type filter hook prerouting priority 0; udp dport 53 drop; }; }'",
    );
    expect("DnsUnreachable", "mine/early");
    shell("n1", "nft add rule mine early udp dport 8472 drop");
    expect("NodesUnreachable", "does not reach n2: open 8472/udp");
    shell("n1", "nft add rule mine early tcp dport 443 drop");
    expect("ServiceUnreachable", "mine/early");
    shell("n1", "ip route add 10.42.0.0/16 dev eth0 table 52; ip rule add pref 5270 lookup 52");
    expect("True", "to eth0: run `ip rule add to 10.42.0.0/16 lookup main`");
    let why = demo.xctl_output(&["why", "node/n1"]).expect("it runs");
    assert!(String::from_utf8_lossy(&why.stdout).contains("lookup main"), "{why:?}");
    assert!(demo.xctl(&["describe", "node", "n1"]).expect("described").contains("DnsUnreachable"));
    shell("n1", "nft delete table mine; ip rule add to 10.42.0.0/16 lookup main");
    expect("NetworkWorks", "False");
    shell("n1", "ip rule del pref 5270; ip rule del pref 5269; ip route flush table 52");
    assert_cluster_works(demo);
}

pub(crate) fn masquerade_needs_no_proxy(demo: &Demo) {
    let proxy = proxy_of("n1").expect("the proxy runs");
    kill(proxy, Signal::SIGSTOP).expect("the proxy pauses");
    shell("n1", "nft delete table inet xebec");
    assert_masquerades(demo);
    kill(proxy, Signal::SIGCONT).expect("the proxy continues");
    assert_cluster_works(demo);
}

pub(crate) fn one_node_asks_for_direct_routes(demo: &Demo) {
    assert!(shell("n1", "ip link show xebec.vxlan").contains(" mtu 1450 "), "the tunnel is the default");
    let config = demo.dir().join("direct.toml");
    let text = include_str!("../../../../cluster-configs/three-masters/n2.toml");
    fs::write(&config, format!("{text}\n[network]\nrouting = \"direct\"\n")).expect("the file is written");
    demo.kill_component("n2");
    demo.start_node("n2", &config);
    for (node, peer) in NODES.into_iter().zip(NODE_ADDRESSES.into_iter().rev()) {
        eventually("a direct route", TIMEOUT, || {
            let routes = shell(node, "ip route show proto 118");
            ensure!(routes.contains(&format!("via {peer} dev eth0")), "{routes}");
            Ok(())
        });
    }
    with_firewall(&format!("{FORWARD_DROP}\n{INPUT_DROP}"), || assert_cluster_works(demo));
}

pub(crate) fn host_with_an_overlapping_network_cannot_join(demo: &Demo) {
    let [config, token, data] = ["n3.toml", "n3.token", "n3"].map(|name| demo.dir().join(name));
    write_private(&token, &demo.xctl(&["token", "create"]).expect("a token"));
    let addresses = "address = '10.99.0.13'\nmasters = ['10.99.0.11:6443']";
    fs::write(&config, format!("name = 'n3'\ndata_dir = {data:?}\ntoken_file = {token:?}\n{addresses}"))
        .expect("the file is written");
    shell("m3", "ip address add 10.42.200.1/24 dev eth0");
    let mut node = Command::new("ip");
    node.args(["netns", "exec", "xeb-m3"]).arg(programs::xebec()).args(["node", "--config"]).arg(config);
    // A restart must not get past the check.
    for _ in 0..2 {
        let message = expect_failure(&mut node);
        let expected = "cluster.pod_cidr = \"10.42.0.0/16\" overlaps this host's network 10.42.200.0/24 on eth0: \
                        create the cluster with a free network, such as \"10.44.0.0/16\"";
        assert!(message.contains(expected), "{message}");
    }
    shell("m3", "ip address del 10.42.200.1/24 dev eth0");
    demo.xctl(&["get", "node", "n3"]).expect_err("no Node is registered");
}

fn with_firewall(script: &str, test: impl FnOnce()) {
    for node in NODES {
        shell(node, script);
    }
    test();
    for node in NODES {
        shell(node, "nft delete table ip t");
    }
}

/// Covers node ports, names, Services and pods of the other node, and packets of full size.
fn assert_cluster_works(demo: &Demo) {
    eventually("the cluster's network", TIMEOUT, || {
        for node in NODE_ADDRESSES {
            let response = request(node, 30080, "/entries")?;
            ensure!(response.starts_with("HTTP/1.1 200"), "{response}");
        }
        for (client, server) in [("on-n1", "on-n2"), ("on-n2", "on-n1")] {
            let pod = demo.api().get(pod::KIND, "default", server)?;
            for host in [server, pod["status"]["podIP"].as_str().context("no address")?] {
                let bytes = download(demo, client, host, "large")?.len();
                ensure!(bytes == 100_000, "{bytes} bytes from {host}");
            }
        }
        Ok(())
    });
}

fn assert_masquerades(demo: &Demo) {
    let client =
        eventually("another host", TIMEOUT, || download(demo, "on-n1", NODE_ADDRESSES[1], "cgi-bin/client"));
    assert_eq!(client.trim(), NODE_ADDRESSES[0]);
}

fn download(demo: &Demo, pod: &str, host: &str, path: &str) -> Result<String> {
    demo.xctl(&["exec", pod, "--", "timeout", "5", "wget", "-qO-", &format!("http://{host}:8099/{path}")])
}
