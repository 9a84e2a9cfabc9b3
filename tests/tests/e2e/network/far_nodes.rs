//! WireGuard: for nodes behind NAT, and for all.

use std::fs;

use xebec_model::node;
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::child_process::run_command_line;
use xebec_tests::programs;

use super::*;

/// Every such network has the same private addresses, and lets nothing in.
const ROUTER: &str = "
ip link add lan type veth peer name eth0 netns xeb-NODE
ip address add 192.168.7.1/24 dev lan; ip link set lan up; sysctl net.ipv4.ip_forward=1
nft 'table ip router { chain out { type nat hook postrouting priority 100; ip saddr 192.168.7.2 masquerade random; }; }'";
const BEHIND_ROUTER: &str = "
ip link set lo up; ip link set eth0 up
ip address add 192.168.7.2/24 dev eth0; ip route add default via 192.168.7.1";
const PODS: [&str; 4] = ["new1", "new2", "far3", "far4"];

fn switch_encryption(demo: &Demo, is_on: bool) {
    let settings = format!("{SETTINGS}encrypt_pod_traffic = {is_on}\n");
    fs::write(demo.dir().join("cluster.toml"), settings).expect("written");
    demo.kill_component("m3");
    demo.restart_master("m3");
    let unused = if is_on { "xebec.vxlan" } else { "xebec.wg" };
    eventually("the other tunnel to go", TIMEOUT, || {
        ensure!(["n1", "n2"].iter().all(|node| !shell(node, "ip link").contains(unused)));
        Ok(())
    });
}

pub(crate) fn encryption_comes_and_goes_without_a_failed_call(demo: &Demo) {
    for is_on in [true, false] {
        under_traffic(demo, || switch_encryption(demo, is_on));
    }
}

/// `keys` are further lines of the node's configuration.
fn join(demo: &Demo, node: &str, master: &str, keys: &str) {
    let config = demo.dir().join(node).join("node.toml");
    fs::create_dir(demo.dir().join(node)).expect("a folder");
    let text = keys.to_owned()
        + &include_str!("../../../../cluster-configs/three-masters/n1.toml").replace("n1", node);
    fs::write(&config, text.replace("${XEBEC_DEMO_DIR}", &demo.dir().to_string_lossy())).expect("written");
    let xebec = programs::xebec();
    let token = demo.xctl(&["token", "create"]).expect("a token");
    shell(node, &format!("{xebec:?} join {master} --name {node} --config {config:?} --token {token}"));
    demo.start_node(node, &config);
    eventually("the node", TIMEOUT, || {
        demo.xctl(&["wait", "--for=condition=Ready", &format!("node/{node}")])
    });
}

pub(crate) fn nodes_behind_two_nats_reach_each_other(demo: &Demo) {
    for (node, router) in [("n3", "m2"), ("n4", "m3")] {
        run_command_line(&format!("ip netns add xeb-{node}"));
        shell(router, &ROUTER.replace("NODE", node));
        shell(node, BEHIND_ROUTER);
        join(demo, node, "10.99.0.11:6443", "");
    }
    start_servers(demo, &PODS[2..]);
    expect_connected(demo, &PODS);
    eventually("a DNS server on each node", TIMEOUT, || {
        demo.xctl(&["rollout", "status", "-n", "kube-system", "daemonset/kube-dns-per-node"])
    });
    demo.xctl(&["exec", "far3", "--", "wget", "-qO-", "far4/cgi-bin/client"])
        .expect("names and exec work there");
}

pub(crate) fn a_volume_moves_from_one_nat_to_another(demo: &Demo) {
    demo.apply(
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: cargo},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}",
    );
    let output = demo.run_shell(
        "echo tea >hold; tar -c hold | xctl volume import cargo --node n3 >&2
        xctl volume move cargo n4 | tail -n 1
        xctl volume export cargo | tar -xO",
    );
    assert_eq!(output.expect("moved"), "claim default/cargo moved to node n4\ntea\n");
}

pub(crate) fn a_running_cluster_turns_encryption_on(demo: &Demo) {
    let identity = || {
        let node = demo.api().get(node::KIND, CLUSTER_WIDE, "n1").expect("a Node");
        node["metadata"]["annotations"]["xebec.io/wireguard"].clone()
    };
    under_traffic(demo, || {
        switch_encryption(demo, true);
        let first = identity();
        demo.kill_component("n1");
        assert!(
            shell("n1", &format!("ip route get {}", addresses(demo, "pod", "new2")[0])).contains("xebec.wg")
        );
        demo.run_up_script();
        eventually("a new key", TIMEOUT, || (identity() != first).then_some(()).context("the same"));
    });
    expect_connected(demo, &PODS);
}

/// Gives m1 and n1 public addresses, and lets nothing else into the cluster's network.
const ONE_TO_ONE_NAT: &str = "
ip link add wan up type veth peer name eth0 netns xeb-n5; ip address add 203.0.113.1/24 dev wan
sysctl net.ipv4.ip_forward=1
nft 'table ip cloud { chain in { type nat hook prerouting priority -100; iifname wan ip daddr 10.0.0.0/8 drop;
    dnat to ip daddr map { 198.51.100.11 : 10.99.0.11, 198.51.100.21 : 10.99.0.21 }; }; }'";

pub(crate) fn an_outside_node_joins_a_cluster_behind_nat(demo: &Demo) {
    run_command_line("ip netns add xeb-n5");
    shell("m2", ONE_TO_ONE_NAT);
    shell("n5", &BEHIND_ROUTER.replace("192.168.7.", "203.0.113."));
    for (host, command, external) in [("m1", "master", "198.51.100.11"), ("n1", "node", "198.51.100.21")] {
        shell(host, "ip route add 203.0.113.0/24 via 10.99.0.12");
        let config = demo.dir().join(format!("configs/{host}.toml"));
        let text = fs::read_to_string(&config).expect("a configuration");
        fs::write(&config, format!("external_address = '{external}'\n{text}")).expect("written");
        demo.kill_component(host);
        demo.start_component(host, command, &config);
    }
    let get_health = |host: &str, address: &str| {
        let ca = demo.dir().join("m1/data/pki/ca.crt");
        let retries = "--retry 30 --retry-delay 1 --retry-all-errors";
        shell(host, &format!("curl -fsm2 {retries} --cacert {ca:?} https://{address}:6443/livez"))
    };
    assert_eq!(get_health("n5", "198.51.100.11"), "ok");
    assert_eq!(get_health("m2", "203.0.113.1"), "ok", "the certificate follows a new address of the host");
    assert_eq!(get_health("m2", "localhost"), "ok");
    join(demo, "n5", "198.51.100.11:6443", "taints = ['outside:PreferNoSchedule']\n");
    start_servers(demo, &["far5"]);
    expect_connected(demo, &["new1", "new2", "far5"]);
    let described = demo.xctl(&["describe", "node", "n5"]).expect("described");
    assert!(described.contains("outside:PreferNoSchedule"), "{described}");
    assert!(demo.xctl(&["get", "ingress", "-A", "-o", "json"]).expect("listed").contains("198.51.100.21"));
}
