//! One cluster that changes under traffic: its proxies are replaced, and it gains IPv6, shared addresses, nodes behind NAT and
//! encryption.

mod far_nodes;
mod proxies;
mod shared_addresses;
mod traces;

use std::io::{Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use xebec_tests::curl::curl;
use xebec_tests::demo::Demo;
use xebec_tests::demo_hosts::{in_network, proxy_of, shell};
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(60);
const SETTINGS: &str = "
pod_cidr = '10.42.0.0/16,fd42::/48'
service_cidr = '10.43.0.0/16,fd43::/112'
virtual_ip = '10.99.0.100'
tls_sans = ['api.example.test']
load_balancer_pool = ['10.99.0.200-10.99.0.209', 'fd99::200/126', '198.51.100.7']
";
/// It has a page with its client's address, and echoes on port 7.
const SERVER: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: NAME}
spec:
  selector: {app: NAME}
  ipFamilyPolicy: PreferDualStack
  ports: [{name: web, port: 80}, {name: echo, port: 7}, {name: closed, port: 9}]
---
apiVersion: v1
kind: Pod
metadata: {name: NAME, labels: {app: NAME, role: server}}
spec:
  nodeName: NODE
  terminationGracePeriodSeconds: 0
  containers:
    - name: server
      image: xebec.local/busybox:1
      command:
        - /bin/sh
        - -c
        - |
          mkdir -p /tmp/NAME/cgi-bin; cd /tmp/NAME
          printf '#!/bin/sh\necho; echo $REMOTE_ADDR' >cgi-bin/client; chmod +x cgi-bin/client
          nc -ll -p 7 -e cat &
          exec httpd -f -h /tmp/NAME
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            proxies::replaced_proxies_cut_and_refuse_nothing,
            proxies::a_proxy_that_crashes_again_and_again_refuses_nobody,
            proxies::traffic_stays_on_its_node_or_in_its_zone,
            traces::a_trace_names_the_first_thing_that_stops_a_call,
            traces::cluster_policies_come_before_and_after_those_of_a_namespace,
            a_node_publishes_ports_on_ipv6,
            a_running_cluster_gains_ipv6,
            traces::policies_hold_for_ipv6,
            a_pod_that_takes_its_link_down_and_up_keeps_its_gateway,
            shared_addresses::the_virtual_ip_leaves_a_frozen_and_a_killed_master,
            shared_addresses::a_pool_address_follows_the_ready_pods,
            shared_addresses::why_names_an_address_that_nobody_announces,
            far_nodes::encryption_comes_and_goes_without_a_failed_call,
            far_nodes::nodes_behind_two_nats_reach_each_other,
            far_nodes::a_volume_moves_from_one_nat_to_another,
            far_nodes::a_running_cluster_turns_encryption_on,
            a_cluster_gets_another_domain_and_other_node_ports,
            far_nodes::an_outside_node_joins_a_cluster_behind_nat
        ],
    )
}

fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    start_servers(&demo, &["old1", "old2"]);
    Some(demo)
}

fn a_node_publishes_ports_on_ipv6(demo: &Demo) {
    let exposing =
        ["expose", "pod", "old1", "--name=six", "--type=LoadBalancer", "--port=8066", "--target-port=80"];
    demo.xctl(&exposing).expect("exposed");
    let get_client = |node: &str| curl(&[&format!("http://{node}:8066/cgi-bin/client")]);
    eventually("the port on IPv4", TIMEOUT, || get_client("10.99.0.21"));
    get_client("[fd99::21]").expect_err("nothing opens by itself");
    let config = demo.dir().join("n1/six.toml");
    let text = include_str!("../../../cluster-configs/three-masters/n1.toml");
    std::fs::write(&config, format!("network.publish_ipv6 = true\n{text}")).expect("written");
    demo.kill_component("n1");
    demo.start_node("n1", &config);
    let client = eventually("the port on IPv6", TIMEOUT, || get_client("[fd99::21]"));
    assert!(client.contains(":24"), "{client}");
    proxies::replace_proxies(demo, &["rollout", "restart", "daemonset/kube-proxy"]);
    assert_eq!(get_client("[fd99::21]").expect("the successor serves it"), client);
    demo.xctl(&["delete", "service", "six"]).expect("deleted");
}

fn a_running_cluster_gains_ipv6(demo: &Demo) {
    shell(
        "n2",
        "cd /proc/sys/net/ipv6/conf; for link in default lo xebec.vxlan; do echo 1 >$link/disable_ipv6; done",
    );
    under_traffic(demo, || {
        demo.configure_masters(SETTINGS);
        for node in ["[fd99::21]", "[fd99::22]"] {
            eventually("the ingress by IPv6", TIMEOUT, || {
                curl(&["-H", "Host: www.mywebshop.com", &format!("http://{node}:30880/")])
            });
        }
    });
    start_servers(demo, &["new1", "new2"]);
    assert_eq!(["old1", "new1"].map(|name| addresses(demo, "pod", name).len()), [1, 2]);
    expect_connected(demo, &["new1", "new2"]);
    let service = addresses(demo, "service", "new2")[1];
    let answer =
        shell("n1", &format!("dig +short @10.43.0.10 new2.default.svc.cluster.local AAAA -x {service}"));
    assert_eq!(answer, format!("{service}\nnew2.default.svc.cluster.local.\n"));
    shell("n1", &format!("curl -fsm5 http://[{service}]/cgi-bin/client"));
}

fn a_pod_that_takes_its_link_down_and_up_keeps_its_gateway(demo: &Demo) {
    let network = network_of("new1").expect("it runs");
    shell("n1", &format!("for state in down up; do nsenter --net={network} ip link set eth0 $state; done"));
    expect_connected(demo, &["new1", "new2"]);
}

fn a_cluster_gets_another_domain_and_other_node_ports(demo: &Demo) {
    demo.configure_masters(&format!(
        "{SETTINGS}domain = 'corp.test'\nservice_node_port_range = '8000-8001'\n"
    ));
    start_servers(demo, &["named1"]);
    eventually("the new names", TIMEOUT, || {
        let [short, full] = ["new2/cgi-bin/client", "new2.default.svc.corp.test/cgi-bin/client"];
        demo.xctl(&["exec", "named1", "--", "wget", "-qO-", short, full])
    });
    let publish = |port: u16| {
        let patch =
            format!(r#"{{"spec": {{"type": "NodePort", "ports": [{{"port": 80, "nodePort": {port}}}]}}}}"#);
        demo.xctl(&["patch", "service", "named1", "--type=merge", "-p", &patch])
    };
    assert!(format!("{:?}", publish(31_000)).contains("valid ports is 8000-8001"));
    publish(8001).expect("it is in the range");
    eventually("the node port", TIMEOUT, || curl(&["http://10.99.0.21:8001/cgi-bin/client"]));
    demo.xctl(&["label", "-n", "kube-system", "service", "ingress", "a=b"])
        .expect("older node ports stay valid");
}

/// Each name ends with the number of its node.
fn start_servers(demo: &Demo, names: &[&str]) {
    for name in names {
        demo.apply(&SERVER.replace("NAME", name).replace("NODE", &format!("n{}", &name[name.len() - 1..])));
    }
    demo.wait_for_all_pods();
}

fn addresses(demo: &Demo, kind: &str, name: &str) -> Vec<IpAddr> {
    let text = demo
        .xctl(&["get", kind, name, "-o", "jsonpath={.spec.clusterIPs[*]} {.status.podIPs[*].ip}"])
        .expect("it exists");
    text.split_whitespace().map(|address| address.parse().expect("an address")).collect()
}

/// The path of a pod's network namespace.
fn network_of(pod: &str) -> Result<String> {
    let server = *pids_with_command_line(format!("httpd\0-f\0-h\0/tmp/{pod}\0").as_bytes())
        .iter()
        .min()
        .context("it does not run")?;
    Ok(format!("/proc/{server}/ns/net"))
}

fn connect(pod: &str, to: SocketAddr, patience: Duration) -> Result<TcpStream> {
    let stream = in_network(&network_of(pod)?, || TcpStream::connect_timeout(&to, patience));
    let stream = stream.with_context(|| format!("{pod} to {to}"))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

/// Fills several packets.
fn echo(mut stream: &TcpStream) -> Result<()> {
    stream.write_all(&[b'x'; 10_000])?;
    Ok(stream.read_exact(&mut [0; 10_000])?)
}

/// Each pod reaches each other one, directly and by its Service, with its own address of each family.
fn expect_connected(demo: &Demo, pods: &[&str]) {
    let pods = Vec::from_iter(
        pods.iter().map(|name| (name, addresses(demo, "pod", name), addresses(demo, "service", name))),
    );
    for (client, sources, _) in &pods {
        let others = pods.iter().filter(|(server, ..)| server != client);
        for (&to, from) in
            others.flat_map(|(_, direct, service)| [direct, service]).flat_map(|all| all.iter().zip(sources))
        {
            eventually("a connection between pods", TIMEOUT, || {
                echo(&connect(client, (to, 7).into(), Duration::from_secs(1))?)?;
                let mut web = connect(client, (to, 80).into(), TIMEOUT)?;
                web.write_all(b"GET /cgi-bin/client HTTP/1.0\r\n\r\n")?;
                let page = std::io::read_to_string(web)?;
                ensure!(page.contains(&format!("{from}]")), "{client} to {to}: {page}");
                Ok(())
            });
        }
    }
}

/// One connection through a Service stays open meanwhile, and new ones never fail.
fn under_traffic(demo: &Demo, change: impl FnOnce()) {
    let service = (addresses(demo, "service", "old2")[0], 7).into();
    let stop = AtomicBool::new(false);
    let open = eventually("the Service", TIMEOUT, || connect("old1", service, TIMEOUT));
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                echo(&open).expect("the open connection goes on");
                connect("old1", service, TIMEOUT).and_then(|new| echo(&new)).expect("a new connection works");
            }
        });
        change();
    });
    echo(&open).expect("the open connection goes on");
}
