//! A timeout for clients that accept no data. Without it, a client that requests a large response
//! and never reads would keep its connection, and one to an endpoint, forever.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep};

/// How long a client may accept nothing.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout of one connection.
#[derive(Debug, Default)]
pub(crate) struct WriteTimeout {
    /// Created at the first blocked write and then reused, as large responses block often.
    timer: Option<Pin<Box<Sleep>>>,
    is_blocked: bool,
}

impl WriteTimeout {
    /// Passes on the result of a write. Returns an error if writes were blocked for too long.
    pub(crate) fn check<T>(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.is_blocked = false;
            return written;
        }
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(SEND_TIMEOUT)));
        if !std::mem::replace(&mut self.is_blocked, true) {
            timer.as_mut().reset(Instant::now() + SEND_TIMEOUT);
        }
        ready!(timer.as_mut().poll(context));
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client stopped reading")))
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::io::AsyncWriteExt as _;
    use tokio::net::{TcpListener, TcpStream};
    use tokio::time::{advance, timeout};

    use super::*;
    use crate::downstream::transport::Transport;
    use crate::guard::RequestGuard;

    #[tokio::test(start_paused = true)]
    async fn the_timeout_restarts_after_each_write() {
        let mut write_timeout = WriteTimeout::default();
        let mut outcomes = Vec::new();
        for (after, is_accepted) in
            [(0, false), (59, false), (0, true), (0, false), (59, false), (2, false), (0, false)]
        {
            advance(Duration::from_secs(after)).await;
            let checked = poll_fn(|context| {
                let written = if is_accepted { Poll::Ready(Ok(())) } else { Poll::Pending };
                Poll::Ready(write_timeout.check(context, written))
            });
            outcomes.push(match checked.await {
                Poll::Pending => "pending",
                Poll::Ready(Ok(())) => "written",
                Poll::Ready(Err(_)) => "timed out",
            });
        }
        assert_eq!(
            outcomes,
            ["pending", "pending", "written", "pending", "pending", "timed out", "timed out"]
        );
    }

    /// The paused clock advances while all tasks wait.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_accepts_nothing_times_out() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let client = TcpStream::connect(address).await.expect("the server is listening");
        let (stream, _) = listener.accept().await.expect("a client");
        let mut guard = RequestGuard::new(Transport::Left(stream));
        let sent = async {
            loop {
                if let Err(error) = guard.write_all(&[0; 4096]).await {
                    return error;
                }
            }
        };
        let error = timeout(2 * SEND_TIMEOUT, sent).await.expect("the write times out");
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        drop(client);
    }
}
