//! Applications that sleep, on the demo cluster. `cargo xtask bench sleep` races with their falling asleep.

use std::io::{BufRead as _, BufReader, ErrorKind, Write as _};
use std::net::TcpStream;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_json::{Value, json};
use xebec_tests::curl::curl_with_timeout;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::go::kubernetes_program;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(60);
const WEB_SERVER: &str = "exec httpd -f -p 8080 -h /www";
const ECHO_SERVER: &str = "exec nc -ll -p 8080 -e cat";
const ECHO_NODE_PORT: u16 = 31007;
/// It never listens.
const DEAF_APPLICATION: &str = r#"
{apiVersion: v1, kind: Namespace, metadata: {name: crowded}}
---
{apiVersion: v1, kind: Service, metadata: {name: deaf, namespace: crowded},
 spec: {type: NodePort, selector: {app: deaf}, ports: [{port: 80, nodePort: 31008}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: deaf, namespace: crowded, annotations: {xebec.io/sleep-after: 1h}},
 spec: {selector: {matchLabels: {app: deaf}}, template: {metadata: {labels: {app: deaf}},
  spec: {terminationGracePeriodSeconds: 0, containers: [{name: main, image: "xebec.local/busybox:1", command: [sleep, "999"]}]}}}}
"#;
const ENTRANCES: &str = "
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: door}, spec: {gatewayClassName: xebec,
 addresses: [{value: 10.99.0.200}], listeners: [{name: web, port: 80, protocol: HTTP}, {name: echo, port: 7, protocol: TCP}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: slow},
 spec: {parentRefs: [{name: door}], rules: [{backendRefs: [{name: slow, port: 80}]}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, metadata: {name: echo},
 spec: {parentRefs: [{name: door}], rules: [{backendRefs: [{name: echo, port: 80}]}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: edge},
 spec: {type: LoadBalancer, loadBalancerIP: 10.99.0.201, selector: {app: guarded}, ports: [{port: 80, targetPort: main}]}}
";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            a_request_wakes_the_guestbook_and_that_its_database,
            a_sleeping_application_is_no_problem,
            a_refused_client_wakes_nothing,
            a_client_waits_until_the_program_listens,
            an_open_connection_keeps_a_stateful_set_awake,
            the_claim_of_a_sleeper_moves,
            a_mistaken_annotation_is_refused_or_reported,
            a_crowd_leaves_room_for_another_namespace,
            a_gateway_and_a_pool_address_wake_it,
            a_new_leader_wakes_it
        ],
    )
}

/// Starts all at once, so that their waits overlap.
fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    for name in ["guestbook", "redis", "website", "webshop"] {
        xctl(&demo, &format!("annotate deployment/{name} xebec.io/sleep-after=2s"));
    }
    demo.apply(DEAF_APPLICATION);
    deploy(&demo, "Deployment", "guarded", WEB_SERVER, None);
    deploy(&demo, "Deployment", "slow", &format!("sleep 2; {WEB_SERVER}"), None);
    deploy(&demo, "StatefulSet", "echo", ECHO_SERVER, Some(ECHO_NODE_PORT));
    for (name, role) in [("friend", "friend"), ("stranger", "none")] {
        xctl(
            &demo,
            &format!("run {name} --labels role={role} --image xebec.local/busybox:1 --command -- sleep 999"),
        );
    }
    Some(demo)
}

fn xctl(demo: &Demo, words: &str) -> String {
    demo.xctl(&Vec::from_iter(words.split(' '))).expect(words)
}

/// A workload that sleeps after two seconds, with a Service of the same name.
fn deploy(demo: &Demo, kind: &str, name: &str, script: &str, node_port: Option<u16>) {
    let labels = json!({"app": name});
    let container = json!({"name": "main", "image": "xebec.local/busybox:1", "command": ["sh", "-c", script],
        "ports": [{"name": "main", "containerPort": 8080}]});
    let mut workload = json!({"apiVersion": "apps/v1", "kind": kind,
        "metadata": {"name": name, "annotations": {"xebec.io/sleep-after": "2s"}},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
            "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]}}}});
    if kind == "StatefulSet" {
        workload["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}]);
    }
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
        "spec": {"type": "NodePort", "selector": labels, "ports": [{"port": 80, "targetPort": "main", "nodePort": node_port}]}});
    demo.apply(&format!("{workload}\n---\n{service}"));
}

fn pods_of(demo: &Demo, app: &str) -> String {
    xctl(demo, &format!("get pods -l app={app} -o jsonpath={{.items[*].metadata.uid}}"))
}

fn sleep_condition(demo: &Demo, workload: &str) -> Value {
    let workload = demo.xctl_json(&["get", workload]).expect("it exists");
    let mut conditions = workload["status"]["conditions"].as_array().into_iter().flatten();
    conditions.find(|it| it["type"] == "xebec.io/Asleep").cloned().unwrap_or_default()
}

#[track_caller]
fn wait_until_asleep(demo: &Demo, workload: &str) {
    let (_, app) = workload.split_once('/').expect("KIND/NAME");
    eventually(&format!("{workload} asleep"), TIMEOUT, || {
        ensure!(sleep_condition(demo, workload)["status"] == "True" && pods_of(demo, app).is_empty());
        Ok(())
    });
}

fn request(demo: &Demo, host: &str, args: &[&str]) -> Result<String> {
    let header = format!("Host: {host}");
    curl_with_timeout(TIMEOUT, &[&["-H", &header], args, &[&demo.access().ingress]].concat())
}

fn call_from(demo: &Demo, pod: &str, service: &str) -> Result<String> {
    xctl(demo, &format!("wait pod/{pod} --for condition=Ready"));
    demo.xctl(&["exec", pod, "--", "wget", "-qO-", &format!("http://{service}")])
}

fn echo(mut stream: &TcpStream) -> Result<()> {
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"ahoy\n")?;
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line)?;
    ensure!(line == "ahoy\n", "{line:?}");
    Ok(())
}

fn a_request_wakes_the_guestbook_and_that_its_database(demo: &Demo) {
    wait_until_asleep(demo, "deployment/guestbook");
    wait_until_asleep(demo, "deployment/redis");
    let entries = format!("{}/entries", demo.access().url.trim_end_matches('/'));
    curl_with_timeout(TIMEOUT, &["-d", "entry=ahoy", &entries]).expect("the first request is served");
    assert!(curl_with_timeout(TIMEOUT, &[&entries]).expect("an answer").contains("ahoy"));
}

fn a_sleeping_application_is_no_problem(demo: &Demo) {
    wait_until_asleep(demo, "deployment/website");
    assert_eq!(xctl(demo, "get deployment/website -o jsonpath={.spec.replicas}"), "1");
    assert!(xctl(demo, "get deployment/website --no-headers").contains(" asleep "));
    xctl(demo, "rollout status deployment/website");
    let refusal = demo.xctl(&["logs", "deployment/website"]).expect_err("it has no pod");
    assert!(refusal.to_string().contains("deployment/website is asleep"), "{refusal}");
    for object in ["deployment/website", "service/website", "ingress/webshop"] {
        let verdict = demo.xctl_json(&["why", object]).expect("an explanation");
        assert!(
            verdict["healthy"] == true && verdict["reasons"].to_string().contains(" is asleep"),
            "{verdict}"
        );
    }
    request(demo, "www.mywebshop.com", &[]).expect("the first request is served");
    // The ingress does not keep its idle connection.
    wait_until_asleep(demo, "deployment/website");
}

fn a_refused_client_wakes_nothing(demo: &Demo) {
    demo.apply(
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: guarded}, spec: {
        podSelector: {matchLabels: {app: guarded}},
        ingress: [{from: [{podSelector: {matchLabels: {role: friend}}}], ports: [{port: main}]}]}}",
    );
    xctl(demo, "create ingress guarded --rule guarded.test/*=guarded:80");
    let allowlist = "nginx.ingress.kubernetes.io/allowlist-source-range=192.0.2.0/24";
    xctl(demo, &format!("create ingress walled --rule walled.test/*=webshop:http --annotation {allowlist}"));
    for workload in ["deployment/guarded", "deployment/webshop"] {
        wait_until_asleep(demo, workload);
    }
    let states =
        || ["deployment/guarded", "deployment/webshop"].map(|workload| sleep_condition(demo, workload));
    let before = states();

    call_from(demo, "stranger", "guarded").expect_err("the policy forbids it");
    let node_port = xctl(demo, "get service/guarded -o jsonpath={.spec.ports[0].nodePort}");
    curl_with_timeout(TIMEOUT, &[&format!("http://{}:{node_port}", NODE_ADDRESSES[0])])
        .expect_err("and this");
    for (host, status) in [("guarded.test", "502"), ("walled.test", "403")] {
        eventually(host, TIMEOUT, || {
            let answer = request(demo, host, &["--no-fail", "-o", "/dev/null", "-w", "%{http_code}"])?;
            ensure!(answer == status, "{answer}");
            Ok(())
        });
    }
    assert_eq!(states(), before);
    let verdict = xctl(demo, "why ingress/guarded");
    assert!(verdict.contains("NetworkPolicy default/guarded allows no such ingress"), "{verdict}");
    call_from(demo, "friend", "guarded").expect("it is allowed");
    // Nor does it keep the application awake.
    let nagging = Xctl::new(&demo.kubeconfig()).spawn(&[
        "exec",
        "stranger",
        "--",
        "sh",
        "-c",
        "for _ in $(seq 90); do wget -qO- http://guarded & sleep 1; done",
    ]);
    wait_until_asleep(demo, "deployment/guarded");
    drop(nagging);
    xctl(demo, "delete networkpolicy/guarded ingress/guarded ingress/walled");
}

fn a_client_waits_until_the_program_listens(demo: &Demo) {
    wait_until_asleep(demo, "deployment/slow");
    call_from(demo, "stranger", "slow").expect("it is served, although the pod was ready too early");
}

fn an_open_connection_keeps_a_stateful_set_awake(demo: &Demo) {
    wait_until_asleep(demo, "statefulset/echo");
    let stream = TcpStream::connect((NODE_ADDRESSES[1], ECHO_NODE_PORT)).expect("it is accepted");
    echo(&stream).expect("an answer");
    let pods = pods_of(demo, "echo");
    // This one is used later, and has the same time.
    call_from(demo, "stranger", "webshop").expect("it wakes");
    wait_until_asleep(demo, "deployment/webshop");
    echo(&stream).expect("it is still open");
    assert_eq!(pods_of(demo, "echo"), pods);
    drop(stream);
    wait_until_asleep(demo, "statefulset/echo");
}

fn the_claim_of_a_sleeper_moves(demo: &Demo) {
    wait_until_asleep(demo, "statefulset/echo");
    let reports = ["n1", "n2"].map(|node| xctl(demo, &format!("volume move data-echo-0 {node}")));
    assert!(reports[1].contains("moved to node n2"), "{reports:?}");
    wait_until_asleep(demo, "statefulset/echo");
}

fn a_mistaken_annotation_is_refused_or_reported(demo: &Demo) {
    let refusal = demo.xctl(&["annotate", "deployment/api", "xebec.io/sleep-after=15"]).expect_err("no unit");
    assert!(refusal.to_string().contains("must be a time from 1s to 8760h, such as 90s"), "{refusal}");
    let misplaced =
        demo.xctl_output(&["annotate", "service/api", "xebec.io/sleep-after=15m"]).expect("it runs");
    assert!(String::from_utf8_lossy(&misplaced.stderr).contains("has no effect here"), "{misplaced:?}");
}

fn a_crowd_leaves_room_for_another_namespace(demo: &Demo) {
    wait_until_asleep(demo, "statefulset/echo");
    let crowd = Vec::from_iter((0..600).filter_map(|_| TcpStream::connect((NODE_ADDRESSES[1], 31008)).ok()));
    let is_waiting = |client: &&TcpStream| {
        client.set_nonblocking(true).expect("a socket");
        client.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    };
    eventually("half of the seats", TIMEOUT, || {
        let waiting = crowd.iter().filter(is_waiting).count();
        ensure!(waiting == 512, "{waiting} wait");
        Ok(())
    });
    echo(&TcpStream::connect((NODE_ADDRESSES[1], ECHO_NODE_PORT)).expect("accepted")).expect("it wakes");
    xctl(demo, "delete namespace crowded --wait=false");
}

fn a_gateway_and_a_pool_address_wake_it(demo: &Demo) {
    demo.configure_masters("load_balancer_pool = ['10.99.0.200-10.99.0.209']");
    let definitions = kubernetes_program("gateway-api").join("config/crd/standard");
    demo.xctl(&["apply", "--server-side", "-f", &definitions.to_string_lossy()]).expect("they are valid");
    eventually("the new kinds", TIMEOUT, || demo.try_apply(ENTRANCES));
    let get = |address: &str| curl_with_timeout(TIMEOUT, &[&format!("http://{address}")]).map(drop);
    let call_all = || {
        get("10.99.0.200")?;
        echo(&TcpStream::connect("10.99.0.200:7")?)?;
        get("10.99.0.201")
    };
    eventually("the addresses", TIMEOUT, call_all);
    for workload in ["deployment/slow", "statefulset/echo", "deployment/guarded"] {
        wait_until_asleep(demo, workload);
    }
    call_all().expect("the first call is served");
}

fn a_new_leader_wakes_it(demo: &Demo) {
    wait_until_asleep(demo, "deployment/website");
    let leader = demo.leader().expect("a leader");
    demo.kill_component(&leader);
    request(demo, "www.mywebshop.com", &[]).expect("it waits for the election");
    demo.restart_master(&leader);
}
