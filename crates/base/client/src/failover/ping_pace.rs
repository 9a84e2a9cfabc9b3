//! How long a connection stays silent before the client pings its master. The master names that time in each
//! bookmark: pings of each second would be most of the work of a large cluster, and of an idle host.
//!
//! hyper fixes that interval when it connects. So it gets a timer that runs late by the difference.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use hyper::rt::{Sleep, Timer};
use hyper_util::rt::TokioTimer;

use crate::failover::silence::TICK;

/// A master that hangs is noticed so much later at most.
const MAX_INTERVAL: Duration = Duration::from_secs(10);

/// The timer of a client's connections. Clones share their pace.
#[derive(Clone, Debug, Default)]
pub(crate) struct PingPace {
    delay_ms: Arc<AtomicU64>,
}

impl PingPace {
    /// Applies from the next ping on. It is [`TICK`] at first, and at least that.
    pub(crate) fn set_seconds(&self, seconds: u32) {
        let interval = Duration::from_secs(seconds.into()).min(MAX_INTERVAL);
        let delay_ms = interval.saturating_sub(TICK).as_millis().try_into().unwrap_or(u64::MAX);
        self.delay_ms.store(delay_ms, Ordering::Relaxed);
    }
}

impl Timer for PingPace {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        let delay = Duration::from_millis(self.delay_ms.load(Ordering::Relaxed));
        TokioTimer::new().sleep_until(deadline + delay)
    }

    fn now(&self) -> Instant {
        TokioTimer::new().now()
    }
}

#[cfg(test)]
mod tests {
    use memchr::memmem;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

    use super::*;
    use crate::failover::http2_connection::Http2Connection;
    use crate::failover::silence::{PING, PONG};

    const EMPTY_SETTINGS: &[u8] = &[0, 0, 0, 4, 0, 0, 0, 0, 0];

    /// Waits for a ping, answers it, and returns the seconds that it has waited.
    async fn answer_ping(master: &mut DuplexStream) -> u64 {
        let started_at = tokio::time::Instant::now();
        let mut received = Vec::new();
        loop {
            master.read_buf(&mut received).await.expect("the client writes");
            if let Some(start) = memmem::find(&received, PING) {
                let payload = &received[start + PING.len()..][..8];
                master.write_all(&[PONG, payload].concat()).await.expect("the client reads");
                return started_at.elapsed().as_secs();
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_open_connection_follows_the_pace() {
        let (stream, mut master) = tokio::io::duplex(4096);
        let server = "http://127.0.0.1:1".parse().expect("a server");
        let pace = PingPace::default();
        let _connection = Http2Connection::open(stream, &server, "test", pace.clone()).await.expect("opens");
        master.write_all(EMPTY_SETTINGS).await.expect("the client reads");
        let mut silences = vec![answer_ping(&mut master).await];
        for seconds in [4, u32::MAX, 0] {
            pace.set_seconds(seconds);
            silences.push(answer_ping(&mut master).await);
        }
        assert_eq!(silences, [1, 4, 10, 1]);
    }
}
