//! Relays bytes between two connections until both directions have ended.
//!
//! Small amounts are copied through a buffer on the stack. When that buffer fills up, the relay
//! switches to `splice(2)`, which copies nothing, until a burst is small again. An idle connection
//! holds no buffer.

mod batching;
pub(crate) mod dead_peer;
pub(crate) mod socket_state;
mod unsent_bytes;

use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Poll, ready};
use std::time::Duration;

use futures::future::{Either, select};
use nix::fcntl::{SpliceFFlags, splice};
use nix::sys::socket::{Shutdown, shutdown};
use tokio::io::{AsyncRead, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::ReadHalf;

use self::batching::UnansweredBytes;
pub(crate) use self::unsent_bytes::UnsentBytes;
use crate::forward::reset;
use crate::pipe_pool::{PIPE_BYTES, PipePool};

/// Up to this size data is copied, above it is spliced.
const COPY_BYTES: usize = 8 * 1024;
/// How many splices to do before other tasks may run.
const SPLICES_PER_TURN: usize = 32;
const SPLICE_FLAGS: SpliceFFlags = SpliceFFlags::SPLICE_F_MOVE.union(SpliceFFlags::SPLICE_F_NONBLOCK);
/// How long the last bytes of a side that has reset may wait for the other.
const LAST_BYTES_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a client must be quiet after its endpoint has closed, before its connection may have to make room.
const ABANDONED_AFTER: Duration = Duration::from_millis(500);

/// A value for each direction of a connection.
#[derive(Default)]
pub(crate) struct BothDirections<T> {
    pub(crate) for_endpoint: T,
    pub(crate) for_client: T,
}

/// Relays until both sides have closed their direction. The end of one direction is forwarded as a
/// half-close and leaves the other open. Cancel safe: a later call goes on with the same `unsent`.
///
/// Some clients never close, whatever their endpoint does. Their connections end early while `is_room_needed`.
///
/// # Errors
/// The first failure. Neither connection is usable then.
pub(crate) async fn relay(
    client: &mut TcpStream,
    endpoint: &mut TcpStream,
    unsent: &mut BothDirections<UnsentBytes>,
    pipes: &PipePool,
    is_room_needed: impl Fn() -> bool,
) -> io::Result<()> {
    let (from_client, to_client) = client.split();
    let (from_endpoint, to_endpoint) = endpoint.split();
    let BothDirections { for_endpoint, for_client } = unsent;
    let ended = AtomicBool::new(false);
    let counters = Default::default();
    let [uploaded, downloaded] = UnansweredBytes::for_both_directions(&counters);
    let requests =
        pin!(relay_direction(from_client, to_endpoint.as_ref(), for_endpoint, pipes, &ended, uploaded));
    let responses =
        pin!(relay_direction(from_endpoint, to_client.as_ref(), for_client, pipes, &ended, downloaded));
    let (error, receiver, other) = match select(requests, responses).await {
        Either::Left((Ok(()), responses)) => return responses.await,
        Either::Right((Ok(()), requests)) => {
            let dismissal =
                Box::pin(dismiss_if_abandoned(to_client.as_ref(), to_endpoint.as_ref(), is_room_needed));
            return select(requests, dismissal).await.factor_first().0;
        }
        Either::Left((Err(error), responses)) => (error, to_endpoint.as_ref(), responses),
        Either::Right((Err(error), requests)) => (error, to_client.as_ref(), requests),
    };
    // A server that refuses an upload answers and then resets. The answer must come first.
    if receiver.peer_addr().is_err() {
        ended.store(true, Ordering::Relaxed);
        let _ = Box::pin(tokio::time::timeout(LAST_BYTES_TIMEOUT, other)).await;
    }
    Err(error)
}

/// Returns when a connection that its endpoint has closed must end. The client can still read the whole answer, but the
/// endpoint must not take what it has got for complete.
async fn dismiss_if_abandoned(
    client: &TcpStream,
    endpoint: &TcpStream,
    is_room_needed: impl Fn() -> bool,
) -> io::Result<()> {
    loop {
        tokio::time::sleep(ABANDONED_AFTER).await;
        // A client is also quiet while a slow endpoint holds its upload back.
        if is_room_needed()
            && socket_state::time_without_data(client)? >= ABANDONED_AFTER
            && socket_state::has_taken_all(endpoint)?
        {
            tracing::debug!("ending a half-closed connection to make room");
            reset(endpoint);
            return Ok(());
        }
    }
}

/// `ended` is set when one direction has ended. The end of the second needs no half-close, as both
/// connections close then.
async fn relay_direction(
    mut from: ReadHalf<'_>,
    to: &TcpStream,
    unsent: &mut UnsentBytes,
    pipes: &PipePool,
    ended: &AtomicBool,
    unanswered: UnansweredBytes<'_>,
) -> io::Result<()> {
    unsent.flush(to).await?;
    unsent.pipe = None;
    let mut bulk = false;
    loop {
        let burst = if bulk {
            if unanswered.should_batch(from.as_ref()) {
                Box::pin(batching::wait_for_batch(from.as_ref())).await?;
            }
            from.as_ref().readable().await?;
            splice_burst(from.as_ref(), to, unsent, pipes).await?
        } else {
            match copy_available(&mut from, to).await? {
                CopyOutcome::Complete => SpliceOutcome::default(),
                CopyOutcome::Closed => SpliceOutcome { moved: 0, closed: true },
                CopyOutcome::Partial(rest) => {
                    *unsent = rest.into();
                    unsent.flush(to).await?;
                    SpliceOutcome::default()
                }
                CopyOutcome::Burst => splice_burst(from.as_ref(), to, unsent, pipes).await?,
            }
        };
        bulk = burst.moved > COPY_BYTES;
        unanswered.record(burst.moved);
        if burst.closed {
            return match ended.swap(true, Ordering::Relaxed) {
                true => Ok(()),
                false => forward_half_close(to),
            };
        }
    }
}

/// Sends FIN. The other direction stays open.
fn forward_half_close(to: &TcpStream) -> io::Result<()> {
    match shutdown(to.as_raw_fd(), Shutdown::Write) {
        Ok(()) | Err(nix::Error::ENOTCONN) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

enum CopyOutcome {
    Complete,
    /// The rest, which the receiver did not accept at once.
    Partial(Vec<u8>),
    /// Everything, and the buffer was full: more data is likely.
    Burst,
    Closed,
}

/// Waits for bytes and copies them. The buffer is on the stack of one poll, so that it exists only
/// while it holds data.
async fn copy_available(from: &mut ReadHalf<'_>, to: &TcpStream) -> io::Result<CopyOutcome> {
    std::future::poll_fn(|context| {
        let mut storage = [MaybeUninit::uninit(); COPY_BYTES];
        let mut buffer = ReadBuf::uninit(&mut storage);
        ready!(Pin::new(&mut *from).poll_read(context, &mut buffer))?;
        Poll::Ready(forward(buffer.filled(), to))
    })
    .await
}

fn forward(bytes: &[u8], to: &TcpStream) -> io::Result<CopyOutcome> {
    if bytes.is_empty() {
        return Ok(CopyOutcome::Closed);
    }
    let written = match to.try_write(bytes) {
        Ok(written) => written,
        Err(error) if error.kind() == ErrorKind::WouldBlock => 0,
        Err(error) => return Err(error),
    };
    Ok(match written == bytes.len() {
        false => CopyOutcome::Partial(bytes[written..].to_vec()),
        true if written == COPY_BYTES => CopyOutcome::Burst,
        true => CopyOutcome::Complete,
    })
}

/// What one burst moved.
#[derive(Clone, Copy, Debug, Default)]
struct SpliceOutcome {
    moved: usize,
    closed: bool,
}

/// Splices until the sender has nothing more for now. Without a pipe, when no file descriptors are
/// left, it moves nothing and the caller copies instead.
async fn splice_burst(
    from: &TcpStream,
    to: &TcpStream,
    unsent: &mut UnsentBytes,
    pipes: &PipePool,
) -> io::Result<SpliceOutcome> {
    let mut burst = SpliceOutcome::default();
    unsent.pipe = pipes.take().ok();
    for turn in 1.. {
        let Some(pipe) = &mut unsent.pipe else { break };
        let filled = from.try_io(Interest::READABLE, || {
            Ok(splice(from, None, pipe.write_end(), None, PIPE_BYTES, SPLICE_FLAGS)?)
        });
        match filled {
            Ok(0) => {
                burst.closed = true;
                break;
            }
            Ok(moved) => {
                pipe.pending = moved;
                burst.moved = burst.moved.saturating_add(moved);
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) => return Err(error),
        }
        unsent.flush(to).await?;
        if turn % SPLICES_PER_TURN == 0 {
            tokio::task::yield_now().await;
        }
    }
    unsent.pipe = None;
    Ok(burst)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    pub(super) async fn pair() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let address = listener.local_addr().expect("bound");
        let (near, far) = tokio::join!(TcpStream::connect(address), listener.accept());
        (near.expect("connected"), far.expect("accepted").0)
    }

    /// Sends 3 MiB each way at once, then half-closes: everything arrives, and the other direction
    /// stays open until its own end.
    #[tokio::test]
    async fn bytes_arrive_in_both_directions_and_a_half_close_is_passed_on() {
        check_relay(PipePool::new(8)).await;
    }

    #[tokio::test]
    async fn bytes_arrive_when_no_pipe_is_available() {
        check_relay(PipePool::new(0)).await;
    }

    #[tokio::test]
    async fn a_client_that_never_closes_makes_room_and_keeps_its_answer() {
        let (mut client, mut a) = pair().await;
        let (mut b, mut server) = pair().await;
        server.write_all(b"503").await.expect("answered");
        server.shutdown().await.expect("half-closed");
        relay(&mut a, &mut b, &mut Default::default(), &PipePool::new(0), || true).await.expect("dismissed");
        drop((a, b));
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.expect("a clean end");
        assert_eq!(answer, "503");
        assert_eq!(server.read(&mut [0]).await.expect_err("no clean end").kind(), ErrorKind::ConnectionReset);
    }

    #[tokio::test]
    async fn an_upload_that_its_endpoint_holds_back_does_not_make_room() {
        let (mut client, mut a) = pair().await;
        let (mut b, mut server) = pair().await;
        server.shutdown().await.expect("half-closed");
        let upload = vec![7; 64 << 20];
        let (checks, mut seen_checks) = tokio::sync::watch::channel(0);
        let is_room_needed = || {
            checks.send_modify(|count| *count += 1);
            *checks.borrow() <= 3
        };
        let relaying = async {
            relay(&mut a, &mut b, &mut Default::default(), &PipePool::new(0), is_room_needed)
                .await
                .expect("relayed");
            drop((a, b));
        };
        let sending = async {
            client.write_all(&upload).await.expect("sent");
            client.shutdown().await.expect("half-closed");
        };
        let receiving = async {
            seen_checks.wait_for(|count| *count >= 3).await.expect("checked");
            tokio::io::copy(&mut server, &mut tokio::io::sink()).await.expect("received")
        };
        let ((), (), received_bytes) = tokio::join!(sending, relaying, receiving);
        assert_eq!(received_bytes, upload.len() as u64);
    }

    async fn check_relay(pipes: PipePool) {
        let (client, mut a) = pair().await;
        let (mut b, server) = pair().await;
        let relayed =
            tokio::spawn(
                async move { relay(&mut a, &mut b, &mut Default::default(), &pipes, || false).await },
            );
        let data: Vec<u8> = (0..3 << 20).map(|i: u32| i.to_le_bytes()[1]).collect();
        let answer: Vec<u8> = data.iter().rev().copied().collect();
        let (mut client_read, mut client_write) = client.into_split();
        let (mut server_read, mut server_write) = server.into_split();
        let sent = data.clone();
        let sending = tokio::spawn(async move {
            client_write.write_all(&sent).await.expect("sent");
            client_write.shutdown().await.expect("half-closed");
        });
        let answered = answer.clone();
        let serving = tokio::spawn(async move {
            let mut received = Vec::new();
            server_read.read_to_end(&mut received).await.expect("received");
            server_write.write_all(&answered).await.expect("answered");
            received
        });
        let mut received = Vec::new();
        client_read.read_to_end(&mut received).await.expect("received");
        sending.await.expect("sent");
        assert!(serving.await.expect("served") == data && received == answer);
        relayed.await.expect("joined").expect("relayed");
    }
}
