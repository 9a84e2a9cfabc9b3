//! Messages that deviate from the standard but are unambiguous.

use std::time::Duration;

use tokio::time::timeout;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};
use crate::guard::{HEAD_TIMEOUT, IDLE_TIMEOUT};

const GET: &str = "GET /next HTTP/1.1\r\nHost: a.com\r\n\r\n";

#[tokio::test]
async fn empty_lines_before_a_request_are_skipped() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    client.send(&format!("\r\n{GET}")).await;
    assert!(client.response().await.body.starts_with("a\nget /next http/1.1\n"));
    // Old clients send one after a body, in the same packet or later.
    let post = "POST / HTTP/1.1\r\nHost: a.com\r\nContent-Length: 2\r\n\r\nok";
    client.send(&format!("{post}\r\n{GET}{post}\r\n")).await;
    for (line, end) in [("post / ", "\nok"), ("get /next ", "\n"), ("post / ", "\nok")] {
        let body = client.response().await.body;
        assert!(body.starts_with(&format!("a\n{line}")) && body.ends_with(end), "{body}");
    }
    for part in ["\r", "\n", "\r\n\r", "\n", GET] {
        client.send(part).await;
        tokio::task::yield_now().await;
    }
    assert_eq!(client.response().await.status, 200);
}

#[tokio::test]
async fn endless_empty_lines_are_refused() {
    let ingress = TestIngress::start(table(&[]));
    let answer = ingress.raw(&"\r\n".repeat(100)).await;
    assert!(answer.starts_with("HTTP/1.1 400 "), "{answer}");
    assert!(answer.ends_with("too many empty lines before the request\n"), "{answer}");
}

/// The paused clock advances while all tasks wait.
#[tokio::test(start_paused = true)]
async fn empty_lines_do_not_change_the_deadline() {
    let ingress = TestIngress::start(table(&[]));
    let mut client = ingress.connect().await;
    assert_eq!(client.get("a.com", "/").await.status, 404);
    client.send("\r\n").await;
    let early = timeout(IDLE_TIMEOUT - Duration::from_secs(5), client.rest()).await;
    early.expect_err("the empty line does not shorten the idle timeout");
    assert_eq!(
        timeout(2 * HEAD_TIMEOUT, client.rest()).await.as_deref(),
        Ok(""),
        "the empty line does not extend the idle timeout"
    );
}

#[tokio::test]
async fn later_http_1_versions_and_spaces_after_chunk_sizes_are_accepted() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    client.send("POST / HTTP/1.2\r\nHost: a.com\r\nTransfer-Encoding: chunked\r\n\r\n").await;
    client.send("3  \r\nabc\r\n2 ;x=y\r\nde\r\n0\t\r\n\r\n").await;
    let body = client.response().await.body;
    assert!(body.starts_with("a\npost / http/1.1\n") && body.ends_with("\nabcde"), "{body}");
}

#[tokio::test]
async fn raw_bytes_in_a_target_are_encoded() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    let request = "POST /<`ä?q=\"ü\"<`> HTTP/1.1\r\nHost: a.com\r\nContent-Length: 1\r\n\r\n<";
    client.send(&request.repeat(2)).await;
    for _ in 0..2 {
        let body = client.response().await.body;
        assert!(
            body.contains("post /%3c%60%c3%a4?q=%22%c3%bc%22%3c`%3e http/1.1") && body.ends_with('<'),
            "{body}"
        );
    }
}

#[tokio::test]
async fn bare_line_feeds_and_many_fields_are_accepted() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut client = ingress.connect().await;
    client.send(&format!("GET / HTTP/1.1\nHost: a.com\n{}\n", "X-Many: 1\n".repeat(200))).await;
    assert_eq!(client.response().await.body.matches("x-many: 1").count(), 200);
}

#[tokio::test]
async fn a_sloppy_response_arrives_clean_and_in_the_usual_case() {
    let sloppy = "HTTP/1.1 200\r\nx-folded: 1\r\n 2\r\nX-Spaced : 3\r\nno colon\r\nDate: now\r\nContent-Length: 2\r\n\r\nok";
    let a = TestEndpoint::Responds(sloppy).run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let answer = ingress.raw("GET / HTTP/1.0\r\nHost: a.com\r\n\r\n").await;
    let lines = Vec::from_iter(answer.lines().skip(1));
    assert_eq!(lines, ["X-Folded: 1 2", "X-Spaced: 3", "Date: now", "Content-Length: 2", "", "ok"]);
}
