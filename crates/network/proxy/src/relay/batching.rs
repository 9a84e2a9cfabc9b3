//! Lets the bytes of long one-way transfers gather, while several compete for a thread. One wake-up then moves many packets.
//!
//! A sender that waits for answers or window updates would stall at each delay, so any byte in the other direction ends it.
//! A transfer that has its thread alone is faster without it.

use std::cell::Cell;
use std::io;
use std::os::fd::{AsRawFd as _, RawFd};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use tokio::net::TcpStream;

/// After this many bytes without an answer, a transfer counts as one-way.
const ONE_WAY_BYTES: usize = 16 << 20;
const BATCH_BYTES: libc::c_int = 768 << 10;
const MAX_DELAY: Duration = Duration::from_millis(2);

thread_local! {
    /// The one-way transfer that this thread served last.
    static LAST_SENDER: Cell<RawFd> = const { Cell::new(-1) };
}

/// One direction's view of how many bytes each side has sent since the other last did.
#[derive(Clone, Copy)]
pub(super) struct UnansweredBytes<'a> {
    own: &'a AtomicUsize,
    opposite: &'a AtomicUsize,
}

impl<'a> UnansweredBytes<'a> {
    pub(super) fn for_both_directions([first, second]: &'a [AtomicUsize; 2]) -> [Self; 2] {
        [Self { own: first, opposite: second }, Self { own: second, opposite: first }]
    }

    pub(super) fn record(self, bytes: usize) {
        self.own.fetch_add(bytes, Ordering::Relaxed);
        self.opposite.store(0, Ordering::Relaxed);
    }

    pub(super) fn should_batch(self, sender: &TcpStream) -> bool {
        self.own.load(Ordering::Relaxed) >= ONE_WAY_BYTES
            && LAST_SENDER.replace(sender.as_raw_fd()) != sender.as_raw_fd()
    }
}

/// Waits for a whole batch, the end of the stream, or [`MAX_DELAY`]. Cancel safe.
pub(super) async fn wait_for_batch(sender: &TcpStream) -> io::Result<()> {
    set_low_water(sender, BATCH_BYTES)?;
    let _raised = RaisedLowWater(sender);
    tokio::time::timeout(MAX_DELAY, sender.readable()).await.unwrap_or(Ok(()))
}

struct RaisedLowWater<'a>(&'a TcpStream);

impl Drop for RaisedLowWater<'_> {
    /// The kernel then reports the bytes that have gathered.
    fn drop(&mut self) {
        if let Err(error) = set_low_water(self.0, 1) {
            tracing::warn!(%error, "cannot reset SO_RCVLOWAT");
        }
    }
}

#[allow(unsafe_code, reason = "nix has no SO_RCVLOWAT")]
fn set_low_water(socket: &TcpStream, bytes: libc::c_int) -> nix::Result<()> {
    let value = (&raw const bytes).cast();
    let length = size_of_val(&bytes) as libc::socklen_t;
    // SAFETY: the kernel reads `length` bytes at `value`, which outlives the call.
    let status =
        unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, length) };
    Errno::result(status).map(drop)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;
    use crate::relay::tests::pair;

    #[tokio::test]
    async fn only_competing_one_way_transfers_are_batched() {
        let (first, second) = pair().await;
        let counters = Default::default();
        let [upload, answers] = UnansweredBytes::for_both_directions(&counters);
        upload.record(ONE_WAY_BYTES);
        let turns = [&first, &first, &second, &first];
        assert_eq!(turns.map(|sender| upload.should_batch(sender)), [true, false, true, true]);
        answers.record(1);
        assert_eq!(turns.map(|sender| upload.should_batch(sender)), [false; 4]);
    }

    #[tokio::test]
    async fn a_last_byte_arrives_after_the_delay_or_a_cancellation() {
        for is_canceled in [false, true] {
            let (mut near, mut far) = pair().await;
            let mut waiting = Box::pin(wait_for_batch(&near));
            let first_poll = futures::poll!(&mut waiting);
            far.write_u8(7).await.expect("sent");
            if first_poll.is_pending() && !is_canceled {
                waiting.as_mut().await.expect("no error");
            }
            drop(waiting);
            let read = tokio::time::timeout(Duration::from_secs(30), near.read_u8()).await;
            assert_eq!(read.expect("in time").expect("a byte"), 7);
        }
    }
}
