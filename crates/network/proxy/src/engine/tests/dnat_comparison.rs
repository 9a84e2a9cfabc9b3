//! Client and server see the same through the proxy as through the kernel's DNAT.

use std::net::{TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use socket2::SockRef;
use xebec_service_routes::Protocol;

use super::*;

const TIMEOUT: Option<Duration> = Some(Duration::from_secs(10));
const DNAT: &str = "table ip t { chain c { type nat hook prerouting priority -100; \
                    ip daddr 10.50.0.5 meta l4proto { tcp, udp } dnat to 10.42.0.2:8080; }; }";

fn compare(observe: impl Fn(&TestNetwork, &str) -> Vec<String>) {
    let Some(net) = TestNetwork::new() else { return };
    assert!(
        net.in_namespace("node", || std::process::Command::new("nft").arg(DNAT).status())
            .expect("nft")
            .success()
    );
    let engine = net.engine();
    engine.apply(
        &[Protocol::Tcp, Protocol::Udp].map(|protocol| ServicePort { protocol, ..web(&ENDPOINTS[..1]) }),
    );
    assert_eq!(observe(&net, "10.43.0.5:80"), observe(&net, "10.50.0.5:80"));
    engine.stop();
}

fn read_all(mut stream: &TcpStream) -> String {
    let mut text = Vec::new();
    let end = stream.read_to_end(&mut text).map_err(|error| error.kind());
    format!("{} {end:?}", String::from_utf8_lossy(&text))
}

#[test]
fn tcp_ends_in_the_same_ways() {
    let endings: [fn(TcpStream, TcpStream) -> String; 4] = [
        |mut closing, other| {
            closing.write_all(b"bye").expect("sent");
            drop(closing);
            read_all(&other)
        },
        |half_closing, mut other| {
            half_closing.shutdown(Shutdown::Write).expect("half-closed");
            other.write_all(read_all(&other).as_bytes()).expect("sent");
            drop(other);
            read_all(&half_closing)
        },
        |mut resetting, other| {
            resetting.write_all(b"error").expect("sent");
            SockRef::from(&resetting).set_linger(Some(Duration::ZERO)).expect("an option");
            drop(resetting);
            read_all(&other)
        },
        |mut refusing, mut uploading| {
            let upload = std::thread::spawn(move || {
                while uploading.write_all(&[0; 1 << 16]).is_ok() {}
                read_all(&uploading)
            });
            refusing
                .read_exact(&mut vec![0; 1 << 20])
                .and_then(|()| refusing.write_all(b"too large"))
                .expect("answered");
            refusing.peek(&mut [0]).expect("more of the upload");
            drop(refusing);
            upload.join().expect("no panic").replace("Err(ConnectionReset)", "Ok(9)")
        },
    ];
    compare(|net, service| {
        let listener = net.in_namespace("pod1", || TcpListener::bind("10.42.0.2:8080").expect("bound"));
        let cases = endings.iter().flat_map(|ending| [(ending, true), (ending, false)]);
        let observed = cases.map(|(ending, by_client)| {
            let mut client = net.connect("pod2", service).expect("connected");
            let (mut server, peer) = listener.accept().expect("accepted");
            server.set_read_timeout(TIMEOUT).expect("a timeout");
            client.write_all(b"x").and_then(|()| server.read_exact(&mut [0])).expect("relayed");
            format!(
                "{}: {}",
                peer.ip(),
                if by_client { ending(client, server) } else { ending(server, client) }
            )
        });
        observed.collect()
    });
}

#[test]
fn datagrams_of_any_size_and_refusals_arrive() {
    compare(|net, service| {
        let [server, client] = [("pod1", "10.42.0.2:8080"), ("pod2", "0.0.0.0:0")].map(|(host, address)| {
            let socket = net.in_namespace(host, || UdpSocket::bind(address).expect("bound"));
            socket.set_read_timeout(TIMEOUT).map(|()| socket).expect("a timeout")
        });
        client.connect(service).expect("connected");
        let mut buffer = vec![0; 1 << 16];
        let mut observed = Vec::new();
        for size in [0, 1, 1473, 65_507] {
            client.send(&buffer[..size]).expect("sent");
            let (length, peer) = server.recv_from(&mut buffer).expect("received");
            server.send_to(&buffer[..length], peer).expect("answered");
            observed.push(format!("{} {:?}", peer.ip(), client.recv(&mut buffer)));
        }
        drop(server);
        client.send(b"anybody?").expect("sent");
        observed.push(format!("{:?}", client.recv(&mut buffer)));
        observed
    });
}
