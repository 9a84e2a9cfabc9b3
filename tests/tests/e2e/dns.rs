//! Cluster DNS on the demo: every record type over UDP and TCP, from nodes and from a pod, and while a
//! DNS server or all masters are down. Containers restart during that outage too.

use std::fs;
use std::net::UdpSocket;
use std::os::unix::fs::MetadataExt;
use std::process::{Command, ExitCode};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_json::{Value, json};
use xebec_model::{deployment, endpoint_slice, pod};
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::demo::Demo;
use xebec_tests::demo_hosts::{in_network, shell};
use xebec_tests::objects::items;
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::waiting::eventually;
use xebec_tests::{folder_content, suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(30);
const CLUSTER_DNS: &str = "10.43.0.10";

const MANIFEST: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: shop, namespace: default}
spec: {clusterIP: 10.43.7.7, selector: {app: peer}, ports: [{name: http, port: 80}, {name: ask, port: 53, protocol: UDP}]}
---
apiVersion: v1
kind: Service
metadata: {name: peers, namespace: default}
spec: {clusterIP: None, selector: {app: peer}, ports: [{name: http, port: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: alias, namespace: default}
spec: {type: ExternalName, externalName: shop.default.svc.cluster.local}
---
apiVersion: v1
kind: Service
metadata: {name: outside, namespace: default}
spec: {type: ExternalName, externalName: www.example.com}
---
apiVersion: v1
kind: Pod
metadata: {name: box, namespace: default, labels: {app: peer}}
spec:
  hostname: first
  subdomain: peers
  terminationGracePeriodSeconds: 1
  containers:
    - name: box
      image: xebec.local/busybox:1
      command: [/bin/busybox, httpd, -f, -p, "8080", -h, /www]
"#;

const KEEPER: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: paint}
data: {color: red}
---
apiVersion: v1
kind: Secret
metadata: {name: vault}
stringData: {key: sesame}
---
apiVersion: v1
kind: Pod
metadata: {name: keeper}
spec:
  nodeName: n1
  terminationGracePeriodSeconds: 0
  volumes: [{name: vault, secret: {secretName: vault}}]
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/busybox, sleep, "4321"]
      envFrom: [{configMapRef: {name: paint}}]
      env: [{name: KEY, valueFrom: {secretKeyRef: {name: vault, key: key}}}]
      volumeMounts: [{name: vault, mountPath: /vault}]
"#;
const KEEPER_COMMAND: &[u8] = b"/bin/busybox\0sleep\x004321\0";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            every_record_type_resolves,
            a_resolver_that_appears_on_the_hosts_loopback_answers_pods,
            missing_records_get_negative_answers,
            external_names_are_forwarded_upstream,
            short_names_work_in_a_pod,
            own_names_follow_their_annotation,
            names_resolve_while_a_dns_server_is_killed,
            names_resolve_while_all_masters_are_down,
            containers_restart_while_all_masters_are_down
        ],
    )
}

fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    demo.apply(MANIFEST);
    eventually("two name servers", TIMEOUT, || check_two_servers_ready(&demo));
    // The proxies see the endpoints of the DNS servers slightly later than the API does.
    eventually("the pod's name to resolve on both nodes", TIMEOUT, || {
        for host in ["n1", "n2"] {
            let answer = dig(host, &["A", "first.peers.default.svc.cluster.local"])?;
            ensure!(!answer.is_empty(), "no address on {host}");
        }
        Ok(())
    });
    demo.wait_for_all_pods();
    Some(demo)
}

fn own_names_follow_their_annotation(demo: &Demo) {
    let annotate =
        |text: &str| demo.xctl(&["annotate", "--overwrite", "-n", "kube-system", "service/kube-dns", text]);
    for address in ["192.0.2.5", "192.0.2.6"] {
        annotate(&format!("dns.xebec.io/names=*.home.test={address}")).expect("accepted");
        eventually("the name to resolve", TIMEOUT, || {
            let answer = dig("n1", &["A", "nas.home.test"])?;
            ensure!(answer == address, "{answer}");
            Ok(())
        });
    }
    let refusal = annotate(&format!("dns.xebec.io/forwarders=corp={CLUSTER_DNS}")).expect_err("a loop");
    assert!(format!("{refusal:#}").contains("leads back"), "{refusal:#}");
}

fn every_record_type_resolves(demo: &Demo) {
    let ip =
        demo.api().get(pod::KIND, "default", "box").expect("the get succeeds")["status"]["podIP"].clone();
    let ip = ip.as_str().expect("an address is assigned");
    let mut parts: Vec<&str> = ip.split('.').collect();
    let dashed = format!("{}.default.pod.cluster.local", parts.join("-"));
    parts.reverse();
    let reverse = format!("{}.in-addr.arpa", parts.join("."));
    for (question, expected) in [
        ("A shop.default.svc.cluster.local", "10.43.7.7"),
        ("A kubernetes.default.svc.cluster.local", "10.43.0.1"),
        ("AAAA shop.default.svc.cluster.local", ""),
        ("SRV _http._tcp.shop.default.svc.cluster.local", "0 10 80 shop.default.svc.cluster.local."),
        ("SRV _ask._udp.shop.default.svc.cluster.local", "0 10 53 shop.default.svc.cluster.local."),
        ("PTR 7.7.43.10.in-addr.arpa", "shop.default.svc.cluster.local."),
        ("A peers.default.svc.cluster.local", ip),
        ("A first.peers.default.svc.cluster.local", ip),
        (
            "SRV _http._tcp.peers.default.svc.cluster.local",
            "0 10 8080 first.peers.default.svc.cluster.local.",
        ),
        (&format!("PTR {reverse}"), "first.peers.default.svc.cluster.local."),
        (&format!("A {dashed}"), ip),
        ("CNAME outside.default.svc.cluster.local", "www.example.com."),
        ("A alias.default.svc.cluster.local", "shop.default.svc.cluster.local.\n10.43.7.7"),
        ("TXT dns-version.cluster.local", "\"1.1.0\""),
    ] {
        let (kind, name) = question.split_once(' ').expect("the query has a type and a name");
        for transport in ["+notcp", "+tcp"] {
            for host in ["n1", "n2"] {
                // Each DNS server watches the API independently.
                eventually(&format!("{question} {transport} on {host}"), TIMEOUT, || {
                    let answer = dig(host, &[transport, kind, name])?;
                    ensure!(answer == expected, "{answer:?}, not {expected:?}");
                    Ok(())
                });
            }
        }
    }
}

fn missing_records_get_negative_answers(_demo: &Demo) {
    let full_answer = |args: &[&str]| {
        dig("n1", &[&["+noshort", "+comments", "+authority"], args].concat()).expect("dig answers")
    };
    let answer = full_answer(&["A", "nobody.default.svc.cluster.local"]);
    assert!(answer.contains("status: NXDOMAIN") && answer.contains("aa"), "{answer}");
    assert!(
        answer.contains("cluster.local.\t\t5\tIN\tSOA\tkube-dns.kube-system.svc.cluster.local."),
        "{answer}"
    );
    let answer = full_answer(&["MX", "shop.default.svc.cluster.local"]);
    assert!(answer.contains("status: NOERROR") && answer.contains("ANSWER: 0"), "{answer}");
}

/// Starts a DNS server for another domain, which uses the cluster's DNS as its upstream.
fn external_names_are_forwarded_upstream(demo: &Demo) {
    let get_kube_dns = ["get", "deployment", "kube-dns", "-n", "kube-system"];
    let image =
        demo.xctl_json(&get_kube_dns).expect("the object exists")["spec"]["template"]["spec"]["containers"]
            [0]["image"]
            .clone();
    let value = |name: &str, value: &str| json!({"name": name, "value": value});
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "other", "namespace": "kube-system"},
        "spec": {
            "serviceAccountName": "kube-dns", "dnsPolicy": "ClusterFirst", "terminationGracePeriodSeconds": 1,
            "containers": [{
                "name": "dns", "image": image, "command": ["/xebec", "dns"],
                "env": [value("XEBEC_CLUSTER_DOMAIN", "other.test"),
                    value("XEBEC_SERVICE_CIDR", "10.44.0.0/16"), value("XEBEC_POD_CIDR", "10.45.0.0/16")],
            }],
        },
    });
    demo.apply(&pod.to_string());
    let local_query = ["A", "kubernetes.default.svc.other.test"];
    let address = eventually("the other server", TIMEOUT, || {
        let pod = demo.api().get(pod::KIND, "kube-system", "other")?;
        let address = pod["status"]["podIP"].as_str().context("no address yet")?.to_owned();
        ensure!(dig_server(&address, "n1", &local_query)? == "10.43.0.1", "unexpected answer");
        Ok(address)
    });
    for transport in ["+notcp", "+tcp"] {
        for (question, expected) in [
            (["A", "shop.default.svc.cluster.local"], "10.43.7.7"),
            (["SRV", "_http._tcp.shop.default.svc.cluster.local"], "0 10 80 shop.default.svc.cluster.local."),
            (["A", "alias.default.svc.cluster.local"], "shop.default.svc.cluster.local.\n10.43.7.7"),
        ] {
            let answer =
                dig_server(&address, "n2", &[&[transport], &question[..]].concat()).expect("dig answers");
            assert_eq!(answer, expected, "{question:?} {transport}");
        }
        let unknown_query = ["+noshort", "+comments", transport, "A", "nobody.default.svc.cluster.local"];
        let answer = dig_server(&address, "n2", &unknown_query).expect("dig answers");
        assert!(answer.contains("status: NXDOMAIN"), "{answer}");
    }
    demo.xctl(&["delete", "pod", "other", "-n", "kube-system"]).expect("the delete succeeds");
}

fn short_names_work_in_a_pod(demo: &Demo) {
    let run = |command: &str| demo.xctl(&["exec", "box", "--", "/bin/sh", "-c", command]);
    let file = run("cat /etc/resolv.conf").expect("the command succeeds");
    assert!(file.contains("search default.svc.cluster.local svc.cluster.local cluster.local"), "{file}");
    assert!(file.contains("nameserver 10.43.0.10\n") && file.contains("ndots:5"), "{file}");
    // BusyBox's nslookup does not apply the search list to names that contain a dot.
    for name in ["shop", "shop.default.svc.cluster.local"] {
        let answer = run(&format!("nslookup {name} 2>&1; true")).expect("the command succeeds");
        assert!(answer.contains("10.43.7.7"), "{name}: {answer}");
    }
}

/// The remaining server answers, and the killed one is restarted.
fn names_resolve_while_a_dns_server_is_killed(demo: &Demo) {
    let victim = *dns_server_pids().first().expect("a name server runs");
    let queries = demo.dir().join("queries");
    fs::write(&queries, "shop.default.svc.cluster.local A\n").expect("the demo's directory is writable");
    let load = {
        let mut dnsperf = Command::new("ip");
        dnsperf.args(["netns", "exec", "xeb-n2", "dnsperf", "-s", CLUSTER_DNS, "-d"]).arg(&queries);
        dnsperf.args(["-n", "1000", "-Q", "250", "-t", "1"]);
        thread::spawn(move || dnsperf.output().context("dnsperf (package: dnsperf)"))
    };
    // The load runs for at least four seconds. Give it one to start.
    thread::park_timeout(Duration::from_secs(1));
    kill(Pid::from_raw(victim), Signal::SIGKILL).expect("the process is killed");
    for _ in 0..20 {
        let answer = dig("n2", &["A", "shop.default.svc.cluster.local"]).expect("dig answers");
        assert_eq!(answer, "10.43.7.7");
    }
    let output = load.join().expect("the thread does not panic").expect("dnsperf starts");
    let report = String::from_utf8_lossy(&output.stdout);
    let count = |label: &str| {
        let line = report.lines().find_map(|line| line.trim().strip_prefix(label)).unwrap_or_default();
        line.split_whitespace()
            .next()
            .and_then(|word| word.parse::<u32>().ok())
            .unwrap_or_else(|| panic!("{report}"))
    };
    let sent = count("Queries sent:");
    let lost = count("Queries lost:");
    // Queries may be lost while in flight, and until every proxy has dropped the endpoint.
    assert!(sent == 1000 && lost * 10 < sent, "{report}");
    assert!(report.contains("NOERROR") && !report.contains("SERVFAIL"), "{report}");
    eventually("two name servers again", TIMEOUT, || {
        ensure!(!dns_server_pids().contains(&victim), "the killed server is still running");
        check_two_servers_ready(demo)
    });
}

fn names_resolve_while_all_masters_are_down(demo: &Demo) {
    let container_statuses = |demo: &Demo| {
        let pods = demo.api().list(pod::KIND, CLUSTER_WIDE).expect("the get succeeds");
        let all = items(&pods);
        all.map(|pod| pod["status"]["containerStatuses"].to_string()).collect::<Vec<_>>()
    };
    let before = container_statuses(demo);
    for host in ["m1", "m2", "m3"] {
        demo.kill_component(host);
    }
    for transport in ["+notcp", "+tcp"] {
        for host in ["n1", "n2"] {
            let answer = dig(host, &[transport, "A", "shop.default.svc.cluster.local"]).expect("dig answers");
            assert_eq!(answer, "10.43.7.7", "{transport} on {host} without any master");
        }
    }
    demo.run_up_script();
    assert_eq!(container_statuses(demo), before, "the outage of the masters affects no pod");
    demo.xctl(&["delete", "service", "shop"]).expect("the delete succeeds");
    eventually("the deleted Service to stop resolving", TIMEOUT, || {
        let answer = dig("n1", &["A", "shop.default.svc.cluster.local"])?;
        ensure!(answer.is_empty(), "{answer}");
        Ok(())
    });
}

/// Kills the proxy of `n1`, the name servers and a pod with a ConfigMap and a Secret, once under the agent that
/// started them and once under one that has never reached a master.
fn containers_restart_while_all_masters_are_down(demo: &Demo) {
    demo.apply(KEEPER);
    demo.wait_for_all_pods();
    for host in ["m1", "m2", "m3"] {
        demo.kill_component(host);
    }
    crash_and_wait_for_restarts();
    demo.kill_component("n1");
    let config = demo.dir().join("n1.toml");
    fs::write(&config, include_str!("../../../cluster-configs/three-masters/n1.toml"))
        .expect("the file is written");
    demo.start_node("n1", &config);
    crash_and_wait_for_restarts();
    assert!(
        !folder_content::contains(&demo.dir().join("n1/data/volumes"), "sesame"),
        "a Secret is on the disk"
    );
    demo.run_up_script();
    eventually("the restarts to be reported", TIMEOUT, || {
        let status = &demo.api().get(pod::KIND, "default", "keeper")?["status"]["containerStatuses"][0];
        ensure!(status["restartCount"] == 2 && status["ready"] == true, "{status:#}");
        Ok(())
    });
}

fn crash_and_wait_for_restarts() {
    let inode = |path: &str| fs::metadata(path).map(|metadata| metadata.ino()).ok();
    let network = |pid: i32| inode(&format!("/proc/{pid}/ns/net"));
    let of_node = inode("/run/netns/xeb-n1");
    let proxies =
        || pids_with_command_line(b"/xebec\0proxy\0").into_iter().filter(|pid| network(*pid) == of_node);
    let find = || (proxies().next(), pids_with_command_line(KEEPER_COMMAND).first().copied());
    let (Some(proxy), Some(keeper)) = find() else { panic!("the proxy and the pod run") };
    let name_servers = pids_with_command_line(b"/xebec\0dns\0");
    assert!(!name_servers.is_empty());
    for pid in [proxy, keeper].into_iter().chain(name_servers) {
        kill(Pid::from_raw(pid), Signal::SIGKILL).expect("the process is killed");
    }
    eventually("both containers to restart", 2 * TIMEOUT, || {
        let (Some(new_proxy), Some(new_keeper)) = find() else { bail!("one does not run") };
        ensure!(new_proxy != proxy && new_keeper != keeper, "one has not ended");
        let variables = fs::read_to_string(format!("/proc/{new_keeper}/environ"))?;
        ensure!(variables.contains("color=red\0") && variables.contains("KEY=sesame\0"), "{variables:?}");
        ensure!(fs::read_to_string(format!("/proc/{new_keeper}/root/vault/key"))? == "sesame");
        Ok(())
    });
    eventually("the new proxy and name servers to answer", 2 * TIMEOUT, || {
        ensure!(dig("n1", &["A", "kubernetes.default.svc.cluster.local"])? == "10.43.0.1");
        Ok(())
    });
}

fn check_two_servers_ready(demo: &Demo) -> Result<()> {
    let deployment = demo.api().get(deployment::KIND, "kube-system", "kube-dns")?;
    ensure!(deployment["status"]["readyReplicas"] == 2, "{:#}", deployment["status"]);
    let selector = "kubernetes.io/service-name=kube-dns";
    let slices = demo.api().list_labeled(endpoint_slice::KIND, "kube-system", selector)?;
    let endpoints = items(&slices).filter_map(|slice| slice["endpoints"].as_array());
    let ready =
        endpoints.flatten().filter(|endpoint: &&Value| endpoint["conditions"]["ready"] == true).count();
    ensure!(ready == 2, "{ready} endpoints are ready");
    Ok(())
}

/// The pids of the name servers.
fn dns_server_pids() -> Vec<i32> {
    pids_with_command_line(b"/xebec\0dns\0")
}

/// Queries the cluster's DNS Service from a host.
fn dig(host: &str, args: &[&str]) -> Result<String> {
    dig_server(CLUSTER_DNS, host, args)
}

/// Queries `server` from a host. Returns the output of dig without the trailing newline.
fn dig_server(server: &str, host: &str, args: &[&str]) -> Result<String> {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &format!("xeb-{host}"), "dig", &format!("@{server}")]);
    command.args(["+short", "+time=1", "+tries=5"]).args(args);
    let output = command.output().context("dig (package: dnsutils)")?;
    let text = String::from_utf8(output.stdout)?;
    ensure!(output.status.success(), "{text}");
    // dig reports failed attempts even if a retry succeeds.
    let lines = text.lines().filter(|line| !line.starts_with(";; communications error"));
    Ok(lines.collect::<Vec<_>>().join("\n").trim_end().to_owned())
}

/// Answers one query for an address with 192.0.2.77.
fn answer_as_host_resolver(socket: &UdpSocket) -> std::io::Result<()> {
    let mut query = [0; 512];
    let (_, client) = socket.recv_from(&mut query)?;
    let question_end = 12 + query[12..].iter().take_while(|byte| **byte != 0).count() + 5;
    let header = [query[0], query[1], 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
    let record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 192, 0, 2, 77];
    socket.send_to(&[&header, &query[12..question_end], &record].concat(), client).map(drop)
}

fn a_resolver_that_appears_on_the_hosts_loopback_answers_pods(demo: &Demo) {
    let file = demo.dir().join("resolv.conf");
    fs::write(&file, "nameserver 127.0.0.1\n").expect("written");
    let on_nodes = |command: &str| {
        for node in ["n1", "n2"] {
            shell(
                node,
                &format!("nsenter -m -t {} {command} /etc/resolv.conf", demo.pid(node).expect("it runs")),
            );
        }
    };
    on_nodes(&format!("mount --bind {}", file.display()));
    for node in ["n1", "n2"] {
        let socket = in_network(&format!("/run/netns/xeb-{node}"), || UdpSocket::bind("0.0.0.0:53"));
        let socket = socket.expect("the proxy leaves the port free");
        socket.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        thread::spawn(move || while answer_as_host_resolver(&socket).is_ok() {});
    }
    let ask = |server| {
        demo.xctl(&["exec", "box", "--", "timeout", "2", "nslookup", "-type=a", "nas.test.", server])
    };
    eventually("the host's resolver to answer", 2 * TIMEOUT, || {
        ensure!(ask(CLUSTER_DNS)?.contains("192.0.2.77"));
        Ok(())
    });
    ask("169.254.1.53").expect_err("only the DNS servers may use the relay");
    on_nodes("umount --lazy");
}
