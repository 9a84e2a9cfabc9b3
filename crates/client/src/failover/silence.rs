//! Ends a connection on which a master has become silent. Pings make a working master speak every second.
//!
//! A master that is only overloaded must not lose its clients again and again, because their handshakes and
//! lists would keep it overloaded. So the limit grows for a master that has exceeded it. Silence is counted
//! in ticks, so that a client that is stalled itself does not blame the master.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

const TICK: Duration = Duration::from_secs(1);
const FIRST_LIMIT_TICKS: u32 = 2;
const MAX_LIMIT_TICKS: u32 = 16;
/// After this long without a slow answer, a master has the first limit again.
const RECOVERY_TIME: Duration = Duration::from_secs(60);

/// How long one master may be silent. It outlives the connections to that master.
#[derive(Default)]
pub(crate) struct SilenceLimit(Mutex<Option<RaisedLimit>>);

#[derive(Clone, Copy)]
struct RaisedLimit {
    ticks: u32,
    until: Instant,
}

impl SilenceLimit {
    /// Records a silence, and returns whether it has reached the limit. If so, the limit doubles.
    fn record_silence(&self, silent_ticks: u32) -> bool {
        if silent_ticks < FIRST_LIMIT_TICKS {
            return false;
        }
        let (mut raised, now) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        let limit = raised.filter(|it| now < it.until).map_or(FIRST_LIMIT_TICKS, |it| it.ticks);
        let is_reached = silent_ticks >= limit;
        let ticks = if is_reached { MAX_LIMIT_TICKS.min(2 * limit) } else { limit };
        *raised = Some(RaisedLimit { ticks, until: now + RECOVERY_TIME });
        is_reached
    }
}

/// A stream that fails once nothing has arrived for too long.
pub(crate) struct SilenceGuard<S> {
    stream: S,
    limit: Arc<SilenceLimit>,
    silent_ticks: u32,
    next_tick: Pin<Box<Sleep>>,
}

impl<S> SilenceGuard<S> {
    pub(crate) fn new(stream: S, limit: Arc<SilenceLimit>) -> Self {
        Self { stream, limit, silent_ticks: 0, next_tick: Box::pin(sleep(TICK)) }
    }

    /// Counts the silence while an operation waits.
    fn guard<T>(&mut self, context: &mut Context<'_>, poll: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        while poll.is_pending() && self.next_tick.as_mut().poll(context).is_ready() {
            self.next_tick.as_mut().reset(Instant::now() + TICK);
            self.silent_ticks += 1;
            if self.limit.record_silence(self.silent_ticks) {
                let message = format!("no answer for {:?}", TICK * self.silent_ticks);
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, message)));
            }
        }
        poll
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SilenceGuard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let poll = Pin::new(&mut self.stream).poll_read(context, buffer);
        if poll.is_ready() {
            self.silent_ticks = 0;
            self.next_tick.as_mut().reset(Instant::now() + TICK);
        }
        self.guard(context, poll)
    }
}

/// Writes are guarded too, since HTTP/2 stops reading while it cannot send a ping.
impl<S: AsyncWrite + Unpin> AsyncWrite for SilenceGuard<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let poll = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.guard(context, poll)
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

    fn connect(limit: &Arc<SilenceLimit>) -> (SilenceGuard<DuplexStream>, DuplexStream) {
        let (client, master) = duplex(1);
        (SilenceGuard::new(client, limit.clone()), master)
    }

    async fn seconds_until_failure(limit: &Arc<SilenceLimit>) -> u64 {
        let ((mut client, _master), start) = (connect(limit), Instant::now());
        client.read_u8().await.expect_err("the master is silent");
        start.elapsed().as_secs()
    }

    async fn answer_after(limit: &Arc<SilenceLimit>, delay: Duration, answers: usize) {
        let (mut client, mut master) = connect(limit);
        for _ in 0..answers {
            let answer = sleep(delay).then(|()| master.write_u8(1));
            tokio::try_join!(answer, client.read_u8()).expect("the answer is in time");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_doubles_up_to_a_bound() {
        let limit = Arc::default();
        for expected in [2, 4, 8, 16, 16] {
            assert_eq!(seconds_until_failure(&limit).await, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_stays_raised_only_while_answers_are_slow() {
        let limit = Arc::default();
        assert_eq!(seconds_until_failure(&limit).await, 2);
        answer_after(&limit, Duration::from_millis(3500), 100).await;
        answer_after(&limit, Duration::from_millis(1500), 50).await;
        assert_eq!(seconds_until_failure(&limit).await, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_of_the_client_counts_as_one_tick() {
        let (mut client, mut master) = connect(&Arc::default());
        tokio::time::advance(Duration::from_secs(30)).await;
        let answer = sleep(Duration::from_millis(500)).then(|()| master.write_u8(7));
        assert_eq!(tokio::try_join!(answer, client.read_u8()).expect("the connection lives"), ((), 7));
    }

    #[tokio::test(start_paused = true)]
    async fn a_blocked_write_fails_too() {
        let (mut client, _master) = connect(&Arc::default());
        let error = client.write_all(b"more than fits").await.expect_err("nobody reads");
        assert_eq!(error.to_string(), "no answer for 2s");
    }
}
