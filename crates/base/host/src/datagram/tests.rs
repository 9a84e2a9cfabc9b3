//! Tests of batches over loopback.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use super::*;

fn bind() -> (UdpSocket, SocketAddr) {
    let socket = UdpSocket::bind("127.0.0.1:0").expect("loopback");
    socket.set_read_timeout(Some(Duration::from_secs(5))).expect("a timeout");
    let address = socket.local_addr().expect("bound");
    (socket, address)
}

fn receive(socket: &UdpSocket) -> Vec<u8> {
    let mut buffer = [0; 2048];
    let length = socket.recv(&mut buffer).expect("a datagram in time");
    buffer[..length].to_vec()
}

/// Datagrams of two senders are separated and forwarded whole, whether their lengths are equal or
/// not.
#[test]
fn flows_are_separated_and_forwarded_intact() {
    let (proxy, address) = bind();
    let one = bind();
    let two = bind();
    let receiver = bind();
    for lengths in [vec![64, 64, 64, 20], vec![1, 900, 3], vec![1400, 1400], vec![0, 5], vec![7]] {
        let sent: Vec<Vec<u8>> = lengths
            .iter()
            .enumerate()
            .map(|(i, length)| vec![u8::try_from(i).expect("the index fits"); *length])
            .collect();
        for datagram in &sent {
            one.0.send_to(datagram, address).expect("sent");
        }
        two.0.send_to(b"other", address).expect("sent");
        let mut batch = DatagramBatch::new(2048);
        assert_eq!(batch.try_receive(&proxy).expect("received"), sent.len() + 1);
        assert_eq!(batch.addresses(0), DatagramAddresses { source: one.1, destination: None });
        let run = batch.same_flow(0);
        let rest = batch.same_flow(sent.len());
        assert_eq!((run.clone(), rest.clone()), (0..sent.len(), sent.len()..sent.len() + 1));
        batch.forward(&proxy, run, Some(receiver.1)).expect("forwarded");
        batch.forward(&proxy, rest, Some(receiver.1)).expect("forwarded");
        let forwarded: Vec<Vec<u8>> = sent.iter().map(|_| receive(&receiver.0)).collect();
        assert_eq!(forwarded, sent);
        assert_eq!(receive(&receiver.0), b"other");
    }
}

/// An empty socket and an unreachable receiver are errors that the caller can tell apart.
#[test]
fn errors_are_reported() {
    let (proxy, address) = bind();
    let mut batch = DatagramBatch::new(2048);
    assert_eq!(batch.try_receive(&proxy).expect_err("nothing is queued").kind(), io::ErrorKind::WouldBlock);
    let (sender, _) = bind();
    sender.send_to(b"x", address).expect("sent");
    assert_eq!(batch.try_receive(&proxy).expect("received"), 1);
    let (closed, closed_address) = bind();
    drop(closed);
    let upstream = UdpSocket::bind("127.0.0.1:0").expect("loopback");
    upstream.connect(closed_address).expect("connected");
    batch.forward(&upstream, 0..1, None).expect("the first datagram is sent");
    assert_eq!(
        batch.forward(&upstream, 0..1, None).expect_err("refused").kind(),
        io::ErrorKind::ConnectionRefused
    );
}

#[test]
fn replies_skip_empty_and_unsendable_responses() {
    let (server, address) = bind();
    let clients = [bind().0, bind().0];
    for client in clients.iter().cycle().take(4) {
        client.send_to(b"query", address).expect("sent");
    }
    let mut batch = DatagramBatch::new(16);
    assert_eq!(batch.receive(&server).expect("received"), 4);
    let too_long_for_udp = vec![0; 70_000];
    batch.reply(&server, &[Vec::new(), too_long_for_udp, b"one".to_vec(), b"two".to_vec()]);
    assert_eq!(clients.each_ref().map(receive), [b"one", b"two"]);
}

#[test]
fn an_oversized_datagram_has_an_empty_payload() {
    let (server, address) = bind();
    let (client, _) = bind();
    for payload in ["12345", "1234"] {
        client.send_to(payload.as_bytes(), address).expect("sent");
    }
    let mut batch = DatagramBatch::new(4);
    assert_eq!(batch.receive(&server).expect("received"), 2);
    assert_eq!(batch.payload(0), b"");
    assert_eq!(batch.payload(1), b"1234");
}
