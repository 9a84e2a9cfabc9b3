//! Shutdown of the server. The paused clock advances while all tasks wait.

use std::time::Duration;

use tokio::time::Instant;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};

#[tokio::test]
async fn running_requests_finish_and_close_their_connection() {
    let a = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[a.address])]));
    let mut busy = ingress.connect().await;
    let mut idle = ingress.connect().await;
    assert_eq!(idle.get("a.com", "/").await.status, 200);
    busy.send("POST / HTTP/1.1\r\nHost: a.com\r\nContent-Length: 2\r\n\r\no").await;
    let address = ingress.http;
    let stopping = tokio::spawn(ingress.server.stop());
    tokio::task::yield_now().await;
    // New connections are still accepted for a moment.
    let mut late = super::test_ingress::RawClient(
        tokio::net::TcpStream::connect(address).await.expect("it still listens"),
    );
    let response = late.get("a.com", "/").await;
    assert!(response.status == 200 && response.head.contains("connection: close"), "{response:?}");
    busy.send("k").await;
    assert!(busy.response().await.body.ends_with("ok"));
    assert_eq!(idle.rest().await, "", "an idle connection is closed without a response");
    stopping.await.expect("the server stops");
    tokio::net::TcpStream::connect(address).await.expect_err("the listener is closed");
}

#[tokio::test(start_paused = true)]
async fn unfinished_requests_are_aborted_within_the_grace_period() {
    let silent = TestEndpoint::WebSocket.run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[silent.address])]));
    let mut client = ingress.connect().await;
    client
        .send(
            "GET / HTTP/1.1\r\nHost: a.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
        )
        .await;
    assert_eq!(client.response().await.status, 101);
    let started = Instant::now();
    ingress.server.stop().await;
    assert!(started.elapsed() < Duration::from_secs(30), "{:?}", started.elapsed());
    assert_eq!(client.rest().await, "");
}
