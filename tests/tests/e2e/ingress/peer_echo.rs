//! A server that tells its clients their address, in any network namespace of the demo.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use nix::sched::{CloneFlags, setns};
use xebec_tests::processes::pids_with_command_line;
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The network of a node or a pod.
pub(crate) struct NetworkNamespace(File);

impl NetworkNamespace {
    pub(crate) fn for_node(name: &str) -> Self {
        Self(File::open(format!("/run/netns/xeb-{name}")).expect("the node has a namespace"))
    }

    /// Waits for the pod that runs this command line.
    pub(crate) fn for_pod(command_line: &[u8]) -> Self {
        eventually("the pod's process", TIMEOUT, || {
            let pid = pids_with_command_line(command_line).pop().context("it does not run")?;
            Ok(Self(File::open(format!("/proc/{pid}/ns/net"))?))
        })
    }

    pub(crate) fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let enter_and_work = || {
            setns(&self.0, CloneFlags::CLONE_NEWNET).expect("the thread enters the namespace");
            work()
        };
        thread::scope(|scope| scope.spawn(enter_and_work).join().expect("the thread does not panic"))
    }

    /// Serves TCP and UDP on `port` while `test` runs.
    pub(crate) fn serve_during(&self, port: u16, test: impl FnOnce()) {
        let listener = self.run(|| TcpListener::bind(("0.0.0.0", port))).expect("the port is free");
        let socket = self.run(|| UdpSocket::bind(("0.0.0.0", port))).expect("the port is free");
        listener.set_nonblocking(true).expect("the option is set");
        socket.set_read_timeout(Some(POLL_INTERVAL)).expect("the option is set");
        let done = AtomicBool::new(false);
        thread::scope(|scope| {
            let _stop = StopOnDrop(&done);
            scope.spawn(|| {
                // A client may have given up, so errors do not count.
                while !done.load(Ordering::Relaxed) {
                    let _ = listener.accept().and_then(|(mut stream, peer)| write!(stream, "{}", peer.ip()));
                    let _ = socket
                        .recv_from(&mut [0])
                        .and_then(|(_, peer)| socket.send_to(peer.ip().to_string().as_bytes(), peer));
                }
            });
            test();
        });
    }
}

/// The client's address as the server at `address` sees it.
pub(crate) fn tcp_peer(address: &str) -> Result<String> {
    let mut stream = TcpStream::connect_timeout(&address.parse()?, ATTEMPT_TIMEOUT)?;
    stream.set_read_timeout(Some(ATTEMPT_TIMEOUT))?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

/// Like [`tcp_peer`], over UDP.
pub(crate) fn udp_peer(address: &str) -> Result<String> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    socket.connect(address)?;
    socket.set_read_timeout(Some(ATTEMPT_TIMEOUT))?;
    socket.send(b"?")?;
    let mut answer = [0; 64];
    let length = socket.recv(&mut answer)?;
    Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
}
