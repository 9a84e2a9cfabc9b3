//! Requests that are served, and error responses when the endpoint fails.

use std::net::SocketAddr;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};
use crate::guard::head::MAX_HEAD_BYTES;

/// A port without a listener.
async fn closed_port() -> SocketAddr {
    TestEndpoint::HangUp.run().await.address
}

#[tokio::test]
async fn one_client_connection_reaches_several_hosts() {
    let a = TestEndpoint::Echo("a").run().await;
    let b = TestEndpoint::Echo("b").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address]), ("b.com", &[b.address])]));
    let mut client = ingress.connect().await;
    for (host, name) in [("a.com", "a"), ("b.com", "b"), ("A.com:80", "a")] {
        let response = client.get(host, "/x?y=1").await;
        assert!(
            response.status == 200 && response.body.starts_with(&format!("{name}\nget /x?y=1 http/1.1")),
            "{response:?}"
        );
    }
    assert_eq!(client.get("c.com", "/").await.body, "404 Not Found: no rule for this host and path\n");
    client.send("HEAD / HTTP/1.1\r\nHost: c.com\r\n\r\n").await;
    client.send("GET / HTTP/1.1\r\nHost: a.com\r\nConnection: close\r\n\r\n").await;
    let rest = client.rest().await;
    assert!(
        rest.starts_with("HTTP/1.1 404") && rest.contains("\r\n\r\nHTTP/1.1 200"),
        "a HEAD has no body: {rest}"
    );
    ingress.server.stop().await;
    let log = ingress.log.text();
    assert_eq!(log.lines().count(), 6, "{log}");
    let first = log.lines().next().expect("a line");
    assert!(first.starts_with("127.0.0.1 \"GET http://a.com/x?y=1 HTTP/1.1\" 200 "), "{first}");
    assert!(first.ends_with(&a.address.to_string()), "{first}");
}

#[tokio::test]
async fn pipelined_requests_with_bodies_are_served_in_order() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    let post = "POST /1 HTTP/1.1\r\nHost: a.com\r\nContent-Length: 5\r\n\r\nhello";
    let get = "GET /2 HTTP/1.1\r\nHost: a.com\r\n\r\n";
    let chunked = "POST /3 HTTP/1.1\r\nHost: a.com\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n";
    client.send(&format!("{post}{get}{chunked}")).await;
    let mut answers = Vec::new();
    for _ in 0..3 {
        let body = client.response().await.body;
        let first = body.lines().nth(1).unwrap_or_default().to_owned();
        let last = body.lines().last().unwrap_or_default().to_owned();
        answers.push((first, last));
    }
    let answer_at = |index: usize| (answers[index].0.as_str(), answers[index].1.as_str());
    assert_eq!(answer_at(0), ("post /1 http/1.1", "hello"));
    assert_eq!(answer_at(1).0, "get /2 http/1.1");
    assert_eq!(answer_at(2), ("post /3 http/1.1", "abcde"));
}

#[tokio::test]
async fn the_longest_allowed_head_is_served() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    let [begin, end] = ["GET / HTTP/1.1\r\nHost: a.com\r\nX: ", "\r\n\r\n"];
    let field = "x".repeat(MAX_HEAD_BYTES - begin.len() - end.len());
    for _ in 0..2 {
        client.send(&format!("{begin}{field}{end}")).await;
        let response = client.response().await;
        assert!(
            response.status == 200 && response.body.contains(&format!("x: {field}\n")),
            "{}",
            response.head
        );
    }
}

/// Search APIs use this.
#[tokio::test]
async fn a_get_request_keeps_its_body() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    for framed in [
        "Content-Length: 5\r\n\r\nabcde",
        "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n",
    ] {
        client.send(&format!("GET / HTTP/1.1\r\nHost: a.com\r\n{framed}")).await;
        let body = client.response().await.body;
        assert_eq!(body.lines().last(), Some("abcde"), "{framed:?}");
    }
}

#[tokio::test]
async fn endpoints_get_the_real_client_address() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    client
        .send(
            "GET / HTTP/1.1\r\nHost: a.com:8080\r\nX-Forwarded-For: 1.1.1.1\r\nX-Real-IP: 1.1.1.1\r\n\
             X-Forwarded-Proto: https\r\nForwarded: for=1.1.1.1\r\nConnection: X-Secret\r\nX-Secret: 1\r\n\r\n",
        )
        .await;
    let body = client.response().await.body;
    let mut fields: Vec<&str> = body.lines().filter(|line| line.contains(": ")).collect();
    fields.sort_unstable();
    assert_eq!(
        fields,
        [
            "host: a.com:8080",
            "x-forwarded-for: 127.0.0.1",
            "x-forwarded-host: a.com:8080",
            "x-forwarded-port: 8080",
            "x-forwarded-proto: http",
            "x-real-ip: 127.0.0.1"
        ]
    );
}

#[tokio::test]
async fn failures_have_their_status() {
    let silent = TestEndpoint::Silent.run().await;
    let garbage = TestEndpoint::Garbage.run().await;
    let hang_up = TestEndpoint::HangUp.run().await;
    let closed_port = closed_port().await;
    let ingress = TestIngress::start(table(&[
        ("empty.com", &[]),
        ("silent.com", &[silent.address]),
        ("garbage.com", &[garbage.address]),
        ("hang-up.com", &[hang_up.address]),
        ("unknown.com", &[closed_port]),
    ]));
    let status = async |host: &str| ingress.get(host, "/").await.body;
    assert_eq!(status("empty.com").await, "503 Service Unavailable: the service has no ready endpoints\n");
    assert_eq!(status("silent.com").await, "504 Gateway Timeout: the endpoint did not answer in time\n");
    assert_eq!(
        status("garbage.com").await,
        "502 Bad Gateway: the endpoint closed the connection or sent an invalid response\n"
    );
    assert_eq!(
        status("hang-up.com").await,
        "502 Bad Gateway: the endpoint closed the connection or sent an invalid response\n"
    );
    assert_eq!(status("unknown.com").await, "502 Bad Gateway: cannot connect to the endpoint\n");
}

#[tokio::test]
async fn a_content_length_beside_chunks_is_ignored() {
    let both =
        "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n";
    let both = TestEndpoint::Responds(both).run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[both.address])]));
    let all = ingress.raw("GET / HTTP/1.1\r\nHost: a.com\r\nConnection: close\r\n\r\n").await.to_lowercase();
    assert!(!all.contains("content-length") && all.ends_with("\r\n\r\n5\r\nhello\r\n0\r\n\r\n"), "{all}");
}

#[tokio::test]
async fn a_failed_connect_moves_to_another_endpoint() {
    let a = TestEndpoint::Echo("a").run().await;
    let b = TestEndpoint::Echo("b").run().await;
    let closed_port = closed_port().await;
    let ingress = TestIngress::start(table(&[("a.com", &[closed_port, a.address, b.address])]));
    let mut counts = std::collections::BTreeMap::new();
    let mut client = ingress.connect().await;
    for turn in 0..60 {
        let method = if turn % 2 == 0 { "GET" } else { "POST" };
        client.send(&format!("{method} / HTTP/1.1\r\nHost: a.com\r\nContent-Length: 2\r\n\r\nok")).await;
        let response = client.response().await;
        assert_eq!(response.status, 200);
        *counts.entry(response.body.lines().next().unwrap_or_default().to_owned()).or_insert(0) += 1;
    }
    assert!(counts.len() == 2 && counts.values().all(|count| *count > 10), "{counts:?}");
}

#[tokio::test]
async fn websockets_are_relayed_in_both_directions() {
    let socket = TestEndpoint::WebSocket.run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[socket.address])]));
    let mut client = ingress.connect().await;
    client
        .send(
            "GET /live HTTP/1.1\r\nHost: a.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
        )
        .await;
    assert_eq!(client.response().await.status, 101);
    for frame in ["\u{1}one", "two"] {
        client.send(frame).await;
        let mut echoed = vec![0; frame.len()];
        tokio::io::AsyncReadExt::read_exact(&mut client.0, &mut echoed).await.expect("the frame is echoed");
        assert_eq!(echoed, frame.as_bytes());
    }
}

#[tokio::test]
async fn open_connections_use_a_new_table() {
    let a = TestEndpoint::Echo("a").run().await;
    let b = TestEndpoint::Echo("b").run().await;
    let mut ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    assert!(client.get("a.com", "/").await.body.starts_with("a\n"));
    ingress.server.set_table(table(&[("a.com", &[b.address])]), |_| None);
    assert!(client.get("a.com", "/").await.body.starts_with("b\n"));
    ingress.server.set_table(table(&[]), |_| None);
    assert_eq!(client.get("a.com", "/").await.status, 404);
}

#[tokio::test]
async fn metrics_last_as_long_as_their_backend() {
    let endpoint = TestEndpoint::Echo("a").run().await;
    let mut ingress = TestIngress::start(table(&[("a.com", &[endpoint.address]), ("b.com", &[])]));
    for host in ["a.com", "a.com", "b.com", "c.com"] {
        ingress.get(host, "/").await;
    }
    ingress.server.set_table(table(&[("a.com", &[])]), |_| None);
    ingress.server.forget_previous_table();
    ingress.get("a.com", "/").await;
    let text = ingress.server.scraper()().to_string();
    expect_test::expect![[r#"
        nginx_ingress_controller_requests{namespace="default",ingress="i",service="s0",status="200"} 2.0
        nginx_ingress_controller_requests{namespace="default",ingress="i",service="s0",status="503"} 1.0
    "#]]
    .assert_eq(&text.split_inclusive('\n').filter(|line| line.contains("status=")).collect::<String>());
}
