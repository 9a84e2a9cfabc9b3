//! Passes every socket of a running proxy to its successor, so that no client notices the replacement.
//!
//! ```text
//!   successor                           predecessor
//!   has its routes ── VERSION ────────► pauses its engines
//!                  ◄─ their state ─────
//!                  ── RECEIVED ───────► without it: resumes
//!   resumes        ◄─ COMMITTED ─────── exits
//! ```
//!
//! Only one of the two ever uses a socket after the pause. They meet at an abstract Unix socket, which belongs to the node's network
//! namespace. Both must be of the same user.

mod records;

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::sys::socket::{getsockopt, sockopt};
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixListener;

use crate::engine::EngineState;

const SOCKET_NAME: &str = "\0xebec-proxy";
/// The newest form of the records that a successor reads. It must read the earlier ones too.
const VERSION: u8 = 1;
const RECEIVED: u8 = b'R';
const COMMITTED: u8 = b'C';
/// How long clients wait for a successor that is stuck.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Far shorter: a successor that retries while nobody listens takes its predecessor for dead.
const LISTEN_RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How many retries must find nobody. After a failed handover, a predecessor listens again only once it has resumed.
const UNANSWERED_RETRIES: usize = 3;

/// Waits for a successor, and then frees the name for it.
pub(crate) async fn wait_for_successor() -> UnixStream {
    let mut has_warned = false;
    loop {
        match accept_successor().await {
            Ok(stream) => return stream,
            Err(_) if has_warned => {}
            Err(error) => tracing::warn!(%error, "cannot listen for a successor; retrying"),
        }
        has_warned = true;
        tokio::time::sleep(LISTEN_RETRY_INTERVAL).await;
    }
}

async fn accept_successor() -> io::Result<UnixStream> {
    let listener = UnixListener::bind(SOCKET_NAME)?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        if check_user(&stream).is_ok()
            && matches!(tokio::time::timeout(STEP_TIMEOUT, stream.read_u8()).await, Ok(Ok(VERSION..)))
        {
            return stream.into_std();
        }
    }
}

/// After an error, the engines still belong to the caller.
pub(crate) fn send(mut successor: UnixStream, engines: &[EngineState]) -> io::Result<()> {
    set_timeouts(&successor)?;
    records::write(&successor, engines)?;
    expect(&successor, RECEIVED)?;
    successor.write_all(&[COMMITTED])
}

/// Takes the engines of the running proxy, if there is one. It retries for as long as that proxy lives, because two
/// proxies would replace each other's table again and again.
pub(crate) async fn receive(retry_interval: Duration) -> Vec<EngineState> {
    let mut retries = 0;
    loop {
        match connect_to_predecessor() {
            Ok(predecessor) => {
                let received = tokio::task::spawn_blocking(|| receive_from(predecessor)).await;
                match received.unwrap_or_else(|error| Err(error.into())) {
                    Ok(engines) => return engines,
                    Err(error) => tracing::warn!(%error, "the handover failed; retrying"),
                }
                retries = UNANSWERED_RETRIES;
            }
            Err(_) if retries > 1 => retries -= 1,
            Err(error) => {
                if error.kind() != ErrorKind::ConnectionRefused {
                    tracing::warn!(%error, "another program holds the socket for handovers");
                }
                return Vec::new();
            }
        }
        tokio::time::sleep(retry_interval).await;
    }
}

fn connect_to_predecessor() -> io::Result<UnixStream> {
    // Without blocking: somebody else may hold the name, and never accept.
    let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
    socket.connect(&SockAddr::unix(SOCKET_NAME)?)?;
    check_user(&socket).map(|()| socket.into())
}

fn receive_from(mut predecessor: UnixStream) -> io::Result<Vec<EngineState>> {
    set_timeouts(&predecessor)?;
    predecessor.write_all(&[VERSION])?;
    let engines = records::read(&predecessor)?;
    predecessor.write_all(&[RECEIVED])?;
    expect(&predecessor, COMMITTED).map(|()| engines)
}

fn check_user(stream: &impl std::os::fd::AsFd) -> io::Result<()> {
    let is_same = getsockopt(stream, sockopt::PeerCredentials)?.uid() == nix::unistd::geteuid().as_raw();
    if is_same { Ok(()) } else { Err(ErrorKind::PermissionDenied.into()) }
}

fn set_timeouts(stream: &UnixStream) -> io::Result<()> {
    stream.set_nonblocking(false)?;
    stream.set_read_timeout(Some(STEP_TIMEOUT))?;
    stream.set_write_timeout(Some(STEP_TIMEOUT))
}

fn expect(mut stream: &UnixStream, expected: u8) -> io::Result<()> {
    let mut byte = [0];
    stream.read_exact(&mut byte)?;
    if byte == [expected] { Ok(()) } else { Err(ErrorKind::InvalidData.into()) }
}
