//! NetworkPolicies. The test opens its sockets in the network namespaces of pods.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::thread;
use std::time::Duration;

use anyhow::ensure;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use nix::sys::socket::{setsockopt, sockopt};
use xebec_model::pod;
use xebec_tests::curl::curl;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::demo_hosts::{in_network, proxy_of, shell};
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

/// After this long, a connection counts as dropped.
const SILENCE: Duration = Duration::from_millis(700);
/// Each name is the label `app`, and the number of the node.
const PODS: [&str; 5] = ["db1", "friend1", "friend2", "stranger1", "stranger2"];
const CLIENTS: [&str; 4] = ["friend1", "friend2", "stranger1", "stranger2"];
const SERVICE: &str = "10.43.200.1:80";

const NAMESPACE: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: fenced}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: fenced}
spec:
  type: NodePort
  clusterIP: 10.43.200.1
  selector: {app: db}
  ports:
    - {name: tcp, port: 80, targetPort: 5432, nodePort: 31432}
    - {name: udp, port: 80, targetPort: 5432, nodePort: 31432, protocol: UDP}
";
/// A `hostNetwork` pod of n2 listens on 8099.
const ON_NODES: &str = "
apiVersion: v1
kind: Service
metadata: {name: edge, namespace: fenced}
spec:
  type: LoadBalancer
  selector: {app: db}
  ports:
    - {name: tcp, port: 5434, targetPort: 5432}
    - {name: udp, port: 5434, targetPort: 5432, protocol: UDP}
    - {name: taken, port: 8099, targetPort: 5432}
";
const INGRESS: &str = "
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: db, namespace: fenced}
spec:
  rules:
    - host: db.test
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: db, port: {name: tcp}}}}]}
";
/// Lists ask for `v1beta1` if that is served, and nothing converts the stored version to it.
const CLUSTER_POLICY_KIND: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusternetworkpolicies.policy.networking.k8s.io
  annotations: {api-approved.kubernetes.io: unapproved}
spec:
  group: policy.networking.k8s.io
  scope: Cluster
  names: {kind: ClusterNetworkPolicy, plural: clusternetworkpolicies}
  conversion:
    strategy: Webhook
    webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: fenced, name: absent}}}
  versions:
    - {name: v1alpha2, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
    - {name: v1beta1, served: false, storage: false, schema: {openAPIV3Schema: {type: object}}}
";
const DB_PORTS: &str =
    "{name: sql, containerPort: 5432, hostPort: 5433}, {containerPort: 5432, hostPort: 5433, protocol: UDP}";
const ONLY_FRIENDS: &str = "podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: friend}}}], \
    ports: [{port: sql}, {port: 5000, endPort: 5432, protocol: UDP}]}]";

fn pod(name: &str, script: &str) -> String {
    let (app, node) = name.split_at(name.len() - 1);
    let ports = if app == "db" { DB_PORTS } else { "" };
    format!("
apiVersion: v1
kind: Pod
metadata: {{name: {name}, namespace: fenced, labels: {{app: {app}}}}}
spec:
  nodeName: n{node}
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  containers: [{{name: main, image: 'xebec.local/busybox:1', command: [/bin/sh, -c, '{script}'], ports: [{ports}]}}]
")
}

fn policy(spec: &str) -> String {
    format!(
        "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {{name: p, namespace: fenced}}\nspec: {{{spec}}}\n"
    )
}

fn serving_script(name: &str) -> String {
    format!("httpd -p 5431; httpd -f -p 5432; echo {name}")
}

pub(crate) fn start_pods(demo: &Demo) {
    demo.apply(NAMESPACE);
    for name in PODS {
        eventually("a pod", TIMEOUT, || demo.try_apply(&pod(name, &serving_script(name))));
    }
}

pub(crate) fn ingress_rules_hold_on_every_way_to_a_pod(demo: &Demo) {
    let direct = address(demo, "db1", 5432);
    let [n1, n2] = NODE_ADDRESSES;
    let node_port = format!("{n1}:31432");
    let host_port = format!("{n1}:5433");
    expect_reached(&CLIENTS, &[&direct, SERVICE, &node_port, &host_port], &CLIENTS);
    let mut open = inside("stranger2", || TcpStream::connect(SERVICE)).expect("connected");
    demo.apply(&policy(ONLY_FRIENDS));
    expect_reached(&CLIENTS, &[&direct, SERVICE, &node_port], &["friend1", "friend2"]);
    ask(&mut open).expect("an open connection goes on");
    expect_reached(
        &["friend1", "stranger1", "stranger2", "outside", "n1"],
        &[&node_port, &host_port],
        &["friend1", "n1"],
    );
    expect_reached(
        &["friend2", "stranger1", "stranger2", "outside", "n2"],
        &[&format!("{n2}:31432")],
        &["friend2"],
    );
    expect_reached(&["db1"], &[SERVICE], &["db1"]);
    let other_port = address(demo, "db1", 5431).parse().expect("an address");
    assert!(reaches_by_tcp("n1", other_port) && !reaches_by_tcp("friend1", other_port));
    for (label, reached) in [("app=friend", &["stranger2"][..]), ("app=stranger", &[])] {
        demo.xctl(&["label", "-n", "fenced", "--overwrite", "pod", "stranger2", label]).expect("labeled");
        expect_reached(&["stranger2"], &[SERVICE], reached);
    }
}

pub(crate) fn a_relayed_client_is_judged_by_its_own_address(demo: &Demo) {
    demo.apply(&policy("ingress: [{from: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.99.0.1/32]}}]}]"));
    let [near, far] = NODE_ADDRESSES.map(|node| format!("{node}:31432"));
    expect_reached(&["outside", "m1"], &[&near, &far], &["m1"]);
}

pub(crate) fn a_pod_is_judged_as_itself_at_the_ports_of_another_node(demo: &Demo) {
    let no_pods = "{ipBlock: {cidr: 0.0.0.0/0, except: [10.42.0.0/16]}}";
    demo.apply(ON_NODES);
    for spec in [
        format!(
            "podSelector: {{matchLabels: {{app: stranger}}}}, policyTypes: [Egress], egress: [{{to: [{no_pods}]}}]"
        ),
        format!("ingress: [{{from: [{no_pods}, {{podSelector: {{matchLabels: {{app: friend}}}}}}]}}]"),
    ] {
        demo.apply(&policy(&spec));
        expect_reached(
            &CLIENTS,
            &["10.99.0.21:5433", "10.99.0.21:5434", "10.99.0.22:5434"],
            &["friend1", "friend2"],
        );
    }
    eventually("the host's own server, although a Service declares its port", TIMEOUT, || {
        ensure!(reaches_by_tcp("stranger1", "10.99.0.22:8099".parse()?));
        Ok(())
    });
    demo.xctl(&["delete", "-n", "fenced", "service", "edge"]).expect("deleted");
}

pub(crate) fn long_lists_of_peers_and_ports_match_exactly(demo: &Demo) {
    let direct = address(demo, "db1", 5432);
    let friend = address(demo, "friend2", 0).replace(":0", "");
    let hosts = (0..250).map(|host| format!("10.7.{host}.1")).chain([friend]);
    let peers: String = hosts.map(|host| format!("{{ipBlock: {{cidr: {host}/32}}}}, ")).collect();
    for (first, reached) in [(5001, &["stranger1"][..]), (5000, &["stranger1", "friend2"])] {
        let ports: String = (first..6000)
            .step_by(2)
            .map(|port| format!("{{port: {port}}}, {{port: {port}, protocol: UDP}}, "))
            .collect();
        // This client is a peer of the first rule too, whose other ports must not keep it from the second.
        let stranger = format!("{{ipBlock: {{cidr: {}}}}}", address(demo, "stranger1", 32).replace(':', "/"));
        let long_rule = format!(
            "{{from: [{peers}{stranger}, {{podSelector: {{matchLabels: {{app: db}}}}}}], ports: [{ports}]}}"
        );
        demo.apply(&policy(&format!("ingress: [{long_rule}, {{from: [{stranger}]}}]")));
        expect_reached(&CLIENTS, &[&direct], reached);
    }
}

pub(crate) fn egress_rules_hold_through_the_proxy(demo: &Demo) {
    let strangers = |rules: &str| {
        policy(&format!(
            "podSelector: {{matchLabels: {{app: stranger}}}}, policyTypes: [Egress], egress: [{rules}]"
        ))
    };
    let direct = address(demo, "db1", 5432);
    let node_port = format!("{}:31432", NODE_ADDRESSES[0]);
    demo.apply(&strangers(""));
    expect_reached(&CLIENTS, &[&direct, SERVICE, &node_port], &["friend1", "friend2"]);
    demo.apply(&strangers("{to: [{podSelector: {matchLabels: {app: db}}}]}"));
    expect_reached(&CLIENTS, &[&direct, SERVICE, &node_port], &CLIENTS);
    // The API by its Service and directly, and a server of the pods' own host.
    for host in
        ["10.43.0.1:443", "10.99.0.11:6443", "10.99.0.22:8099"].map(|it| it.parse().expect("an address"))
    {
        assert!(reaches_by_tcp("friend2", host) && !reaches_by_tcp("stranger2", host), "{host}");
    }
}

pub(crate) fn the_documented_policy_admits_the_ingress_and_dns(demo: &Demo) {
    demo.apply(INGRESS);
    demo.apply(&policy("policyTypes: [Ingress, Egress]"));
    expect_reached(&CLIENTS, &[SERVICE], &[]);
    let through_ingress = |node: &str| {
        let page = curl(&["-H", "Host: db.test", &format!("http://{node}:30880/etc/hostname")]);
        page.is_ok_and(|page| page.trim() == "db1")
    };
    assert_eq!(NODE_ADDRESSES.map(through_ingress), [false; 2]);
    let example =
        include_str!("../../../../docs/network/policies.md").split("```").nth(1).expect("an example");
    demo.apply(&example.replace("yaml", "").replace("name: closed", "name: p, namespace: fenced"));
    eventually("the ingress and DNS", TIMEOUT, || {
        ensure!(NODE_ADDRESSES.map(through_ingress) == [true; 2]);
        demo.xctl(&[
            "exec",
            "-n",
            "fenced",
            "friend2",
            "--",
            "timeout",
            "5",
            "wget",
            "-qO-",
            "db/etc/hostname",
        ])
    });
    expect_reached(&["friend2", "n2"], &[SERVICE], &["friend2"]);
}

pub(crate) fn a_pod_cannot_forge_its_address(demo: &Demo) {
    demo.apply(&policy(ONLY_FRIENDS));
    expect_reached(&CLIENTS, &[SERVICE], &["friend1", "friend2"]);
    let db = address(demo, "db1", 5001);
    let friend = address(demo, "friend1", 0);
    let server = inside("db1", || UdpSocket::bind(&db)).expect("bound");
    server.set_read_timeout(Some(SILENCE)).expect("a timeout");
    for sender in ["stranger1", "stranger2", "friend1"] {
        inside(sender, || {
            std::fs::write("/proc/sys/net/ipv4/ip_nonlocal_bind", "1")?;
            let socket = UdpSocket::bind(&friend)?;
            setsockopt(&socket, sockopt::IpTransparent, &true)?;
            socket.send_to(b"x", &db)
        })
        .expect("sent");
        assert_eq!(server.recv(&mut [0]).is_ok(), sender == "friend1", "{sender}");
    }
}

pub(crate) fn a_new_pod_is_isolated_from_its_first_packet(demo: &Demo) {
    let script = format!("timeout 2 nc {} </dev/null; echo $?", address(demo, "db1", 5432).replace(':', " "));
    for (name, rules, exit_code) in [("open2", "{}", "0"), ("closed2", "", "143")] {
        the_table_goes_with_the_last_policy(demo);
        demo.apply(&format!(
            "{}---{}",
            policy(&format!("policyTypes: [Egress], egress: [{rules}]")),
            pod(name, &script)
        ));
        eventually("the pod's attempt", TIMEOUT, || {
            let log = demo.xctl(&["logs", "-n", "fenced", name])?;
            ensure!(log.lines().any(|line| line == exit_code), "{log}");
            Ok(())
        });
        demo.xctl(&["delete", "-n", "fenced", "pod", name]).expect("deleted");
    }
}

pub(crate) fn rules_hold_without_agent_proxy_and_masters_and_return_after_a_flush(demo: &Demo) {
    let direct = address(demo, "db1", 5432);
    let expect_only_friends = || expect_reached(&CLIENTS, &[&direct], &["friend1", "friend2"]);
    demo.apply(&policy(ONLY_FRIENDS));
    expect_only_friends();
    demo.kill_component("n1");
    let others = ["m1", "m2", "m3"]
        .map(|master| demo.pid(master).ok().map(Pid::from_raw))
        .into_iter()
        .chain([proxy_of("n1")]);
    let signal_others =
        |signal: Signal| others.clone().for_each(|pid| kill(pid.expect("it runs"), signal).expect("sent"));
    signal_others(Signal::SIGSTOP);
    expect_only_friends();
    signal_others(Signal::SIGCONT);
    start_n1(demo);
    for _ in 0..2 {
        shell("n1", "nft flush ruleset");
        expect_only_friends();
    }
}

pub(crate) fn forbidden_connections_end_when_a_flushed_table_is_restored(demo: &Demo) {
    demo.apply(&policy(&ONLY_FRIENDS.replace("{port: sql}", "{port: sql}, {port: 5002}")));
    expect_reached(&CLIENTS, &[SERVICE], &["friend1", "friend2"]);
    let direct = address(demo, "db1", 5002).parse().expect("an address");
    let service = SERVICE.parse().expect("an address");
    let listener = inside("db1", || TcpListener::bind(direct)).expect("bound");
    let connect = |client: &str, to: SocketAddr| {
        eventually("a connection", TIMEOUT, || {
            Ok(inside(client, || TcpStream::connect_timeout(&to, SILENCE))?)
        })
    };
    let both_ends = |client| [connect(client, direct), listener.accept().expect("accepted").0];
    // The server sends first, which must not make it the client of a new connection.
    let passes = |[client, server]: &[TcpStream; 2], timeout| {
        [(server, client), (client, server)].map(|(mut from, mut to)| {
            to.set_read_timeout(Some(timeout)).expect("a timeout");
            from.write_all(b"x").and_then(|()| to.read_exact(&mut [0])).is_ok()
        })
    };
    let allowed = both_ends("friend1");
    let agent = Pid::from_raw(demo.pid("n1").expect("it runs"));
    kill(agent, Signal::SIGSTOP).expect("sent");
    shell("n1", "nft flush ruleset");
    let untracked = both_ends("stranger1");
    // These wait until the proxy has restored its own table, with which the kernel tracks connections again.
    let [mut allowed_by_proxy, mut by_proxy] =
        ["friend1", "stranger1"].map(|client| connect(client, service));
    let tracked = both_ends("stranger2");
    kill(agent, Signal::SIGCONT).expect("sent");
    by_proxy.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    assert_eq!(by_proxy.read(&mut [0]).expect_err("it ends").kind(), io::ErrorKind::ConnectionReset);
    expect_reached(&CLIENTS, &[SERVICE], &["friend1", "friend2"]);
    assert_eq!([untracked, tracked].map(|ends| passes(&ends, SILENCE)), [[false; 2]; 2]);
    assert_eq!(passes(&allowed, TIMEOUT), [true; 2]);
    allowed_by_proxy.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    allowed_by_proxy.write_all(b"GET / HTTP/1.0\r\n\r\n").expect("sent");
    allowed_by_proxy.read_exact(&mut [0]).expect("it goes on");
}

pub(crate) fn pods_say_which_policies_their_node_cannot_enforce(demo: &Demo) {
    let expect_event = |reason: &str, part: &str| {
        eventually(reason, TIMEOUT, || {
            let events = demo.xctl(&["get", "events", "-n", "fenced"])?;
            ensure!(events.lines().any(|line| line.contains(reason) && line.contains(part)), "{events}");
            Ok(())
        })
    };
    demo.apply(CLUSTER_POLICY_KIND);
    demo.apply(
        "{apiVersion: policy.networking.k8s.io/v1alpha2, kind: ClusterNetworkPolicy, metadata: {name: a}}",
    );
    expect_event("NetworkPolicyFailed", "ClusterNetworkPolicy a has a part that nodes cannot match");
    demo.apply(&CLUSTER_POLICY_KIND.replace("served: false", "served: true"));
    demo.kill_component("n1");
    start_n1(demo);
    demo.apply(&policy(&ONLY_FRIENDS.replace("friend", "stranger")));
    expect_reached(&CLIENTS, &[SERVICE], &["stranger1", "stranger2"]);
    demo.apply(&pod("waiting1", "true"));
    let manifest = demo.dir().join("static/pod.yaml");
    fs::write(&manifest, pod("static1", "true")).expect("written");
    expect_event("NetworkNotReady", "cannot list the ClusterNetworkPolicies");
    expect_event("NetworkNotReady", "static1-n1");
    demo.apply(CLUSTER_POLICY_KIND);
    expect_event("Started", "static1-n1");
    fs::remove_file(manifest).expect("removed");
    demo.xctl(&["delete", "crd", "clusternetworkpolicies.policy.networking.k8s.io"]).expect("deleted");
    demo.xctl(&["delete", "-n", "fenced", "pod", "waiting1"]).expect("deleted");
}

pub(crate) fn the_table_goes_with_the_last_policy(demo: &Demo) {
    demo.xctl(&["delete", "-n", "fenced", "networkpolicy", "p"]).expect("deleted");
    eventually("no policy table", TIMEOUT, || {
        let tables = shell("n1", "nft list tables") + &shell("n2", "nft list tables");
        ensure!(!tables.contains("xebec-policy"), "{tables}");
        Ok(())
    });
    expect_reached(&CLIENTS, &[SERVICE], &CLIENTS);
}

/// Starts the agent of n1 with a folder for static pods.
fn start_n1(demo: &Demo) {
    let [config, folder] = ["static.toml", "static"].map(|name| demo.dir().join(name));
    let text = include_str!("../../../../cluster-configs/three-masters/n1.toml");
    fs::create_dir_all(&folder).expect("created");
    fs::write(&config, format!("static_pods_dir = {folder:?}\n{text}")).expect("written");
    demo.start_node("n1", &config);
}

fn address(demo: &Demo, pod: &str, port: u16) -> String {
    let pod = demo.api().get(pod::KIND, "fenced", pod).expect("a pod");
    format!("{}:{port}", pod["status"]["podIP"].as_str().expect("an address"))
}

/// Waits until exactly these clients reach each address of `db1`, by TCP and by UDP.
#[track_caller]
fn expect_reached(clients: &[&str], addresses: &[&str], reached: &[&str]) {
    let echo = inside("db1", || UdpSocket::bind("0.0.0.0:5432")).expect("bound");
    echo.set_read_timeout(Some(SILENCE)).expect("a timeout");
    eventually("the verdicts of the policy", TIMEOUT, || {
        thread::scope(|scope| {
            scope.spawn(|| {
                while echo.recv_from(&mut [0]).and_then(|(_, peer)| echo.send_to(b"x", peer)).is_ok() {}
            });
            let pairs = clients.iter().flat_map(|client| {
                addresses.iter().map(move |to| (*client, to.parse().expect("an address")))
            });
            let tries: Vec<_> = pairs
                .map(|(client, to)| {
                    (
                        client,
                        to,
                        [reaches_by_tcp, reaches_by_udp].map(|it| scope.spawn(move || it(client, to))),
                    )
                })
                .collect();
            for (client, to, threads) in tries {
                let outcomes = threads.map(|thread| thread.join().expect("no panic"));
                ensure!(
                    outcomes == [reached.contains(&client); 2],
                    "{client} to {to} by TCP and UDP: {outcomes:?}"
                );
            }
            Ok(())
        })
    });
}

/// A pod's `connect` alone must tell. The proxy accepts other clients first.
fn reaches_by_tcp(client: &str, to: SocketAddr) -> bool {
    let is_on_other_node = NODE_ADDRESSES
        .iter()
        .zip(['1', '2'])
        .any(|(node, number)| *node == to.ip().to_string() && !client.ends_with(number));
    let connected = inside(client, || TcpStream::connect_timeout(&to, SILENCE));
    connected.is_ok_and(|mut stream| PODS.contains(&client) && !is_on_other_node || ask(&mut stream).is_ok())
}

fn ask(stream: &mut TcpStream) -> io::Result<()> {
    stream.set_read_timeout(Some(SILENCE))?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
    stream.read_exact(&mut [0])
}

fn reaches_by_udp(client: &str, to: SocketAddr) -> bool {
    let socket = inside(client, || UdpSocket::bind("0.0.0.0:0")).expect("bound");
    socket.set_read_timeout(Some(SILENCE)).expect("a timeout");
    socket.send_to(b"x", to).and_then(|_| socket.recv(&mut [0])).is_ok()
}

/// Runs `work` in the network of a pod, of a host, or outside the cluster.
fn inside<T: Send>(name: &str, work: impl FnOnce() -> T + Send) -> T {
    let path = match name {
        "outside" => return work(),
        pod if PODS.contains(&pod) => {
            let shell = pids_with_command_line(format!("/bin/sh\0-c\0{}\0", serving_script(pod)).as_bytes());
            format!("/proc/{}/ns/net", shell.first().expect("the pod runs"))
        }
        host => format!("/run/netns/xeb-{host}"),
    };
    in_network(&path, work)
}
