//! The same requests through the ingress, and through Traefik or nginx. Traefik reads the same Ingresses. nginx has
//! the configuration that ingress-nginx makes of them.

mod backend;
mod peers;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::waiting::eventually;

use self::backend::ODD_ANSWERS;
use self::peers::PeerServers;

/// The test's side of the demo's network.
const BRIDGE: &str = "10.99.0.1";
const TIMEOUT: Duration = Duration::from_secs(30);
const LARGE_BODY_BYTES: usize = 20 << 20;

#[derive(Clone, Copy)]
struct ProxyPorts {
    address: &'static str,
    http_port: u16,
    https_port: u16,
}

const XEBEC: ProxyPorts = ProxyPorts { address: NODE_ADDRESSES[0], http_port: 80, https_port: 443 };
const TRAEFIK: ProxyPorts = ProxyPorts { address: BRIDGE, http_port: 8180, https_port: 8143 };
const NGINX: ProxyPorts = ProxyPorts { address: BRIDGE, http_port: 8280, https_port: 8243 };

enum TestRequest {
    Url(String),
    /// Sent whole before anything is read, as simple clients do.
    Raw(String),
}

impl TestRequest {
    /// The status, the headers that matter, and the backend's body.
    fn observe(&self, proxy: ProxyPorts) -> String {
        let answer =
            self.send(proxy).unwrap_or_else(|error| format!("HTTP {}", error.to_string().replace(' ', "-")));
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((&answer, ""));
        let status = head.split_whitespace().nth(1).unwrap_or("nothing");
        let mut parts = Vec::new();
        for line in head.lines() {
            match line.split_once(": ") {
                Some(("Location" | "Strict-Transport-Security" | "X-Served-By", _)) => {
                    parts.push(line.to_owned())
                }
                Some(("Set-Cookie", cookie)) => {
                    let (pair, attributes) = cookie.split_once("; ").unwrap_or((cookie, ""));
                    parts.extend(pair.split('=').take(1).chain(attributes.split("; ")).map(str::to_owned));
                }
                _ => {}
            }
        }
        parts.sort();
        format!("{status} {parts:?} {}", if status == "200" { body } else { "" })
    }

    fn send(&self, ProxyPorts { address, http_port, https_port }: ProxyPorts) -> Result<String> {
        let mut answer = Vec::new();
        match self {
            Self::Url(url) => {
                let port = if url.starts_with("https") { https_port } else { http_port };
                let route = format!("::{address}:{port}");
                let options = ["-sik", "--http1.1", "-m5", "--noproxy", "*", "--connect-to", &route, url];
                answer = Command::new("curl").args(options).output()?.stdout;
            }
            Self::Raw(request) => {
                let mut stream = TcpStream::connect((address, http_port))?;
                stream.set_read_timeout(Some(TIMEOUT))?;
                stream.set_write_timeout(Some(TIMEOUT))?;
                stream.write_all(request.as_bytes())?;
                stream.read_to_end(&mut answer)?;
            }
        }
        Ok(String::from_utf8_lossy(&answer).into_owned())
    }
}

fn raw(line: &str, host: &str, headers: &str, body: &str) -> TestRequest {
    TestRequest::Raw(format!("{line} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n{headers}\r\n{body}"))
}

fn urls(list: &str) -> impl Iterator<Item = TestRequest> {
    list.split_whitespace().map(|url| TestRequest::Url(url.to_owned()))
}

/// HTTP that both peers accept.
fn lenient_probes(host: &str) -> Vec<TestRequest> {
    let many_headers = Vec::from_iter((0..200).map(|number| format!("X-{number}: a\r\n"))).concat();
    let mut probes = vec![
        raw("GET /api", host, "X-Api-Key: 1\r\n", ""),
        raw("GET /api", host, &many_headers, ""),
        raw("GET /api?q={a|b}^", host, "", ""),
        TestRequest::Raw(format!("GET /api HTTP/1.1\nHost: {host}\nConnection: close\n\n")),
        TestRequest::Raw(format!("GET /api HTTP/1.0\r\nHost: {host}\r\n\r\n")),
    ];
    probes.extend(ODD_ANSWERS.map(|(path, _)| TestRequest::Url(format!("{host}{path}"))));
    probes.extend(["/api/", "/apis", "/ap"].map(|path| TestRequest::Url(format!("{host}{path}"))));
    probes
}

fn traefik_probes() -> Vec<TestRequest> {
    let mut probes = lenient_probes("traefik.test");
    probes.extend(urls(
        "websecure.test https://websecure.test web.test https://web.test https://traefik.test/api",
    ));
    probes.extend(urls(
        "traefik.test/port traefik.test/name traefik.test/scheme traefik.test/sticky traefik.test/outside",
    ));
    probes
}

fn nginx_probes() -> Vec<TestRequest> {
    let mut probes = lenient_probes("nginx.test");
    probes.extend(urls("tls.test/a?b https://tls.test"));
    let large = "x".repeat(LARGE_BODY_BYTES);
    for body in ["small", &large] {
        let chunks = format!("{:x}\r\n{body}\r\n0\r\n\r\n", body.len());
        probes.push(raw("PUT /api", "nginx.test", "Transfer-Encoding: chunked\r\n", &chunks));
    }
    let length = format!("Content-Length: {LARGE_BODY_BYTES}\r\n");
    probes.extend(["limit.test", "login.test", "tls.test"].map(|host| raw("PUT /a", host, &length, &large)));
    for login in ["jane:secret", "jane:guess", "john:secret"] {
        probes.push(TestRequest::Url(format!("http://{login}@login.test")));
    }
    probes
}

pub(crate) fn adopted_classes_answer_as_their_controllers_do() {
    let Some(demo) = Demo::up() else { return };
    backend::start();
    demo.apply(include_str!("ingress_peers/objects.yaml"));
    let _peers = PeerServers::start(&demo);
    for switch in [
        "ingressclass xebec ingress.xebec.io/also-serves=nginx,traefik",
        "-n kube-system service ingress ingress.xebec.io/external-names=true",
    ] {
        demo.xctl(&Vec::from_iter(["annotate"].into_iter().chain(switch.split(' ')))).expect("annotated");
    }
    let cases = [(TRAEFIK, traefik_probes()), (NGINX, nginx_probes())];
    let report = eventually("the same answers", TIMEOUT, || {
        let mut same = Vec::new();
        let mut different = Vec::new();
        for (peer, probes) in &cases {
            ensure!(probes[0].observe(*peer).starts_with("200"), "a peer does not serve");
            for probe @ (TestRequest::Url(text) | TestRequest::Raw(text)) in probes {
                let title = format!("{text:.64}");
                match [XEBEC, *peer].map(|proxy| probe.observe(proxy)) {
                    [ours, theirs] if ours == theirs => same.push(format!("{title:?}: {ours}")),
                    [ours, theirs] => {
                        different.push(format!("{title:?}\n  ours:   {ours}\n  theirs: {theirs}"))
                    }
                }
            }
        }
        ensure!(
            different.is_empty(),
            "{} are the same, and these differ:\n{}",
            same.len(),
            different.join("\n")
        );
        Ok(same)
    });
    println!("{}\n{} requests got the peer's answer", report.join("\n"), report.len());
}
