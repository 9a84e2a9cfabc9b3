//! The requests that users of the shop send, and those that its policies forbid.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::fd::AsRawFd as _;
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_tests::curl::curl;
use xebec_tests::demo_hosts::in_network;

use super::containers::RunningContainer;
use super::host::{HostName, NODES};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(1);
const DATABASE_SERVICE: Ipv4Addr = Ipv4Addr::new(10, 43, 0, 54);
/// Asks for the address of the database's Service.
const DNS_QUERY: &[u8] = b"id\x01\0\0\x01\0\0\0\0\0\0\x02db\x04shop\x03svc\x07cluster\x05local\0\0\x01\0\x01";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClusterService {
    Web,
    Ingress,
    Dns,
}

/// A request to a Service, by way of one node's proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ServiceRequest {
    pub(crate) service: ClusterService,
    pub(crate) node: HostName,
}

impl ServiceRequest {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let services = [ClusterService::Web, ClusterService::Ingress, ClusterService::Dns];
        NODES.into_iter().flat_map(move |node| services.map(|service| Self { service, node }))
    }

    pub(crate) fn send(self) -> Result<()> {
        match self.service {
            ClusterService::Web => get_page((self.node.address(), 30080).into()),
            ClusterService::Ingress => get_page((self.node.address(), 30880).into()),
            ClusterService::Dns => send_from(&format!("/run/netns/xeb-{}", self.node), look_up_database),
        }
    }
}

/// The addresses of the database's Service and of its pod.
pub(crate) fn database_addresses(containers: &[RunningContainer]) -> impl Iterator<Item = Ipv4Addr> {
    containers.iter().filter_map(|container| container.address).chain([DATABASE_SERVICE])
}

pub(crate) fn call_database(client: &RunningContainer, address: Ipv4Addr) -> Result<()> {
    send_from(&client.network(), || get_page((address, 5432).into()))
}

/// Calls the Service `kubernetes` with the pod's own token and CA.
pub(crate) fn call_api(client: &RunningContainer) -> Result<()> {
    let secrets = format!("/proc/{}/root/var/run/secrets/kubernetes.io/serviceaccount", client.pid);
    let token = fs::read_to_string(format!("{secrets}/token"))?;
    let ca = format!("{secrets}/ca.crt");
    send_from(&client.network(), || {
        curl(&["--cacert", &ca, "--oauth2-bearer", &token, "https://10.43.0.1/api"]).map(drop)
    })
}

fn send_from(network: &str, request: impl FnOnce() -> Result<()> + Send) -> Result<()> {
    // A fault may end the namespace's last process at any moment.
    let held = File::open(network)?;
    // `ip netns` creates an empty file before it mounts the namespace there.
    ensure!(
        nix::sys::statfs::fstatfs(&held)?.filesystem_type() == nix::sys::statfs::NSFS_MAGIC,
        "the host boots"
    );
    in_network(&format!("/proc/self/fd/{}", held.as_raw_fd()), request)
}

fn get_page(address: SocketAddr) -> Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    ensure!(response.contains("served by busybox"), "the response is {response:?}");
    Ok(())
}

fn look_up_database() -> Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.send_to(DNS_QUERY, "10.43.0.10:53")?;
    let mut buffer = [0; 512];
    let length = socket.recv(&mut buffer)?;
    let answer = &buffer[..length];
    ensure!(answer.ends_with(&DATABASE_SERVICE.octets()), "the answer is {answer:?}");
    Ok(())
}
