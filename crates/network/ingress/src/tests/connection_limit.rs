//! The limit on connections to endpoints.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};

const LIMIT_REACHED: &str =
    "503 Service Unavailable: the ingress has reached its limit of connections to endpoints\n";

#[tokio::test]
async fn requests_beyond_the_connection_limit_get_503() {
    let a = TestEndpoint::Echo("a").run().await;
    let busy = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let busy_address = busy.local_addr().expect("bound");
    let ingress =
        TestIngress::start_with(table(&[("a.com", &[a.address]), ("busy.com", &[busy_address])]), 2);
    let mut waiting = Vec::new();
    for _ in 0..2 {
        let mut client = ingress.connect().await;
        client.send("GET / HTTP/1.1\r\nHost: busy.com\r\n\r\n").await;
        let (mut endpoint, _) = busy.accept().await.expect("the ingress connects");
        assert!(endpoint.read(&mut [0; 1024]).await.expect("a request") > 0);
        waiting.push((client, endpoint));
    }
    let refused = ingress.get("a.com", "/").await;
    assert_eq!((refused.status, refused.body.as_str()), (503, LIMIT_REACHED));
    let (mut client, mut endpoint) = waiting.remove(0);
    endpoint.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.expect("the response is sent");
    assert_eq!(client.response().await.status, 204);
    assert_eq!(ingress.get("a.com", "/").await.status, 200, "the idle connection is evicted");
    assert_eq!(endpoint.read(&mut [0; 1024]).await.expect("an orderly close"), 0, "the connection is closed");
}

#[tokio::test]
async fn a_websocket_holds_its_connection() {
    let a = TestEndpoint::Echo("a").run().await;
    let ws = TestEndpoint::WebSocket.run().await;
    let ingress = TestIngress::start_with(table(&[("a.com", &[a.address]), ("ws.com", &[ws.address])]), 1);
    let mut client = ingress.connect().await;
    client
        .send(
            "GET / HTTP/1.1\r\nHost: ws.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
        )
        .await;
    assert_eq!(client.response().await.status, 101);
    client.send("echo").await;
    let mut echo = [0; 4];
    client.0.read_exact(&mut echo).await.expect("the connection is open");
    assert_eq!(ingress.get("a.com", "/").await.body, LIMIT_REACHED);
}
