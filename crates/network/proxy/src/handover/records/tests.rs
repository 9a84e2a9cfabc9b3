//! Pins the records to a stored sample, because proxies of two releases hand over to each other in an upgrade and a downgrade.

use super::*;
use crate::handover::{COMMITTED, RECEIVED, SOCKET_NAME, VERSION};

struct SampleRecord {
    sockets: Vec<&'static str>,
    bytes: Vec<u8>,
}

fn sample_records() -> impl Iterator<Item = SampleRecord> {
    include_str!("version-1.txt").lines().filter(|line| !line.starts_with('#')).map(|line| {
        let [sockets, length, rest] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            panic!("{line} must have three columns")
        };
        let length = u16::from_str_radix(length, 16).expect("two bytes");
        SampleRecord {
            sockets: sockets.split(',').filter(|name| *name != "-").collect(),
            bytes: [&length.to_be_bytes(), rest.as_bytes()].concat(),
        }
    })
}

/// The state that the sample describes.
fn sample_engines() -> [EngineState; 2] {
    let address = |text: &str| text.parse::<SocketAddr>().expect("an address");
    let web = Endpoint { address: address("10.42.0.2:8080"), local: true };
    let ipv4 = EngineState {
        address: address("127.0.0.1:4004"),
        udp_listener: named_socket("udp"),
        tcp_listeners: vec![named_socket("tcp-1").into(), named_socket("tcp-2").into()],
        syn_log: Some(named_socket("syn-log")),
        connections: vec![DetachedConnection {
            client: named_socket("client-1"),
            peer: address("10.42.0.9:5002"),
            upstream: Some(DetachedUpstream { socket: named_socket("upstream"), endpoint: web }),
            unsent: BothDirections { for_endpoint: b"request".to_vec(), for_client: b"reply".to_vec() },
        }],
        flows: vec![DetachedFlow {
            key: FlowKey { client: address("10.42.0.9:5001"), destination: address("10.43.0.10:53") },
            endpoint: Endpoint { address: address("10.42.1.3:53"), local: false },
            is_long_lived: true,
            socket: named_socket("flow"),
        }],
        affinities: vec![AffinityEntry {
            key: AffinityKey { client: [10, 42, 0, 9].into(), service_port: "shop/web:http".into() },
            endpoint: web.address,
            at_ms: 6789,
        }],
        leases: [([192, 0, 2, 7].into(), Duration::new(12, 345))].into(),
        has_changed_port_reuse: true,
    };
    let mut ipv6 = EngineState::new(address("[::1]:6006"), named_socket("udp6"), Vec::new());
    ipv6.connections.push(DetachedConnection {
        client: named_socket("client-2"),
        peer: address("[fd42::9]:5003"),
        upstream: None,
        unsent: Default::default(),
    });
    [ipv4, ipv6]
}

/// A socket from which its name can be read, so that two sockets cannot trade places unnoticed.
fn named_socket(name: &str) -> OwnedFd {
    let (mut peer, socket) = UnixStream::pair().expect("sockets");
    peer.write_all(name.as_bytes()).expect("the name fits the buffer");
    socket.into()
}

fn read_name(socket: OwnedFd) -> String {
    io::read_to_string(UnixStream::from(socket)).expect("a name")
}

fn assert_written_as_sample(engines: &[EngineState]) {
    let (predecessor, mut successor) = UnixStream::pair().expect("sockets");
    write(&predecessor, engines).expect("the records fit the buffer");
    drop(predecessor);
    for expected in sample_records() {
        let mut bytes = vec![0; expected.bytes.len()];
        let (length, rest) = bytes.split_at_mut(2);
        let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        recvmsg(&successor, &mut [IoSliceMut::new(length)], &mut control, RecvFlags::CMSG_CLOEXEC)
            .expect("a length");
        successor.read_exact(rest).expect("a record");
        assert_eq!(bytes.escape_ascii().to_string(), expected.bytes.escape_ascii().to_string());
        let sockets = match control.drain().next() {
            Some(RecvAncillaryMessage::ScmRights(sockets)) => sockets.map(read_name).collect(),
            _ => Vec::new(),
        };
        assert_eq!(sockets, expected.sockets);
    }
    assert_eq!(io::read_to_string(successor).expect("the end"), "");
}

#[test]
fn the_encoder_writes_the_sample() {
    assert_written_as_sample(&sample_engines());
}

#[test]
fn the_decoder_loses_nothing_of_the_sample() {
    let (predecessor, successor) = UnixStream::pair().expect("sockets");
    for record in sample_records() {
        let sockets: Vec<_> = record.sockets.into_iter().map(named_socket).collect();
        let sockets: Vec<_> = sockets.iter().map(OwnedFd::as_fd).collect();
        let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&sockets));
        sendmsg(&predecessor, &[IoSlice::new(&record.bytes)], &mut control, SendFlags::empty())
            .expect("the record fits the buffer");
    }
    drop(predecessor);
    assert_written_as_sample(&read(&successor).expect("the sample is valid"));
}

#[test]
fn the_steps_around_the_records_stay_the_same() {
    assert_eq!(SOCKET_NAME, "\0xebec-proxy");
    assert_eq!([VERSION, RECEIVED, COMMITTED], *b"\x01RC");
}
