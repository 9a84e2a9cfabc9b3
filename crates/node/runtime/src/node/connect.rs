//! Connects to a port in a pod through the pod's loopback interface. This reaches servers that
//! listen only on 127.0.0.1, and is not subject to network policies. Also opens and lists sockets in a pod's network.

use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use socket2::{Domain, Socket, Type};
use tokio::net::{TcpSocket, UdpSocket};
use tokio::sync::oneshot;
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::list_host_sockets;
use xebec_netlink::nftables::matches::{TCP, UDP};
use xebec_shares::{SharedLimit, TenantShare};

use super::NodeRuntime;
use super::sandboxes::live_identity;
use crate::shim::protocol::{CONFIG, ShimConfig, read_json};
use crate::{RuntimeError, WaitingSockets};

/// The maximum number of concurrent connection attempts. Each one uses a thread.
const MAX_CONCURRENT_CONNECTS: usize = 64;
/// The timeout of a connection attempt. It only matters if the server's backlog is full.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn attempt_limit() -> SharedLimit {
    SharedLimit::new("connection attempts into pods", MAX_CONCURRENT_CONNECTS, TenantShare::Half)
}

impl NodeRuntime {
    pub(super) async fn connect_inside(
        &self,
        uid: &str,
        ip: Option<IpAddr>,
        port: u16,
    ) -> Result<tokio::net::TcpStream, RuntimeError> {
        let connected = self.run_inside(uid, move || connect(ip, port)).await;
        let stream = connected.and_then(|stream| {
            stream.set_nodelay(true)?;
            stream.set_nonblocking(true)?;
            tokio::net::TcpStream::from_std(stream)
        });
        stream.map_err(|source| RuntimeError::Connect { port, source })
    }

    pub(super) async fn open_inside(
        &self,
        uid: &str,
        family: IpFamily,
    ) -> Result<(TcpSocket, UdpSocket), RuntimeError> {
        let open =
            move |kind: Type| Socket::new(family.pick(Domain::IPV4, Domain::IPV6), kind.nonblocking(), None);
        let opened = self.run_inside(uid, move || Ok((open(Type::STREAM)?, open(Type::DGRAM)?))).await;
        let sockets = opened.and_then(|(tcp, udp)| {
            Ok((TcpSocket::from_std_stream(tcp.into()), UdpSocket::from_std(udp.into())?))
        });
        sockets.map_err(|error| RuntimeError::io("opening a socket in the pod", error))
    }

    /// The pod may have changed the file itself.
    pub(super) fn stored_resolv_conf(&self, uid: &str) -> String {
        read_json::<ShimConfig>(&self.run_dir(uid).join(CONFIG))
            .and_then(|config| config.spec.resolv_conf)
            .unwrap_or_else(crate::host_resolv_conf)
    }

    /// Uses a separate thread, since that stays in the pod's network namespace until it exits.
    pub(super) async fn run_inside<T: Send + 'static>(
        &self,
        uid: &str,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let namespace = self.require_sandbox(uid).map_err(io::Error::other)?.namespace;
        let _permit = self.shared.connecting.take(&namespace, 1).await;
        let dir = self.run_dir(uid);
        let (done, outcome) = oneshot::channel();
        std::thread::Builder::new()
            .name("pod-connect".into())
            .spawn(move || drop(done.send(enter(&dir).and_then(|()| work()))))?;
        outcome.await.unwrap_or_else(|_| Err(io::Error::other("the thread died")))
    }
}

/// Of the network namespace that the thread is in.
pub(super) fn list_waiting_sockets() -> io::Result<WaitingSockets> {
    let tcp = list_host_sockets(TCP).map_err(io::Error::other)?;
    // A kernel may have `tcp_diag` and lack `udp_diag`.
    let udp = list_host_sockets(UDP).unwrap_or_default();
    Ok(WaitingSockets { tcp, udp })
}

fn enter(dir: &Path) -> io::Result<()> {
    let gone = || io::Error::new(io::ErrorKind::NotFound, "the pod is gone");
    let shim = live_identity(dir).ok_or_else(gone)?;
    let namespace = File::open(format!("/proc/{}/ns/net", shim.pid))?;
    // Check again: the process id may have been reused before the namespace was opened.
    live_identity(dir).ok_or_else(gone)?;
    Ok(setns(&namespace, CloneFlags::CLONE_NEWNET)?)
}

/// Connects to `ip`, or else to loopback, first with IPv4.
fn connect(ip: Option<IpAddr>, port: u16) -> io::Result<TcpStream> {
    let to = |ip: IpAddr| TcpStream::connect_timeout(&SocketAddr::new(ip, port), CONNECT_TIMEOUT);
    if let Some(ip) = ip {
        return to(ip);
    }
    // The IPv4 error is the more familiar one.
    to(Ipv4Addr::LOCALHOST.into()).or_else(|error| to(Ipv6Addr::LOCALHOST.into()).map_err(|_| error))
}
