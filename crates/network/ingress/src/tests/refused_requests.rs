//! Requests that are refused before an endpoint sees them, on raw sockets.

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};

/// Sends an attack followed by a request. Returns the only response, after which the connection
/// must be closed.
async fn send_refused_request(ingress: &TestIngress, bytes: &str) -> String {
    let all = ingress.raw(bytes).await;
    assert_eq!(
        all.matches("HTTP/1.1 ").count(),
        1,
        "{bytes:?} is answered once, and the connection closed: {all}"
    );
    all.lines().next().unwrap_or_default().to_owned()
}

#[tokio::test]
async fn smuggled_requests_are_refused() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let smuggled = "GET /smuggled HTTP/1.1\r\nHost: a.com\r\n\r\n";
    for fields in [
        "Content-Length: 6\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nContent-Length: 6",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: identity, chunked",
        "Transfer-Encoding: xchunked",
        "Transfer-Encoding : chunked",
        "Transfer-Encoding:\u{b}chunked",
        "X: y\r\n Transfer-Encoding: chunked",
        "X: y\r\n\tfolded",
        "Content-Length: 6\r\nContent-Length: 7",
        "Content-Length: 6, 7",
        "Content-Length: +6",
        "Content-Length : 6",
        "X: y\nContent-Length: 6",
        "X: y\rContent-Length: 6",
        "X: \0",
    ] {
        let attack = format!("POST / HTTP/1.1\r\nHost: a.com\r\n{fields}\r\n\r\n0\r\n\r\nX{smuggled}");
        assert_eq!(send_refused_request(&ingress, &attack).await, "HTTP/1.1 400 Bad Request", "{fields:?}");
    }
    for attack in [
        "GET / HTTP/1.1\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a.com\r\nHost: b.com\r\n\r\n",
        "GET /\r\n",
        "hello\r\n",
    ] {
        assert_eq!(
            send_refused_request(&ingress, &format!("{attack}{smuggled}")).await,
            "HTTP/1.1 400 Bad Request",
            "{attack:?}"
        );
    }
    ingress.server.stop().await;
    assert!(!ingress.log.text().contains("smuggled"), "{}", ingress.log.text());
}

#[tokio::test]
async fn invalid_hosts_are_refused() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address]), ("", &[a.address])]));
    for head in [
        "GET / HTTP/1.1\r\nHost: a.com@b.com",
        "GET / HTTP/1.1\r\nHost: a.com/b",
        "GET / HTTP/1.1\r\nHost: a.com b.com",
        "GET / HTTP/1.1\r\nHost: a.com\u{e9}",
        "GET http://b@a.com/ HTTP/1.1\r\nHost: a.com",
    ] {
        let answer = send_refused_request(&ingress, &format!("{head}\r\n\r\n")).await;
        assert_eq!(answer, "HTTP/1.1 400 Bad Request", "{head:?}");
    }
}

#[tokio::test]
async fn connect_requests_are_refused() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    client.send("CONNECT a.com:80 HTTP/1.1\r\nHost: a.com:80\r\n\r\n").await;
    assert_eq!(client.response().await.body, "501 Not Implemented: CONNECT is not supported\n");
    assert_eq!(client.get("a.com", "/").await.status, 200, "the connection continues as HTTP");
}

#[tokio::test]
async fn earlier_requests_are_answered_before_a_refusal() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let good = "GET /good HTTP/1.1\r\nHost: a.com\r\n\r\n";
    let all = ingress.raw(&format!("{good}{good}GET /bad HTTP/1.1\r\nHost : a.com\r\n\r\n{good}")).await;
    let statuses: Vec<&str> = all.match_indices("HTTP/1.1 ").map(|(at, _)| &all[at + 9..at + 12]).collect();
    assert_eq!(statuses, ["200", "200", "400"], "{all}");
}

#[tokio::test]
async fn invalid_chunks_are_refused() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let smuggled = "GET /smuggled HTTP/1.1\r\nHost: a.com\r\n\r\n";
    for chunks in [
        "zz\r\n",
        "-1\r\nabc\r\n",
        "0x3\r\nabc\r\n0\r\n\r\n",
        "3\r\nabcd\r\n0\r\n\r\n",
        "+3\r\nabc\r\n0\r\n\r\n",
        "ffffffffffffffffff\r\n",
    ] {
        let attack =
            format!("POST / HTTP/1.1\r\nHost: a.com\r\nTransfer-Encoding: chunked\r\n\r\n{chunks}{smuggled}");
        assert_eq!(send_refused_request(&ingress, &attack).await, "HTTP/1.1 400 Bad Request", "{chunks:?}");
    }
}

#[tokio::test]
async fn too_long_heads_are_refused() {
    let ingress = TestIngress::start(table(&[]));
    let line = "a".repeat(9_000);
    assert_eq!(
        send_refused_request(&ingress, &format!("GET /{line} HTTP/1.1\r\nHost: a.com\r\n\r\n")).await,
        "HTTP/1.1 414 URI Too Long"
    );
    let field = "a".repeat(40_000);
    let expected = "HTTP/1.1 431 Request Header Fields Too Large";
    assert_eq!(
        send_refused_request(&ingress, &format!("GET / HTTP/1.1\r\nHost: a.com\r\nX: {field}\r\n\r\n")).await,
        expected
    );
    let fields = "X: y\r\n".repeat(300);
    assert_eq!(
        send_refused_request(&ingress, &format!("GET / HTTP/1.1\r\nHost: a.com\r\n{fields}\r\n")).await,
        expected
    );
}

/// The paused clock advances while all tasks wait.
#[tokio::test(start_paused = true)]
async fn slow_heads_time_out() {
    let ingress = TestIngress::start(table(&[]));
    assert_eq!(
        send_refused_request(&ingress, "GET / HTTP/1.1\r\nHost: a").await,
        "HTTP/1.1 408 Request Timeout"
    );
    assert_eq!(ingress.raw("").await, "", "a silent client gets no response");
    let mut client = ingress.connect().await;
    assert_eq!(client.get("a.com", "/").await.status, 404);
    client.send("GET / HT").await;
    assert!(
        client.rest().await.starts_with("HTTP/1.1 408"),
        "the timeout also applies to a reused connection"
    );
}
