//! The decisions of a rule, as a client and an endpoint see them.

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{RawResponse, TestIngress};

async fn send(ingress: &TestIngress, method: &str, rest: &str) -> RawResponse {
    let mut client = ingress.connect().await;
    client.send(&format!("{method} / HTTP/1.1\r\nHost: a.com\r\n{rest}\r\n\r\n")).await;
    client.response().await
}

#[tokio::test]
async fn the_endpoint_gets_the_new_target_and_host() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress =
        TestIngress::with_nginx_annotations(&[a.address], "rewrite-target=/v2$uri upstream-vhost=inner");
    let body = ingress.get("a.com", "/x?y").await.body;
    for line in ["get /v2/x?y http/1.1", "host: inner", "x-forwarded-host: a.com", "x-forwarded-port: 80"] {
        assert!(body.lines().any(|it| it == line), "{line} is not in {body}");
    }
}

#[tokio::test]
async fn a_client_cannot_claim_https() {
    let ingress = TestIngress::with_nginx_annotations(&[], "force-ssl-redirect=true");
    let response = send(&ingress, "GET", "X-Forwarded-Proto: https").await;
    assert_eq!((response.status, response.field("location")), (308, Some("https://a.com/")));
}

#[tokio::test]
async fn the_body_limit_holds_with_and_without_a_length() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::with_nginx_annotations(&[a.address], "proxy-body-size=1k");
    for (size, status) in [(1024, 200), (1025, 413)] {
        let body = "x".repeat(size);
        let whole = format!("Content-Length: {size}\r\n\r\n{body}");
        let chunked = format!("Transfer-Encoding: chunked\r\n\r\n{size:x}\r\n{body}\r\n0");
        for rest in [whole, chunked] {
            assert_eq!(send(&ingress, "POST", &rest).await.status, status);
        }
    }
}

#[tokio::test]
async fn the_read_timeout_starts_after_the_upload() {
    let silent = TestEndpoint::Silent.run().await;
    let ingress =
        TestIngress::with_nginx_annotations(&[silent.address], "proxy-read-timeout=1 proxy-send-timeout=0");
    let response = send(&ingress, "POST", "Content-Length: 1\r\n\r\nx");
    assert_eq!(
        tokio::time::timeout(std::time::Duration::from_secs(40), response).await.expect("answered").status,
        504
    );
}

#[tokio::test]
async fn only_listed_origins_get_cors_fields_and_also_with_errors() {
    let ingress =
        TestIngress::with_nginx_annotations(&[], "enable-cors=true cors-allow-origin=https://*.b.com");
    for (method, origin, status, is_allowed) in [
        ("OPTIONS", "https://x.b.com", 204, true),
        ("GET", "https://x.b.com", 503, true),
        ("OPTIONS", "https://x.y.b.com", 503, false),
        ("GET", "https://x.b.com.evil.com", 503, false),
        ("GET", "http://x.b.com", 503, false),
    ] {
        let response = send(&ingress, method, &format!("Origin: {origin}")).await;
        assert_eq!((response.status, response.field("vary")), (status, Some("origin")));
        assert_eq!(response.field("access-control-allow-origin"), is_allowed.then_some(origin));
        assert_eq!(response.field("access-control-max-age"), is_allowed.then_some("1728000"));
    }
}

#[tokio::test]
async fn a_session_holds_on_every_ingress_while_its_endpoint_exists() {
    let a = TestEndpoint::Echo("a").run().await;
    let b = TestEndpoint::Echo("b").run().await;
    let start = |endpoints: &[_]| {
        TestIngress::with_nginx_annotations(endpoints, "affinity=cookie session-cookie-name=s")
    };
    let first = start(&[a.address]).get("a.com", "/").await;
    let cookie = format!("Cookie: {}", first.field("set-cookie").expect("a session"));
    let both = start(&[b.address, a.address]);
    for _ in 0..20 {
        let response = send(&both, "GET", &cookie).await;
        assert_eq!((&response.body[..1], response.field("set-cookie")), ("a", None));
    }
    let moved = send(&start(&[b.address]), "GET", &cookie).await;
    assert!(moved.body.starts_with('b') && moved.field("set-cookie").is_some(), "{moved:?}");
}
