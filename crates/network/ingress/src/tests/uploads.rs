//! Request bodies that the endpoint does not read, or not as they arrive.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};

#[tokio::test]
async fn an_endpoint_that_reads_no_body_times_out() {
    let endpoint = TestEndpoint::IgnoresBody.run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[endpoint.address])]));
    let (mut from, mut to) = ingress.connect().await.0.into_split();
    let sending = tokio::spawn(async move {
        let mut next = "POST / HTTP/1.1\r\nHost: a.com\r\nContent-Length: 1000000000000\r\n\r\n".to_owned();
        while to.write_all(next.as_bytes()).await.is_ok() {
            next = "x".repeat(1 << 16);
        }
    });
    let mut answer = [0; 1024];
    let read = tokio::time::timeout(Duration::from_secs(20), from.read(&mut answer)).await;
    let read = read.expect("it is answered").expect("it is open");
    let answer = String::from_utf8_lossy(&answer[..read]);
    assert!(answer.starts_with("HTTP/1.1 504 "), "{answer}");
    sending.abort();
}

#[tokio::test]
async fn an_early_response_is_not_lost_by_a_reset() {
    let ingress = TestIngress::start(table(&[("a.com", &[])]));
    let mut client = ingress.connect().await;
    client.send("POST / HTTP/1.1\r\nHost: a.com\r\nContent-Length: 100000\r\n\r\n").await;
    assert_eq!(client.response().await.status, 503);
    // A closed socket would accept the first write and fail at the next.
    for _ in 0..10 {
        client.send(&"x".repeat(10_000)).await;
    }
    let mut rest = Vec::new();
    client.0.read_to_end(&mut rest).await.expect("an orderly close");
    assert!(rest.is_empty(), "{rest:?}");
}

#[tokio::test]
async fn a_client_that_sends_everything_first_gets_its_refusal() {
    let body = "x".repeat(20 << 20);
    for (annotation, status) in [("proxy-body-size=1m", 413), ("force-ssl-redirect=true", 308)] {
        let ingress = TestIngress::with_nginx_annotations(&[], annotation);
        let mut client = ingress.connect().await;
        client
            .send(&format!("PUT / HTTP/1.1\r\nHost: a.com\r\nContent-Length: {}\r\n\r\n{body}", body.len()))
            .await;
        assert_eq!(client.response().await.status, status);
    }
}

#[tokio::test]
async fn a_collected_upload_arrives_whole_with_its_length_or_not_at_all() {
    let endpoint = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::with_nginx_annotations(
        &[endpoint.address],
        "proxy-request-buffering=on proxy-body-size=1m",
    );
    let mut client = ingress.connect().await;
    let head = "PUT / HTTP/1.1\r\nHost: a.com\r\nTransfer-Encoding: chunked\r\n\r\n";
    let chunks = |count| (0..count).map(|number| format!("{number:1024}"));
    let request = |count| {
        format!("{head}{}0\r\n\r\n", String::from_iter(chunks(count).map(|it| format!("400\r\n{it}\r\n"))))
    };
    for count in [0, 1, 64, 1000] {
        client.send(&request(count)).await;
        let echo = client.response().await.body;
        let fields = echo.strip_suffix(&String::from_iter(chunks(count))).expect("the body is whole");
        assert!(
            fields.contains(&format!("content-length: {}\n", count << 10)) && !fields.contains("chunked"),
            "{fields}"
        );
    }
    client.send(&request(20_000)).await;
    assert_eq!(client.response().await.status, 413);
    let broken = ingress.raw(&format!("{head}1\r\na\r\nbroken\r\n")).await;
    assert!(broken.starts_with("HTTP/1.1 400 "), "{broken}");
}
