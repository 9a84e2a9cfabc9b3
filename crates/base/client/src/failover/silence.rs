//! Ends a connection on which a master stays silent although it owes the answer to a ping or a handshake.
//!
//! A master that is only overloaded must not lose its clients again and again, because their handshakes and
//! lists would keep it overloaded. So the limit grows for a master that has exceeded it, which hyper's own timeout
//! for pings cannot do. Silence is counted in ticks, so that a client that is stalled itself does not blame the master.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use memchr::memmem;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep, timeout};

/// Also the shortest silence after which a ping is sent.
pub(super) const TICK: Duration = Duration::from_secs(1);
const FIRST_LIMIT_TICKS: u32 = 2;
const MAX_LIMIT_TICKS: u32 = 16;
/// After this long without a slow answer, a master has the first limit again.
const RECOVERY_TIME: Duration = Duration::from_secs(60);
/// The headers of HTTP/2's frame PING and of its acknowledgment (RFC 9113, section 6.7).
pub(super) const PING: &[u8] = &[0, 0, 8, 6, 0, 0, 0, 0, 0];
pub(super) const PONG: &[u8] = &[0, 0, 8, 6, 1, 0, 0, 0, 0];

/// How long one master may be silent. It outlives the connections to that master.
#[derive(Default)]
pub(super) struct SilenceLimit(Mutex<Option<RaisedLimit>>);

#[derive(Clone, Copy)]
struct RaisedLimit {
    ticks: u32,
    until: Instant,
}

impl SilenceLimit {
    /// Waits for the master's part of a handshake.
    pub(super) async fn wait_for<T>(&self, answer: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let mut answer = pin!(answer);
        let mut silent_ticks = 0;
        loop {
            if let Ok(outcome) = timeout(TICK, &mut answer).await {
                return outcome;
            }
            silent_ticks += 1;
            self.record_silence(silent_ticks)?;
        }
    }

    /// Fails if the silence has reached the limit, which then doubles.
    fn record_silence(&self, silent_ticks: u32) -> io::Result<()> {
        if silent_ticks < FIRST_LIMIT_TICKS {
            return Ok(());
        }
        let mut raised = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let limit = raised.filter(|it| now < it.until).map_or(FIRST_LIMIT_TICKS, |it| it.ticks);
        let is_reached = silent_ticks >= limit;
        let ticks = if is_reached { MAX_LIMIT_TICKS.min(2 * limit) } else { limit };
        *raised = Some(RaisedLimit { ticks, until: now + RECOVERY_TIME });
        match is_reached {
            true => Err(io::Error::new(
                io::ErrorKind::TimedOut,
                format!("no answer for {:?}", TICK * silent_ticks),
            )),
            false => Ok(()),
        }
    }
}

/// An HTTP/2 stream that fails once nothing has arrived for too long after a ping.
///
/// Silence alone proves nothing: hyper sends no ping while the application still reads what has arrived earlier.
/// Data may look like a ping by chance. Silence then counts too early, but only until a real ping is answered.
pub(super) struct SilenceGuard<S> {
    stream: S,
    limit: Arc<SilenceLimit>,
    awaits_pong: bool,
    silent_ticks: u32,
    next_tick: Pin<Box<Sleep>>,
}

impl<S> SilenceGuard<S> {
    pub(super) fn new(stream: S, limit: Arc<SilenceLimit>) -> Self {
        Self { stream, limit, awaits_pong: false, silent_ticks: 0, next_tick: Box::pin(sleep(TICK)) }
    }

    fn count_from(&mut self, silent_ticks: u32) {
        self.silent_ticks = silent_ticks;
        self.next_tick.as_mut().reset(Instant::now() + TICK);
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SilenceGuard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        let poll = Pin::new(&mut self.stream).poll_read(context, buffer);
        if self.awaits_pong && poll.is_ready() {
            self.awaits_pong = memmem::find(&buffer.filled()[start..], PONG).is_none();
            self.count_from(0);
        }
        while self.awaits_pong && self.next_tick.as_mut().poll(context).is_ready() {
            let silent_ticks = self.silent_ticks + 1;
            self.limit.record_silence(silent_ticks)?;
            self.count_from(silent_ticks);
        }
        poll
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for SilenceGuard<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if !self.awaits_pong && slices.iter().any(|slice| memmem::find(slice, PING).is_some()) {
            self.awaits_pong = true;
            self.count_from(1);
            // The next read starts the timer.
            context.waker().wake_by_ref();
        }
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

    use super::*;

    /// A client that has just sent a ping, and its master.
    async fn ping(limit: &Arc<SilenceLimit>) -> (SilenceGuard<DuplexStream>, DuplexStream) {
        let (client, master) = duplex(64);
        let mut client = SilenceGuard::new(client, limit.clone());
        client.write_all(PING).await.expect("there is room");
        (client, master)
    }

    async fn seconds_until_failure(limit: &Arc<SilenceLimit>) -> u64 {
        let (mut client, _master) = ping(limit).await;
        let start = Instant::now();
        client.read_u8().await.expect_err("the master is silent");
        start.elapsed().as_secs()
    }

    async fn send_after(
        delay_ms: u64,
        bytes: &[u8],
        ends: &mut (SilenceGuard<DuplexStream>, DuplexStream),
    ) -> io::Result<()> {
        let mut buffer = [0; 64];
        let answer = sleep(Duration::from_millis(delay_ms)).then(|()| ends.1.write_all(bytes));
        tokio::try_join!(answer, ends.0.read(&mut buffer)).map(drop)
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_doubles_up_to_a_bound() {
        let limit = Arc::<SilenceLimit>::default();
        let handshake = limit.wait_for(std::future::pending::<io::Result<()>>()).await;
        assert_eq!(handshake.expect_err("nobody answers").to_string(), "no answer for 2s");
        for after_the_ping in [3, 7, 15, 15] {
            assert_eq!(seconds_until_failure(&limit).await, after_the_ping);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_stays_raised_only_while_answers_are_slow() {
        let limit = Arc::default();
        assert_eq!(seconds_until_failure(&limit).await, 1);
        for delay_ms in [[2500; 150], [500; 150]].concat() {
            send_after(delay_ms, PONG, &mut ping(&limit).await).await.expect("the answer is in time");
        }
        assert_eq!(seconds_until_failure(&limit).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn silence_counts_only_until_the_ping_is_answered() {
        let mut ends = ping(&Arc::default()).await;
        send_after(0, PONG, &mut ends).await.expect("the answer is in time");
        send_after(600_000, b"data", &mut ends).await.expect("nothing was owed");
        ends.0.write_all(PING).await.expect("there is room");
        send_after(500, b"data", &mut ends).await.expect("the answer may follow other frames");
        send_after(2500, PONG, &mut ends).await.expect_err("it is still owed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_of_the_client_counts_as_one_tick() {
        let limit = Arc::default();
        seconds_until_failure(&limit).await;
        let mut ends = ping(&limit).await;
        tokio::time::advance(Duration::from_secs(30)).await;
        send_after(500, PONG, &mut ends).await.expect("the connection lives");
    }
}
