//! Reuse of connections to endpoints.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};

/// The paused clock advances while all tasks wait.
#[tokio::test(start_paused = true)]
async fn idle_connections_are_closed_without_a_new_table() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let ingress = TestIngress::start(table(&[("a.com", &[listener.local_addr().expect("bound")])]));
    let mut client = ingress.connect().await;
    client.send("GET / HTTP/1.1\r\nHost: a.com\r\n\r\n").await;
    let (mut endpoint, _) = listener.accept().await.expect("the ingress connects");
    let mut scratch = [0; 1024];
    assert!(endpoint.read(&mut scratch).await.expect("a request") > 0);
    endpoint.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.expect("the response is sent");
    assert_eq!(client.response().await.status, 204);
    let end = timeout(Duration::from_secs(120), endpoint.read(&mut scratch)).await;
    assert_eq!(end.expect("the connection is closed").expect("an orderly close"), 0);
}

#[tokio::test]
async fn a_busy_connection_does_not_outlast_a_closed_port() {
    let endpoint = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(table(&[("a.com", &[endpoint.address])]));
    assert_eq!(ingress.get("a.com", "/").await.status, 200);
    // Like a new NetworkPolicy, this stops only new connections.
    drop(endpoint);
    for status in [200, 502] {
        tokio::time::pause();
        tokio::time::advance(crate::upstream::connection_pool::MAX_AGE / 2).await;
        tokio::time::resume();
        assert_eq!(ingress.get("a.com", "/").await.status, status);
    }
}
