//! Probes that send a client's request to find out whether a component uses the endpoint.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream, UdpSocket};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::hosts::enter;

/// The ClusterIP and port of the Service.
pub(super) const SERVICE_ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 43, 0, 50), 80);
pub(super) const DNS_ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 5300);
pub(super) const INGRESS_ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 8081);
/// The Ingress's host.
pub(super) const HOST: &str = "bench.example";
/// The name of the headless Service, `bench-pods.default.svc.cluster.local`, in DNS wire format.
const QUERY_NAME: &[u8] = b"\x0abench-pods\x07default\x03svc\x07cluster\x05local\x00";
const TIMEOUT: Duration = Duration::from_secs(1);

/// A probe of one component.
#[derive(Clone, Copy)]
pub(super) struct TrafficProbe {
    pub(super) name: &'static str,
    /// The host that sends the request. `None` for the benchmark's own.
    host: Option<&'static str>,
    check: fn() -> Result<bool>,
}

pub(super) const PROBES: [TrafficProbe; 4] = [
    TrafficProbe { name: "proxy of node 1", host: Some("node-1"), check: check_proxy },
    TrafficProbe { name: "proxy of node 2", host: Some("node-2"), check: check_proxy },
    TrafficProbe { name: "DNS", host: None, check: check_dns },
    TrafficProbe { name: "ingress", host: None, check: check_ingress },
];

impl TrafficProbe {
    /// Moves the calling thread to the probe's host.
    pub(super) fn enter_host(&self) -> Result<()> {
        self.host.map_or(Ok(()), enter)
    }

    /// Whether the endpoint is used now.
    pub(super) fn is_served(&self) -> Result<bool> {
        (self.check)()
    }
}

/// Whether a request to the ClusterIP reaches the pod.
fn check_proxy() -> Result<bool> {
    Ok(http_get(SERVICE_ADDRESS.into()).is_ok_and(|text| text.starts_with("HTTP/1.1 200")))
}

fn check_ingress() -> Result<bool> {
    let text = http_get(INGRESS_ADDRESS.into())?;
    ensure!(text.starts_with("HTTP/1.1 "), "invalid response from the ingress: {text}");
    Ok(text.starts_with("HTTP/1.1 200"))
}

fn http_get(address: SocketAddr) -> Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(format!("GET / HTTP/1.1\r\nHost: {HOST}\r\nConnection: close\r\n\r\n").as_bytes())?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    Ok(text)
}

/// Whether the name of the headless Service resolves to an address.
fn check_dns() -> Result<bool> {
    let socket = UdpSocket::bind("127.0.0.1:0")?;
    socket.connect(DNS_ADDRESS)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    // One question, recursion desired: type A, class IN.
    let query =
        [&b"\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00"[..], QUERY_NAME, b"\x00\x01\x00\x01"].concat();
    socket.send(&query)?;
    let mut answer = [0; 512];
    let length = socket.recv(&mut answer)?;
    ensure!(length >= 12 && answer[..2] == query[..2], "invalid DNS response");
    Ok(answer[6..8] != [0, 0])
}
