//! Connects to a port in a pod through the pod's loopback interface. This reaches servers that
//! listen only on 127.0.0.1, and is not subject to network policies.

use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use tokio::sync::oneshot;

use super::NodeRuntime;
use super::sandboxes::live_identity;
use crate::RuntimeError;

/// The maximum number of concurrent connection attempts. Each one uses a thread.
pub(super) const MAX_CONCURRENT_CONNECTS: usize = 32;
/// The timeout of a connection attempt. It only matters if the server's backlog is full.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

impl NodeRuntime {
    pub(super) async fn connect_inside(
        &self,
        uid: &str,
        ip: Option<IpAddr>,
        port: u16,
    ) -> Result<tokio::net::TcpStream, RuntimeError> {
        let _permit = self.shared.connecting.acquire().await.expect("semaphore is never closed");
        let dir = self.run_dir(uid);
        let (done, connected) = oneshot::channel();
        // A separate thread, since it stays in the pod's network namespace until it exits.
        let connect = move || drop(done.send(connect(&dir, ip, port)));
        let thread = std::thread::Builder::new().name("pod-connect".into()).spawn(connect);
        thread.map_err(|error| RuntimeError::io("creating a thread", error))?;
        let connected = connected.await.unwrap_or_else(|_| Err(io::Error::other("the thread died")));
        let stream = connected.and_then(|stream| {
            stream.set_nodelay(true)?;
            stream.set_nonblocking(true)?;
            tokio::net::TcpStream::from_std(stream)
        });
        stream.map_err(|source| RuntimeError::Connect { port, source })
    }
}

/// Enters the pod's network namespace and connects to `ip`, or else to loopback, first with IPv4.
fn connect(dir: &Path, ip: Option<IpAddr>, port: u16) -> io::Result<TcpStream> {
    let gone = || io::Error::new(io::ErrorKind::NotFound, "the pod is gone");
    let shim = live_identity(dir).ok_or_else(gone)?;
    let namespace = File::open(format!("/proc/{}/ns/net", shim.pid))?;
    // Check again: the process id may have been reused before the namespace was opened.
    live_identity(dir).ok_or_else(gone)?;
    setns(&namespace, CloneFlags::CLONE_NEWNET)?;
    let to = |ip: IpAddr| TcpStream::connect_timeout(&SocketAddr::new(ip, port), CONNECT_TIMEOUT);
    if let Some(ip) = ip {
        return to(ip);
    }
    // The IPv4 error is the more familiar one.
    to(Ipv4Addr::LOCALHOST.into()).or_else(|error| to(Ipv6Addr::LOCALHOST.into()).map_err(|_| error))
}
