//! Services on the demo cluster: multiple and named ports, UDP, manually managed endpoints, readiness,
//! session affinity, headless Services, and backends that are killed or replaced under load.

mod host_network;
mod policies;

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xebec_json::{Value, json};
use xebec_model::{deployment, endpoint_slice, pod, service};
use xebec_tests::curl::curl;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Three Services for two pods, which give the named port `page` different numbers.
const PAGES: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: pages, namespace: default}
spec:
  type: NodePort
  selector: {app: pages}
  ports:
    - {name: one, port: 80, targetPort: page, nodePort: 31080}
    - {name: two, port: 81, targetPort: 9000, nodePort: 31081}
---
apiVersion: v1
kind: Service
metadata: {name: sticky, namespace: default}
spec:
  type: NodePort
  sessionAffinity: ClientIP
  selector: {app: pages}
  ports: [{port: 80, targetPort: page, nodePort: 31082}]
---
apiVersion: v1
kind: Service
metadata: {name: inner, namespace: default}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: pages}
  ports: [{name: one, port: 80, targetPort: page}]
---
apiVersion: v1
kind: Pod
metadata: {name: low, namespace: default, labels: {app: pages}}
spec:
  hostname: low
  subdomain: inner
  terminationGracePeriodSeconds: 1
  containers:
    - name: page
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "mkdir /tmp/www; hostname >/tmp/www/index.html; touch /tmp/ready; httpd -p 9000 -h /tmp/www; exec httpd -f -p 8080 -h /tmp/www"]
      ports: [{name: page, containerPort: 8080}]
      readinessProbe: {exec: {command: [test, -e, /tmp/ready]}, periodSeconds: 1, failureThreshold: 1}
---
apiVersion: v1
kind: Pod
metadata: {name: high, namespace: default, labels: {app: pages}}
spec:
  hostname: high
  subdomain: inner
  terminationGracePeriodSeconds: 1
  containers:
    - name: page
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "mkdir /tmp/www; hostname >/tmp/www/index.html; httpd -p 9000 -h /tmp/www; exec httpd -f -p 8088 -h /tmp/www"]
      ports: [{name: page, containerPort: 8088}]
"#;

/// A Service without a selector. `ECHO` stands for the port of the test's own server.
const ECHO_SERVICE: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: echo, namespace: default}
spec:
  type: NodePort
  ports: [{name: say, port: 7, protocol: UDP, nodePort: 31007}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: echo-of-my-own, namespace: default, labels: {kubernetes.io/service-name: echo}}
addressType: IPv4
ports: [{name: say, port: ECHO, protocol: UDP}]
endpoints: [{addresses: [10.99.0.1]}]
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            named_and_multiple_ports_reach_every_pod,
            session_affinity_pins_a_client_to_one_pod,
            headless_slices_have_hostnames,
            udp_reaches_manually_managed_endpoints,
            unready_pod_gets_no_traffic,
            killed_pod_fails_requests_only_briefly,
            rolling_update_loses_no_request,
            policies::ingress_rules_hold_on_every_way_to_a_pod,
            policies::a_relayed_client_is_judged_by_its_own_address,
            policies::a_pod_is_judged_as_itself_at_the_ports_of_another_node,
            policies::long_lists_of_peers_and_ports_match_exactly,
            policies::egress_rules_hold_through_the_proxy,
            policies::the_documented_policy_admits_the_ingress_and_dns,
            policies::a_pod_cannot_forge_its_address,
            policies::a_new_pod_is_isolated_from_its_first_packet,
            policies::rules_hold_without_agent_proxy_and_masters_and_return_after_a_flush,
            policies::forbidden_connections_end_when_a_flushed_table_is_restored,
            policies::pods_say_which_policies_their_node_cannot_enforce,
            policies::the_table_goes_with_the_last_policy,
            host_network::cluster_works_with_a_forward_policy_of_drop,
            host_network::cluster_works_with_an_input_policy_of_drop,
            host_network::removed_rules_and_routes_come_back,
            host_network::a_node_says_what_breaks_its_network,
            host_network::masquerade_needs_no_proxy,
            host_network::one_node_asks_for_direct_routes,
            host_network::host_with_an_overlapping_network_cannot_join,
            services_and_their_pods_can_be_deleted
        ],
    )
}

fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    demo.apply(PAGES);
    host_network::start_servers(&demo);
    policies::start_pods(&demo);
    demo.wait_for_all_pods();
    for node in NODE_ADDRESSES {
        eventually("the guestbook on every node", TIMEOUT, || {
            curl(&[&format!("http://{node}:30080/entries")])
        });
    }
    Some(demo)
}

fn named_and_multiple_ports_reach_every_pod(demo: &Demo) {
    let both = BTreeSet::from(["high".to_owned(), "low".to_owned()]);
    for port in [31080, 31081] {
        eventually("both pods behind both ports of both nodes", TIMEOUT, || {
            for node in NODE_ADDRESSES {
                let reached: BTreeSet<String> =
                    (0..24).map(|_| serving_hostname(node, port)).collect::<Result<_>>()?;
                ensure!(reached == both, "{node}:{port} leads to {reached:?}");
            }
            Ok(())
        });
    }
    let slices = endpoint_slices(demo, "pages").expect("the get succeeds");
    let mut numbers: Vec<u64> =
        slices.iter().filter_map(|slice| slice["ports"][0]["port"].as_u64()).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, [8080, 8088], "one slice for each number of the named port");
}

fn session_affinity_pins_a_client_to_one_pod(_demo: &Demo) {
    for node in NODE_ADDRESSES {
        // The proxies may see this Service later than the others.
        let first = eventually("the sticky Service", TIMEOUT, || serving_hostname(node, 31082));
        let reached: BTreeSet<String> =
            (0..30).map(|_| serving_hostname(node, 31082).expect("the request succeeds")).collect();
        assert_eq!(reached, BTreeSet::from([first]));
    }
}

fn headless_slices_have_hostnames(demo: &Demo) {
    let service = demo.api().get(service::KIND, "default", "inner").expect("the get succeeds");
    assert_eq!(service["spec"]["clusterIP"], "None");
    let slices = eventually("both hostnames", TIMEOUT, || {
        let slices = endpoint_slices(demo, "inner")?;
        let endpoints = slices.iter().flat_map(|slice| slice["endpoints"].as_array().into_iter().flatten());
        let hostnames: BTreeSet<&str> =
            endpoints.filter_map(|endpoint| endpoint["hostname"].as_str()).collect();
        ensure!(hostnames == BTreeSet::from(["high", "low"]), "{hostnames:?}");
        Ok(slices)
    });
    let headless =
        |slice: &Value| slice["metadata"]["labels"].get("service.kubernetes.io/headless").is_some();
    assert!(slices.iter().all(headless));
}

/// A Service without a selector uses the EndpointSlice that the user created.
fn udp_reaches_manually_managed_endpoints(demo: &Demo) {
    let echo = UdpEchoServer::start();
    demo.apply(&ECHO_SERVICE.replace("ECHO", &echo.port.to_string()));
    for node in NODE_ADDRESSES {
        eventually("an echo", TIMEOUT, || check_udp_echo(&format!("{node}:31007")));
    }
    let service = demo.api().get(service::KIND, "default", "echo").expect("the get succeeds");
    assert_eq!(service["spec"]["ports"][0]["protocol"], "UDP");
    assert_eq!(
        endpoint_slices(demo, "echo").expect("the get succeeds").len(),
        1,
        "no controller adds a slice"
    );
    demo.xctl(&["delete", "service", "echo"]).expect("the delete succeeds");
}

fn unready_pod_gets_no_traffic(demo: &Demo) {
    demo.xctl(&["exec", "low", "--", "rm", "/tmp/ready"]).expect("the command succeeds");
    eventually("traffic to reach only the ready pod", TIMEOUT, || {
        for node in NODE_ADDRESSES {
            let reached: BTreeSet<String> =
                (0..12).map(|_| serving_hostname(node, 31080)).collect::<Result<_>>()?;
            ensure!(reached == BTreeSet::from(["high".to_owned()]), "{reached:?}");
        }
        Ok(())
    });
    eventually("unready addresses that are published as ready", TIMEOUT, || {
        let slices = endpoint_slices(demo, "inner")?;
        let endpoints = slices.iter().flat_map(|slice| slice["endpoints"].as_array().into_iter().flatten());
        let condition = |endpoint: &Value, name: &str| endpoint["conditions"][name].as_bool();
        let mut ready: Vec<(bool, bool)> = endpoints
            .filter_map(|endpoint| Some((condition(endpoint, "ready")?, condition(endpoint, "serving")?)))
            .collect();
        ready.sort_unstable();
        ensure!(ready == [(true, false), (true, true)], "{ready:?}");
        Ok(())
    });
}

/// Kills a backend under load through both nodes. Requests in flight may fail, but none after the
/// endpoint is removed.
fn killed_pod_fails_requests_only_briefly(demo: &Demo) {
    let victim = *pids_with_command_line(b"/guestbook\0").first().expect("a guestbook runs");
    let done = AtomicBool::new(false);
    let start = Instant::now();
    let answered_by_node = NODE_ADDRESSES.map(|node| (node, AtomicU32::new(0)));
    let send_requests = |node: &str, answered: &AtomicU32| {
        let mut failed = Vec::new();
        while !done.load(Ordering::Relaxed) {
            if request(node, 30080, "/entries").is_ok_and(|response| response.starts_with("HTTP/1.1 200")) {
                answered.fetch_add(1, Ordering::Relaxed);
            } else {
                failed.push(start.elapsed());
            }
        }
        failed
    };
    thread::scope(|scope| {
        let stop = StopOnDrop(&done);
        let clients = answered_by_node
            .each_ref()
            .map(|(node, answered)| scope.spawn(move || send_requests(node, answered)));
        kill(Pid::from_raw(victim), Signal::SIGKILL).expect("the process is killed");
        let killed = start.elapsed();
        eventually("the container to restart", TIMEOUT, || {
            ensure!(
                pids_with_command_line(b"/guestbook\0").iter().filter(|pid| **pid != victim).count() == 2,
                "fewer than two guestbooks run"
            );
            let deployment = demo.api().get(deployment::KIND, "default", "guestbook")?;
            ensure!(deployment["status"]["readyReplicas"] == 2, "{:#}", deployment["status"]);
            Ok(())
        });
        for (node, answered) in &answered_by_node {
            eventually(&format!("enough load through {node}"), TIMEOUT, || {
                ensure!(answered.load(Ordering::Relaxed) > 10, "{answered:?} requests");
                Ok(())
            });
        }
        drop(stop);
        for client in clients {
            let failed = client.join().expect("the thread does not panic");
            let late = failed.iter().filter(|at| **at > killed + Duration::from_secs(3)).count();
            assert!(late == 0 && failed.len() < 20, "killed at {killed:?}, requests failed at {failed:?}");
        }
    });
}

/// Sends requests over new and keep-alive connections through both nodes while all pods are replaced.
/// A busy machine sends fewer requests during one rollout, so rollouts repeat until there were enough.
fn rolling_update_loses_no_request(demo: &Demo) {
    const MIN_REQUESTS: u32 = 500;
    const MIN_ROLLOUTS: u32 = 2;
    const MAX_ROLLOUTS: u32 = 20;

    // The agent gives the proxies half a second to drop a pod, which a machine that runs other suites can exceed.
    let lifecycle = json!({"preStop": {"sleep": {"seconds": 5}}});
    // There, both pods can also miss the second that their probe allows, and the Service then rightly refuses.
    let probe = json!({"timeoutSeconds": 30});
    let container = json!({"name": "guestbook", "lifecycle": lifecycle, "readinessProbe": probe});
    let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}}).to_string();
    roll_out_guestbook(demo, &["patch", "deployment/guestbook", "-p", &patch]);

    let done = AtomicBool::new(false);
    let answered = AtomicU32::new(0);
    let send_requests = |node: &'static str, keep_alive: bool| {
        let mut stream = None;
        while !done.load(Ordering::Relaxed) {
            let response = if keep_alive {
                keep_alive_request(node, &mut stream)
            } else {
                request(node, 30080, "/entries")
            };
            let response = response.with_context(|| format!("through {node}, keep-alive: {keep_alive}"))?;
            ensure!(response.starts_with("HTTP/1.1 200"), "{response}");
            answered.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    };
    thread::scope(|scope| {
        let stop = StopOnDrop(&done);
        let clients: Vec<_> = NODE_ADDRESSES
            .into_iter()
            .flat_map(|node| [(node, false), (node, false), (node, true)])
            .map(|(node, keep_alive)| scope.spawn(move || send_requests(node, keep_alive)))
            .collect();
        for rollout in 1..=MAX_ROLLOUTS {
            roll_out_guestbook(demo, &["rollout", "restart", "deployment/guestbook"]);
            let has_enough = rollout >= MIN_ROLLOUTS && answered.load(Ordering::Relaxed) > MIN_REQUESTS;
            // A client ends early only with an error, which is reported below.
            if has_enough || clients.iter().any(|client| client.is_finished()) {
                break;
            }
        }
        drop(stop);
        for client in clients {
            client.join().expect("the thread does not panic").expect("every request is answered");
        }
    });
    let answered = answered.into_inner();
    assert!(answered > MIN_REQUESTS, "too little load: {answered} requests");
}

/// Runs a command that changes the pod template, and waits until the old pods are gone.
fn roll_out_guestbook(demo: &Demo, command: &[&str]) {
    demo.xctl(command).expect("the template changes");
    demo.xctl(&["rollout", "status", "deployment/guestbook", "--timeout", "60s"])
        .expect("the rollout completes");
    eventually("the old pods to terminate", TIMEOUT, || {
        let pods = demo.api().list_labeled(pod::KIND, "default", "app=guestbook")?;
        let count = pods["items"].as_array().map_or(0, Vec::len);
        ensure!(count == 2, "{count} pods");
        Ok(())
    });
}

fn services_and_their_pods_can_be_deleted(demo: &Demo) {
    demo.xctl(&["delete", "pod", "low", "high"]).expect("the delete succeeds");
    demo.xctl(&["delete", "service", "pages", "sticky", "inner"]).expect("the delete succeeds");
}

fn endpoint_slices(demo: &Demo, service: &str) -> Result<Vec<Value>> {
    let label = format!("kubernetes.io/service-name={service}");
    let list = demo.api().list_labeled(endpoint_slice::KIND, "default", &label)?;
    list["items"].as_array().cloned().context("the result is not a list")
}

/// Returns the hostname of the pod that serves a request.
fn serving_hostname(node: &str, port: u16) -> Result<String> {
    let response = request(node, port, "/")?;
    ensure!(response.contains(" 200 "), "{response}");
    Ok(response.lines().last().unwrap_or_default().to_owned())
}

fn connect(node: &str, port: u16) -> Result<TcpStream> {
    let address: SocketAddr = format!("{node}:{port}").parse()?;
    let stream = TcpStream::connect_timeout(&address, Duration::from_secs(5))?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    Ok(stream)
}

/// Sends one request on a new connection.
fn request(node: &str, port: u16, path: &str) -> Result<String> {
    let mut stream = connect(node, port)?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

/// Sends one request on a keep-alive connection. Like any HTTP client, retries on a new connection if the
/// server had already closed the old one.
fn keep_alive_request(node: &str, keep_alive: &mut Option<TcpStream>) -> Result<String> {
    let (mut stream, is_reused) = match keep_alive.take() {
        Some(stream) => (stream, true),
        None => (connect(node, 30080)?, false),
    };
    let sent = stream.write_all(b"GET /entries HTTP/1.1\r\nHost: test\r\n\r\n");
    let mut response = Vec::new();
    match sent.map_err(Into::into).and_then(|()| read_response(&mut stream, &mut response)) {
        Ok(response) => {
            if !response.to_ascii_lowercase().contains("connection: close") {
                *keep_alive = Some(stream);
            }
            Ok(response)
        }
        // Nothing was received, so the server closed the connection before it read the request.
        Err(_) if is_reused && response.is_empty() => request(node, 30080, "/entries"),
        Err(error) => Err(error),
    }
}

/// Reads a response head and a body of its Content-Length.
fn read_response(stream: &mut TcpStream, response: &mut Vec<u8>) -> Result<String> {
    let mut buffer = [0; 4096];
    loop {
        let read = stream.read(&mut buffer)?;
        ensure!(read > 0, "the connection was closed");
        response.extend(&buffer[..read]);
        let text = String::from_utf8_lossy(response);
        let Some((head, body)) = text.split_once("\r\n\r\n") else { continue };
        let length = head.lines().find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.eq_ignore_ascii_case("content-length").then(|| value.trim().parse::<usize>().ok())?
        });
        if body.len() >= length.context("the response has no Content-Length")? {
            return Ok(text.into_owned());
        }
    }
}

fn check_udp_echo(address: &str) -> Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    socket.set_read_timeout(Some(Duration::from_millis(500)))?;
    socket.connect(address)?;
    for size in [1, 512, 1400] {
        let datagram = vec![b'x'; size];
        socket.send(&datagram)?;
        let mut response = [0; 2048];
        let length = socket.recv(&mut response)?;
        ensure!(response[..length] == datagram[..], "{length} bytes for {size}");
    }
    Ok(())
}

/// Echoes datagrams on the demo's bridge, outside the cluster.
struct UdpEchoServer {
    port: u16,
    stop: std::sync::Arc<AtomicBool>,
    thread: Option<thread::JoinHandle<()>>,
}

impl UdpEchoServer {
    fn start() -> Self {
        let socket = UdpSocket::bind("10.99.0.1:0").expect("the socket is bound");
        let port = socket.local_addr().expect("the socket is bound").port();
        socket.set_read_timeout(Some(Duration::from_millis(100))).expect("the timeout is set");
        let stop = std::sync::Arc::new(AtomicBool::new(false));
        let stopping = std::sync::Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let mut datagram = [0; 2048];
            while !stopping.load(Ordering::Relaxed) {
                if let Ok((length, from)) = socket.recv_from(&mut datagram) {
                    let _ = socket.send_to(&datagram[..length], from);
                }
            }
        });
        Self { port, stop, thread: Some(thread) }
    }
}

impl Drop for UdpEchoServer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(thread::JoinHandle::join));
    }
}
