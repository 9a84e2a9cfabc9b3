//! Endpoints that speak TLS or HTTP/2.

use std::convert::Infallible;
use std::net::SocketAddr;

use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::either::Either;

use super::test_ingress::TestIngress;
use crate::certificates::Certificates;
use crate::downstream::handshake::{HTTP_PROTOCOLS, TlsConfigs};

/// Streams the body back, with its trailers. The path `/whole` reads to the end first.
async fn echo(request: Request<Incoming>) -> Result<Response<Incoming>, Infallible> {
    let (head, mut body) = request.into_parts();
    while head.uri.path() == "/whole"
        && let Some(Ok(_)) = body.frame().await
    {}
    let seen = format!("{:?} {} {:?}", head.version, head.uri, head.headers.get("te"));
    Ok(Response::builder().header("seen", seen).body(body).expect("a response"))
}

/// An endpoint that accepts a single connection.
async fn start_endpoint(has_tls: bool) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let certificate = Certificates::new().expect("a certificate").find(&Default::default(), "");
    let config = TlsConfigs::new().expect("TLS").for_connection(certificate, None, HTTP_PROTOCOLS);
    let tls = tokio_rustls::TlsAcceptor::from(config.expect("TLS"));
    tokio::spawn(async move {
        let (stream, _) = listener.accept().await?;
        drop(listener);
        let stream = if has_tls { Either::Left(tls.accept(stream).await?) } else { Either::Right(stream) };
        auto::Builder::new(TokioExecutor::new())
            .serve_connection(TokioIo::new(stream), service_fn(echo))
            .await
    });
    address
}

#[tokio::test]
async fn grpc_streams_both_ways_with_trailers_on_one_connection() {
    for (protocol, scheme) in [("GRPC", "http"), ("GRPCS", "https")] {
        let endpoint = start_endpoint(scheme == "https").await;
        let ingress =
            TestIngress::with_nginx_annotations(&[endpoint], &format!("backend-protocol={protocol}"));
        let (mut client, connection) =
            h2::client::handshake(TcpStream::connect(ingress.http).await.expect("listening"))
                .await
                .expect("HTTP/2");
        tokio::spawn(connection);
        for _ in 0..2 {
            client = client.ready().await.expect("open");
            let request = Request::post("http://a.com/Chat/Talk").body(()).expect("a request");
            let (response, mut upload) = client.send_request(request, false).expect("sent");
            let (head, mut download) = response.await.expect("answered").into_parts();
            assert_eq!(
                head.headers["seen"],
                format!("HTTP/2.0 {scheme}://a.com/Chat/Talk Some(\"trailers\")")
            );
            for message in ["one", "two"] {
                upload.send_data(message.into(), false).expect("sent");
                assert_eq!(download.data().await.expect("open").expect("data"), message);
            }
            let mut trailers = HeaderMap::new();
            trailers.insert("grpc-status", HeaderValue::from(0));
            upload.send_trailers(trailers.clone()).expect("sent");
            assert_eq!(download.trailers().await.expect("complete"), Some(trailers));
        }
    }
}

#[tokio::test]
async fn https_never_falls_back_to_plain_text() {
    for (has_tls, status, seen) in [(true, 200, Some("http/1.1 /x none")), (false, 502, None)] {
        let ingress =
            TestIngress::with_nginx_annotations(&[start_endpoint(has_tls).await], "backend-protocol=HTTPS");
        let response = ingress.get("a.com", "/x").await;
        assert_eq!((response.status, response.field("seen")), (status, seen));
    }
}

#[tokio::test]
async fn a_large_body_is_not_blamed_on_an_http2_endpoint() {
    let ingress = TestIngress::with_nginx_annotations(
        &[start_endpoint(false).await],
        "backend-protocol=GRPC proxy-body-size=2",
    );
    let head = "POST /whole HTTP/1.1\r\nHost: a.com\r\nTransfer-Encoding: chunked";
    let response = ingress.raw(&format!("{head}\r\n\r\n3\r\nabc\r\n0\r\n\r\n")).await;
    assert!(response.starts_with("HTTP/1.1 413 "), "{response}");
}

#[tokio::test]
async fn an_abandoned_upload_closes_its_http2_connection() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let ingress = TestIngress::with_nginx_annotations(
        &[listener.local_addr().expect("bound")],
        "backend-protocol=GRPC proxy-read-timeout=3",
    );
    let endpoint = tokio::spawn(async move {
        let mut connection =
            h2::server::handshake(listener.accept().await.expect("accepted").0).await.expect("HTTP/2");
        let (_unread, mut respond) = connection.accept().await.expect("open").expect("a request");
        let _unfinished = respond.send_response(Response::new(()), false);
        assert!(connection.accept().await.is_none_or(|end| end.is_err()));
    });
    let mut client = ingress.connect().await;
    client.send("POST / HTTP/1.1\r\nHost: a.com\r\nContent-Length: 999999\r\n\r\n").await;
    assert_eq!(client.response().await.status, 200);
    client.send(&"x".repeat(200_000)).await;
    tokio::time::timeout(std::time::Duration::from_secs(40), endpoint)
        .await
        .expect("closed")
        .expect("no panic");
}
