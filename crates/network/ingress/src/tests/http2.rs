//! Behavior that is specific to HTTP/2.

use h2::client::SendRequest;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};
use crate::downstream::response_progress::STREAM_TIMEOUT;
use crate::guard::IDLE_TIMEOUT;

type Connection = (SendRequest<bytes::Bytes>, JoinHandle<Result<(), h2::Error>>);

/// A connection without TLS, and the task that drives it.
async fn connect(ingress: &TestIngress) -> Connection {
    connect_with(ingress, &h2::client::Builder::new()).await
}

async fn connect_with(ingress: &TestIngress, builder: &h2::client::Builder) -> Connection {
    let stream = TcpStream::connect(ingress.http).await.expect("the server is listening");
    let (send, connection) = builder.handshake(stream).await.expect("HTTP/2");
    (send, tokio::spawn(connection))
}

#[tokio::test]
async fn a_head_request_gets_no_error_body() {
    let ingress = TestIngress::start(table(&[("empty.com", &[])]));
    let (mut send, connection) = connect(&ingress).await;
    for (host, status) in [("unknown.com", 404), ("empty.com", 503)] {
        let request = http::Request::head(format!("http://{host}/")).body(()).expect("a request");
        send = send.ready().await.expect("the connection accepts requests");
        let response = send.send_request(request, true).expect("sent").0.await.expect("answered");
        assert_eq!(response.status(), status);
        assert!(response.headers().contains_key("content-length"), "{response:?}");
        assert!(response.into_body().data().await.is_none(), "{host}: a HEAD has no body");
    }
    connection.abort();
}

/// The paused clock advances while all tasks wait.
#[tokio::test(start_paused = true)]
async fn idle_http2_connections_are_closed_despite_pings() {
    let ingress = TestIngress::start(table(&[]));
    let (mut send, connection) = connect(&ingress).await;
    let request = http::Request::get("http://unknown.com/").body(()).expect("a request");
    let answer = send.send_request(request, true).expect("sent").0.await.expect("answered");
    assert_eq!(answer.status(), 404);
    drop(answer);
    // Only the end counts, whether it is orderly or not.
    let _ = tokio::time::timeout(3 * IDLE_TIMEOUT, connection).await.expect("the connection is closed");
}

/// The paused clock advances while all tasks wait.
#[tokio::test(start_paused = true)]
async fn a_blocked_response_is_reset_and_the_connection_continues() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut zero_window = h2::client::Builder::new();
    zero_window.initial_window_size(0);
    let (mut send, connection) = connect_with(&ingress, &zero_window).await;
    let request = http::Request::get("http://a.com/").body(()).expect("a request");
    let answer = send.send_request(request, true).expect("sent").0.await.expect("answered");
    assert_eq!(answer.status(), 200);
    let mut body = answer.into_body();
    let end = tokio::time::timeout(3 * STREAM_TIMEOUT, body.data()).await.expect("the stream times out");
    let error = end.expect("the body does not end normally").expect_err("the stream is reset");
    assert_eq!(error.reason(), Some(h2::Reason::CANCEL));
    send = send.ready().await.expect("the connection accepts requests");
    let request = http::Request::head("http://unknown.com/").body(()).expect("a request");
    let answer = send.send_request(request, true).expect("sent").0.await.expect("answered");
    assert_eq!(answer.status(), 404);
    drop((send, body));
    connection.abort();
    ingress.server.stop().await;
    let log = ingress.log.text();
    let first = log.lines().next().expect("a line");
    assert!(first.ends_with(&format!("{} the client stopped reading the response", a.address)), "{first}");
}
