//! The ingress on the demo cluster: routing through every node, TLS, HTTP/2, WebSockets, failing
//! backends, rule changes under load, and request smuggling.

mod access;
mod acme;
mod edge;
mod gateways;
mod knot;
mod peer_echo;
mod raw_http;
mod websocket;

use std::fs;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use raw_http::{RawConnection, send_until_closed};
use xebec_json::json;
use xebec_model::{deployment, pod};
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::objects::items;
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const HTTP_PORT: u16 = 30880;
const HTTPS_PORT: u16 = 30443;
const TIMEOUT: Duration = Duration::from_secs(40);
const TEST_BACKENDS: &str = include_str!("ingress/backends.yaml");

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            every_node_routes_by_host_and_path,
            backends_receive_forwarding_headers,
            annotations_rewrite_a_path_to_a_cluster_ip,
            requests_appear_in_the_access_log,
            status_lists_hosts_addresses_and_backends,
            failing_backends_yield_502_503_and_504,
            upgraded_connection_carries_raw_bytes,
            websocket::sessions_are_proxied_from_handshake_to_close,
            certificates_are_chosen_by_sni_and_follow_their_secret,
            http2_is_served_with_and_without_tls,
            rule_changes_under_load_fail_no_request,
            killed_ingress_pod_recovers,
            broken_ingress_does_not_affect_others,
            smuggled_requests_are_refused,
            oversized_headers_are_refused,
            edge::ports_80_and_443_reach_the_ingress,
            edge::a_server_of_the_host_keeps_port_80,
            edge::pods_keep_their_address_across_nodes,
            edge::load_balancers_answer_on_the_nodes,
            edge::host_ports_are_open_while_their_pod_exists,
            gateways::the_manuals_gateway_shares_port_80,
            gateways::tcp_and_udp_pass_through_a_service_that_follows_its_gateway,
            edge::only_configured_load_balancers_are_believed,
            access::an_ingress_for_nginx_gets_its_login_and_its_source_range,
            access::an_external_name_is_a_backend_only_with_the_switch,
            access::the_ingress_can_be_switched_off_and_on,
            acme::an_order_outlives_its_leader_and_failures_are_explained,
            acme::a_wildcard_is_proven_by_dns_and_renewed_when_the_ca_asks,
            acme::a_gateways_certificate_is_proven_by_tls_and_renewed,
            edge::port_80_goes_to_whoever_needs_it_first
        ],
    )
}

fn boot() -> Option<Demo> {
    Demo::up().inspect(Demo::wait_for_all_pods)
}

fn every_node_routes_by_host_and_path(_demo: &Demo) {
    let pages = [
        ("www.mywebshop.com", "/", "A website served by busybox"),
        ("www.mywebshop.com", "/api", "\"canvas\""),
        ("www.mywebshop.com", "/api/products/tar", "Stockholm tar"),
        ("shop.mywebshop.com", "/", "<h1>Webshop</h1>"),
        ("guestbook.mywebshop.com", "/", "Welcome aboard the Xebec"),
    ];
    for node in NODE_ADDRESSES {
        for (host, path, fragment) in pages {
            wait_for_page(node, host, path, fragment);
        }
        assert_eq!(get(node, "nobody.mywebshop.com", "/").expect("the request succeeds").0, 404);
    }
}

fn backends_receive_forwarding_headers(_demo: &Demo) {
    for node in NODE_ADDRESSES {
        wait_for_page(node, "www.mywebshop.com", "/api", "\"canvas\"");
        let headers = get(node, "www.mywebshop.com", "/api/headers").expect("the request succeeds").1;
        for fragment in
            ["\"x-forwarded-proto\":\"http\"", "\"x-forwarded-host\":\"www.mywebshop.com\"", "\"x-real-ip\":"]
        {
            assert!(headers.contains(fragment), "{fragment} is not in {headers}");
        }
    }
}

fn annotations_rewrite_a_path_to_a_cluster_ip(demo: &Demo) {
    demo.xctl(&[
        "create",
        "ingress",
        "short",
        "--rule=short.example/p/(.+)=api:http",
        "--annotation=nginx.ingress.kubernetes.io/rewrite-target=/api/products/$1",
        "--annotation=nginx.ingress.kubernetes.io/service-upstream=true",
    ])
    .expect("created");
    for node in NODE_ADDRESSES {
        wait_for_page(node, "short.example", "/p/tar", "Stockholm tar");
    }
    demo.xctl(&["delete", "ingress", "short"]).expect("deleted");
}

fn requests_appear_in_the_access_log(demo: &Demo) {
    wait_for_page(NODE_ADDRESSES[0], "www.mywebshop.com", "/api/products/tar", "Stockholm tar");
    eventually("the access log", TIMEOUT, || {
        let pods = demo.api().list_labeled(pod::KIND, "kube-system", "k8s-app=ingress")?;
        let names = items(&pods).filter_map(|pod| pod["metadata"]["name"].as_str());
        let logs: Vec<String> =
            names.map(|name| demo.xctl(&["logs", "-n", "kube-system", name])).collect::<Result<_>>()?;
        ensure!(logs.len() == 2, "expected two ingress pods");
        let logs = logs.concat();
        ensure!(logs.contains("\"GET http://www.mywebshop.com/api/products/tar HTTP/1.1\" 200 "), "{logs}");
        Ok(())
    });
}

fn status_lists_hosts_addresses_and_backends(demo: &Demo) {
    eventually("both nodes in the status", TIMEOUT, || {
        let table = demo.xctl(&["get", "ingress", "webshop"])?;
        ensure!(table.contains("www.mywebshop.com,shop.mywebshop.com,guestbook.mywebshop.com"), "{table}");
        ensure!(table.contains("10.99.0.21,10.99.0.22"), "{table}");
        Ok(())
    });
    let page = demo.xctl(&["describe", "ingress", "webshop"]).expect("the describe succeeds");
    assert!(page.contains("api:http (10.42."), "{page}");
}

fn failing_backends_yield_502_503_and_504(demo: &Demo) {
    demo.apply(TEST_BACKENDS);
    for expected in [502, 503, 504] {
        eventually(&format!("a {expected}"), TIMEOUT, || {
            let (status, body) = get(NODE_ADDRESSES[0], "failing.test", &format!("/{expected}"))?;
            ensure!(status == expected, "{status} {body}");
            Ok(())
        });
    }
}

fn upgraded_connection_carries_raw_bytes(demo: &Demo) {
    demo.apply(TEST_BACKENDS);
    let handshake = "GET /socket HTTP/1.1\r\nHost: failing.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    let frame = "\u{1}\u{2}a frame";
    eventually("a WebSocket", TIMEOUT, || {
        let mut connection = RawConnection::connect(NODE_ADDRESSES[1], HTTP_PORT)?;
        let head = connection.exchange(handshake)?.0;
        ensure!(head.starts_with("HTTP/1.1 101") && head.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{head}");
        for _ in 0..3 {
            ensure!(connection.echo(frame)? == frame, "the echoed frame differs");
        }
        Ok(())
    });
}

fn certificates_are_chosen_by_sni_and_follow_their_secret(demo: &Demo) {
    let tls = "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: secure}\nspec:\n  ingressClassName: xebec\n  \
        tls: [{hosts: [secure.test], secretName: secure}]\n  rules: [{host: secure.test, http: {paths: [{path: /, pathType: Prefix, \
        backend: {service: {name: website, port: {name: http}}}}]}}]\n";
    demo.apply(&format!("{}---\n{tls}", tls_secret_manifest("first.secure.test")));
    let subject = |name: &str| subject(NODE_ADDRESSES[0], name);
    let wait_for_certificate = |expected: &str| {
        eventually(&format!("the certificate of {expected}"), TIMEOUT, || {
            let actual = subject("secure.test")?;
            ensure!(actual.contains(expected), "{actual}");
            Ok(())
        });
    };
    wait_for_certificate("first.secure.test");
    assert!(
        !subject("other.test").expect("the handshake succeeds").contains("secure.test"),
        "other names get the default certificate"
    );
    let resolve = format!("secure.test:{HTTPS_PORT}:{}", NODE_ADDRESSES[1]);
    let url = format!("https://secure.test:{HTTPS_PORT}/");
    // Each ingress pod watches the API independently.
    eventually("the page over TLS", TIMEOUT, || {
        let page = curl_any_status(&["-k", "--resolve", &resolve, &url])?;
        ensure!(page.contains("A website served by busybox"), "{page}");
        Ok(())
    });
    demo.apply(&tls_secret_manifest("second.secure.test"));
    wait_for_certificate("second.secure.test");

    // The ingress cannot read the next Secret before the Ingress names it.
    demo.apply(&tls_secret_manifest("third.secure.test").replace("name: secure", "name: next"));
    std::thread::scope(|scope| {
        scope.spawn(|| demo.apply(&tls.replace("secretName: secure", "secretName: next")));
        eventually("the next Secret", TIMEOUT, || {
            let actual = subject("secure.test")?;
            assert!(actual.contains("secure.test"), "{actual}");
            ensure!(actual.contains("third"), "{actual}");
            Ok(())
        });
    });
}

fn http2_is_served_with_and_without_tls(_demo: &Demo) {
    let version = ["-o", "/dev/null", "-w", "%{http_code} %{http_version}"];
    let plain = format!("http://{}:{HTTP_PORT}/", NODE_ADDRESSES[0]);
    let host = ["-H", "Host: www.mywebshop.com"];
    let status_and_version = |extra_args: &[&str]| {
        curl_any_status(&[&version[..], &host[..], extra_args].concat()).expect("the request succeeds")
    };
    assert_eq!(status_and_version(&["--http2-prior-knowledge", &plain]), "200 2");
    assert_eq!(
        status_and_version(&["-k", "--http2", &format!("https://{}:{HTTPS_PORT}/", NODE_ADDRESSES[0])]),
        "200 2"
    );
    assert_eq!(
        status_and_version(&["-k", "--http1.1", &format!("https://{}:{HTTPS_PORT}/", NODE_ADDRESSES[0])]),
        "200 1.1"
    );
}

fn rule_changes_under_load_fail_no_request(demo: &Demo) {
    let rule = |service: &str| ingress_manifest("moves", service);
    let get = "GET / HTTP/1.1\r\nHost: moves.test\r\n\r\n";
    demo.apply(&rule("website"));
    // Use one connection throughout, so that an exchange fails if a rule change drops it. The ingress pod
    // behind it must know the first rule before the load starts.
    let mut connection = RawConnection::connect(NODE_ADDRESSES[0], HTTP_PORT).expect("the connection opens");
    eventually("the first rule", TIMEOUT, || {
        let (head, body) = connection.exchange(get).expect("the connection stays open");
        ensure!(head.starts_with("HTTP/1.1 200"), "{head} {body}");
        Ok(())
    });
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let stop = StopOnDrop(&done);
        let load = scope.spawn(|| {
            while !done.load(Ordering::Relaxed) {
                for protocol in ["h2c", "http/1.1"] {
                    run_load(protocol, "guestbook.mywebshop.com")?;
                }
            }
            anyhow::Ok(())
        });
        for (service, fragment) in
            [("webshop", "<h1>Webshop</h1>"), ("website", "A website"), ("webshop", "<h1>Webshop</h1>")]
        {
            demo.apply(&rule(service));
            eventually(&format!("the rule to {service}"), TIMEOUT, || {
                let (head, body) = connection.exchange(get).expect("the connection stays open");
                assert!(head.starts_with("HTTP/1.1 200"), "no request fails: {head}");
                ensure!(body.contains(fragment), "{body}");
                Ok(())
            });
        }
        drop(stop);
        load.join().expect("the thread does not panic").expect("no request to another host fails");
    });
}

/// Sends 1,000 requests over eight connections with h2load. All must succeed.
fn run_load(protocol: &str, host: &str) -> Result<()> {
    let mut command = Command::new("timeout");
    command.args(["30", "h2load", "-n", "1000", "-c", "8", "-m", "4", "-p", protocol]);
    let connect_to = format!("--connect-to={}:{HTTP_PORT}", NODE_ADDRESSES[0]);
    let output = command.arg(connect_to).arg(format!("http://{host}/")).output();
    let text = String::from_utf8(output.context("h2load (package: nghttp2-client)")?.stdout)?;
    let all_succeeded =
        text.contains("1000 succeeded, 0 failed, 0 errored, 0 timeout") && text.contains("1000 2xx");
    ensure!(all_succeeded, "{protocol}: {text}");
    Ok(())
}

/// The pod is restarted, and a load then runs without errors.
fn killed_ingress_pod_recovers(demo: &Demo) {
    let victims: Vec<i32> = pids_with_command_line(b"/xebec\0ingress\0");
    assert_eq!(victims.len(), 2, "each node runs one ingress pod");
    kill(Pid::from_raw(victims[0]), Signal::SIGKILL).expect("the process is killed");
    eventually("two ready pods and a load without errors", TIMEOUT, || {
        let pods = demo.api().get(deployment::KIND, "kube-system", "ingress")?;
        ensure!(pods["status"]["readyReplicas"] == 2, "{:#}", pods["status"]);
        ensure!(
            !pids_with_command_line(b"/xebec\0ingress\0").contains(&victims[0]),
            "the killed process is still running"
        );
        run_load("h2c", "guestbook.mywebshop.com")
    });
}

fn broken_ingress_does_not_affect_others(demo: &Demo) {
    let broken = "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: broken}\nspec:\n  ingressClassName: xebec\n  rules:\n  \
        - {host: www.mywebshop.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: webshop, port: {name: http}}}}, \
        {path: /gone, pathType: Prefix, backend: {service: {name: gone, port: {number: 80}}}}]}}\n";
    demo.apply(broken);
    eventually("the events of the broken Ingress", TIMEOUT, || {
        let page = demo.xctl(&["describe", "ingress", "broken"])?;
        ensure!(
            page.contains("ServiceNotFound") && page.contains("service \"gone\" does not exist"),
            "{page}"
        );
        ensure!(
            page.contains("Conflict")
                && page.contains("ingress default/webshop has the same rule and is older"),
            "{page}"
        );
        Ok(())
    });
    for node in NODE_ADDRESSES {
        // A controller writes the events, so the ingress pods may lag behind them.
        eventually("the path without a Service", TIMEOUT, || {
            let (status, body) = get(node, "www.mywebshop.com", "/gone")?;
            ensure!(status == 503, "{status} {body}");
            Ok(())
        });
        assert!(
            get(node, "www.mywebshop.com", "/").expect("the request succeeds").1.contains("A website"),
            "the older rule wins"
        );
    }
    let good = demo.xctl(&["describe", "ingress", "webshop"]).expect("the describe succeeds");
    assert!(!good.contains("Conflict"), "{good}");
}

fn smuggled_requests_are_refused(_demo: &Demo) {
    for fields in [
        "Content-Length: 6\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity",
        "Transfer-Encoding: xchunked",
        "Transfer-Encoding : chunked",
        "X: y\r\n folded",
        "Content-Length: 6\r\nContent-Length: 7",
    ] {
        let attack = format!(
            "POST / HTTP/1.1\r\nHost: www.mywebshop.com\r\n{fields}\r\n\r\n0\r\n\r\nGET /smuggled HTTP/1.1\r\nHost: www.mywebshop.com\r\n\r\n"
        );
        let response =
            send_until_closed(NODE_ADDRESSES[0], HTTP_PORT, &attack).expect("the server responds and closes");
        assert!(
            response.starts_with("HTTP/1.1 400") && response.matches("HTTP/1.1 ").count() == 1,
            "{fields:?}: {response}"
        );
    }
}

fn oversized_headers_are_refused(_demo: &Demo) {
    let long = format!("GET / HTTP/1.1\r\nHost: www.mywebshop.com\r\nX: {}\r\n\r\n", "a".repeat(40_000));
    assert!(
        send_until_closed(NODE_ADDRESSES[0], HTTP_PORT, &long)
            .expect("the request succeeds")
            .starts_with("HTTP/1.1 431")
    );
}

/// Returns an Ingress that routes the host `NAME.test` to a Service.
fn ingress_manifest(name: &str, service: &str) -> String {
    let backend = json!({"service": {"name": service, "port": {"name": "http"}}});
    let paths = json!([{"path": "/", "pathType": "Prefix", "backend": backend}]);
    let ingress = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": name},
        "spec": {
            "ingressClassName": "xebec",
            "rules": [{"host": format!("{name}.test"), "http": {"paths": paths}}],
        },
    });
    ingress.to_string()
}

/// Returns a TLS Secret with a self-signed certificate for `name`.
fn tls_secret_manifest(name: &str) -> String {
    let folder = tempfile::tempdir().expect("the directory is accessible");
    let path = |file: &str| folder.path().join(file).display().to_string();
    let args =
        ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", &format!("/CN={name}")];
    let output =
        Command::new("openssl").args(args).args(["-keyout", &path("key"), "-out", &path("crt")]).output();
    assert!(output.expect("openssl starts").status.success());
    let block = |file: &str| {
        let text = fs::read_to_string(path(file)).expect("the file exists");
        text.lines().map(|line| format!("    {line}\n")).collect::<String>()
    };
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: secure}}\ntype: kubernetes.io/tls\nstringData:\n  tls.crt: |\n{}  tls.key: |\n{}",
        block("crt"),
        block("key")
    )
}

/// Returns the subject of the certificate that the ingress presents for a server name.
fn subject(node: &str, name: &str) -> Result<String> {
    let handshake = format!(
        "openssl s_client -connect {node}:{HTTPS_PORT} -servername {name} </dev/null 2>/dev/null | openssl x509 -noout -subject"
    );
    let output = Command::new("timeout")
        .args(["10", "sh", "-c", &handshake])
        .output()
        .context("cannot run openssl")?;
    ensure!(output.status.success(), "no handshake: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

fn wait_for_page(node: &str, host: &str, path: &str, fragment: &str) {
    eventually(&format!("{host}{path} through {node}"), TIMEOUT, || {
        let (status, body) = get(node, host, path)?;
        ensure!(status == 200 && body.contains(fragment), "{status} {body}");
        Ok(())
    });
}

/// Sends a GET through a node's ingress. Returns the status and the body.
fn get(node: &str, host: &str, path: &str) -> Result<(u16, String)> {
    let host = format!("Host: {host}");
    let url = format!("http://{node}:{HTTP_PORT}{path}");
    let response = curl_any_status(&["-H", &host, "-w", "\n%{http_code}", &url])?;
    let (body, status) = response.rsplit_once('\n').context("curl printed no status")?;
    Ok((status.parse()?, body.to_owned()))
}

fn curl_any_status(args: &[&str]) -> Result<String> {
    let output = Command::new("curl")
        .args(["-sS", "--max-time", "5"])
        .args(args)
        .output()
        .context("cannot run curl")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
