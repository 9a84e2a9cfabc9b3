//! An endpoint that loses the first packet of a connection.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use super::test_ingress::{TestIngress, table};
use crate::upstream::endpoint_connections::connect_timeout;

/// Well before the kernel retransmits.
const BEFORE_RETRANSMISSION: Duration = Duration::from_millis(300);

/// Runs in real time, as the kernel retransmits after a second. A listener with a full backlog
/// drops packets like a lossy link.
#[tokio::test]
async fn a_lost_first_packet_is_retransmitted() {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind("127.0.0.1:0".parse().expect("an address")).expect("a free port");
    let listener = socket.listen(0).expect("the server is listening");
    let address = listener.local_addr().expect("bound");
    let first = TcpStream::connect(address).await.expect("the backlog holds one connection");
    let ingress = TestIngress::start(table(&[("a.com", &[address])]));
    let mut client = ingress.connect().await;
    client.send("GET / HTTP/1.1\r\nHost: a.com\r\n\r\n").await;
    timeout(BEFORE_RETRANSMISSION, client.0.readable()).await.expect_err("the backlog is full");
    drop((listener.accept().await.expect("the first"), first));
    let (mut ingress, _) = listener.accept().await.expect("the SYN is retransmitted");
    assert!(ingress.read(&mut [0; 1024]).await.expect("a request") > 0);
    ingress.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.expect("the response is sent");
    assert_eq!(client.response().await.status, 204);
}

#[test]
fn connect_timeouts_allow_a_retransmission() {
    assert_eq!([0, 1, 3].map(|others| connect_timeout(others).as_millis()), [10_000, 1500, 1500]);
}
