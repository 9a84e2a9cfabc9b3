//! The API's virtual IP and the pool of load balancers, as the machine beside the hosts sees them.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use xebec_model::service;
use xebec_tests::xctl::Xctl;

use super::*;

const BALANCER: &str = "
apiVersion: v1
kind: Service
metadata: {name: edge}
spec:
  type: LoadBalancer
  selector: {app: APP}
  ports: [{name: web, port: 80}, {name: echo, port: 7}]
  ipFamilyPolicy: RequireDualStack
  loadBalancerIP: 10.99.0.205
  allocateLoadBalancerNodePorts: false
  externalTrafficPolicy: Local
  healthCheckNodePort: 31999
";

/// The master that this machine sends to.
fn holder() -> &'static str {
    let neighbor = std::process::Command::new("ip")
        .args(["neighbor", "show", "10.99.0.100"])
        .output()
        .expect("ip runs")
        .stdout;
    let is_holder = |master: &&str| {
        String::from_utf8_lossy(&neighbor).contains(shell(master, "cat /sys/class/net/eth0/address").trim())
    };
    ["m1", "m2", "m3"].into_iter().find(is_holder).expect("a master has answered")
}

pub(crate) fn the_virtual_ip_leaves_a_frozen_and_a_killed_master(demo: &Demo) {
    let kubeconfig = std::fs::read_to_string(demo.kubeconfig()).expect("a kubeconfig");
    let server = r#""server": "https://10.99.0.100:6443""#;
    let path = demo.dir().join("named.kubeconfig");
    let get_nodes = |name: &str| {
        let text = kubeconfig.replace(server, &format!(r#"{server}, "tls-server-name": "{name}""#));
        std::fs::write(&path, text.replace("xebec.dev/servers", "unused"))?;
        Xctl::new(&path).run(&["get", "nodes"])
    };
    let wait_for_api = || eventually("the API at the virtual IP", TIMEOUT, || get_nodes("api.example.test"));
    wait_for_api();
    get_nodes("other.example.test").expect_err("the certificate lacks this name");

    let frozen = Pid::from_raw(demo.pid(holder()).expect("a pid"));
    kill(frozen, Signal::SIGSTOP).expect("frozen");
    wait_for_api();
    let second = holder();
    kill(frozen, Signal::SIGCONT).expect("continued");
    wait_for_api();
    assert_eq!(holder(), second);

    demo.kill_component(second);
    TcpStream::connect_timeout(&([10, 99, 0, 100], 6443).into(), TIMEOUT).expect("a client only waits");
    wait_for_api();
    assert_ne!(holder(), second);
    let from_its_host =
        "curl -ksm2 --retry 20 --retry-delay 1 --retry-all-errors https://10.99.0.100:6443/livez";
    assert_eq!(shell(second, from_its_host), "ok");
    demo.restart_master(second);
}

#[allow(clippy::print_stderr, reason = "a lost attempt must show")]
pub(crate) fn a_pool_address_follows_the_ready_pods(demo: &Demo) {
    // Neither an alias nor a worse interface in the same network may get the address.
    shell("n1", "ip address add 10.99.0.121/24 dev eth0 label eth0:1");
    shell("n2", "ip link add wlan0 up type veth peer name air; ip link set air up");
    shell("n2", "ip address add 10.99.0.122/24 dev wlan0 metric 600");
    for (app, healthy) in [("new1", [true, false]), ("new2", [false, true])] {
        // A proxy that gets no CPU for a second rightly loses its address. Each attempt begins on the same node,
        // so a proxy that always loses it still fails.
        let is_kept = (1..=3).any(|attempt| {
            move_load_balancer(demo, app, healthy);
            call_across_replaced_proxies(demo)
                .inspect_err(|error| eprintln!("attempt {attempt}: {error:#}"))
                .is_ok()
        });
        assert!(is_kept, "a replaced proxy loses its address");
    }
    let theft = demo.xctl(&["patch", "service", "old1", "-p", r#"{"spec":{"externalIPs":["10.99.0.205"]}}"#]);
    assert!(format!("{theft:?}").contains("cluster.load_balancer_pool"), "{theft:?}");
    assert!(
        demo.api().get(service::KIND, "default", "edge").expect("a Service")["spec"]["ports"][0]["nodePort"]
            .is_null()
    );
}

pub(crate) fn why_names_an_address_that_nobody_announces(demo: &Demo) {
    demo.apply(
        "{apiVersion: v1, kind: Service, metadata: {name: astray},
          spec: {type: LoadBalancer, loadBalancerIP: 198.51.100.7, selector: {app: new1}, ports: [{port: 80}]}}",
    );
    for (service, verdict) in
        [("service/astray", "198.51.100.7, but no node announces it"), ("service/edge", "is healthy")]
    {
        eventually(verdict, TIMEOUT, || {
            let actual = demo.xctl(&["why", service])?;
            ensure!(actual.contains(verdict), "{actual}");
            Ok(())
        });
    }
    demo.xctl(&["delete", "service", "astray"]).expect("deleted");
}

fn move_load_balancer(demo: &Demo, app: &str, healthy_nodes: [bool; 2]) {
    demo.apply(&BALANCER.replace("APP", app));
    eventually("the load balancer", TIMEOUT, || {
        let is_healthy = |node| curl(&[&format!("http://{node}:31999/healthz")]).is_ok();
        ensure!(["10.99.0.21", "10.99.0.22"].map(is_healthy) == healthy_nodes);
        for (address, client) in [("10.99.0.205", "10.99.0.1]"), ("[fd99::200]", "fd99::1]")] {
            let page = curl(&[&format!("http://{address}/cgi-bin/client")])?;
            ensure!(page.contains(client), "{page}");
        }
        Ok(())
    });
    shell("n1", "curl -fsm5 http://10.99.0.205/cgi-bin/client http://[fd99::200]/cgi-bin/client");
}

/// One of the two nodes would lose a new election.
fn call_across_replaced_proxies(demo: &Demo) -> Result<()> {
    demo.xctl(&["patch", "service", "edge", "-p", r#"{"spec":{"externalTrafficPolicy":"Cluster"}}"#])
        .expect("patched");
    let open = TcpStream::connect("10.99.0.205:7").expect("connected");
    open.set_read_timeout(Some(TIMEOUT)).expect("set");
    proxies::replace_proxies(demo, &["rollout", "restart", "daemonset/kube-proxy"]);
    std::process::Command::new("ip").args(["neighbor", "flush", "10.99.0.205"]).status().expect("ip runs");
    echo(&open).context("another node answers")
}
