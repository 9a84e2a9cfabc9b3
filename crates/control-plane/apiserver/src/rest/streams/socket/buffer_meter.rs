//! Counts the buffers of a WebSocket against its tenant's share.
//!
//! The library collects a whole message before it hands it over, and its buffers never shrink. So a socket counts
//! with its largest message in each direction, and an incoming one counts while it arrives.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, ReadBuf};
use xebec_shares::SharePermit;

/// This much is part of the cost of any socket. It has room for the messages of most clients.
const FREE_BYTES: usize = 128 << 10;

/// The size of one socket's buffers. Beyond the share, its methods fail with [`io::ErrorKind::QuotaExceeded`].
#[derive(Clone)]
pub(super) struct BufferMeter(Arc<Mutex<BufferSizes>>);

struct BufferSizes {
    permit: SharePermit,
    /// What was read since the last whole message.
    arriving_bytes: usize,
    read_buffer_bytes: usize,
    write_buffer_bytes: usize,
}

impl BufferMeter {
    pub(super) fn new(permit: SharePermit) -> Self {
        let sizes = BufferSizes { permit, arriving_bytes: 0, read_buffer_bytes: 0, write_buffer_bytes: 0 };
        Self(Arc::new(Mutex::new(sizes)))
    }

    /// Notes that a message with data is whole.
    pub(super) fn end_message(&self) {
        self.sizes().arriving_bytes = 0;
    }

    /// Notes a ping or a pong. It may come between the frames of a message, which goes on counting.
    pub(super) fn skip_control_frame(&self, payload_bytes: usize) {
        const HEADER_BYTES: usize = 6;
        let mut sizes = self.sizes();
        sizes.arriving_bytes = sizes.arriving_bytes.saturating_sub(HEADER_BYTES + payload_bytes);
    }

    pub(super) fn count_sent(&self, message_bytes: usize) -> io::Result<()> {
        let mut sizes = self.sizes();
        if message_bytes <= sizes.write_buffer_bytes {
            return Ok(());
        }
        sizes.write_buffer_bytes = message_bytes;
        sizes.grow_permit()
    }

    fn count_read(&self, bytes: usize) -> io::Result<()> {
        let mut sizes = self.sizes();
        sizes.arriving_bytes += bytes;
        if sizes.arriving_bytes <= sizes.read_buffer_bytes {
            return Ok(());
        }
        sizes.read_buffer_bytes = sizes.arriving_bytes;
        sizes.grow_permit()
    }

    fn sizes(&self) -> MutexGuard<'_, BufferSizes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BufferSizes {
    fn grow_permit(&mut self) -> io::Result<()> {
        let bytes = self.read_buffer_bytes + self.write_buffer_bytes;
        if bytes <= FREE_BYTES {
            return Ok(());
        }
        self.permit.try_resize(bytes).map_err(|cause| io::Error::new(io::ErrorKind::QuotaExceeded, cause))
    }
}

/// The reading half of a connection, which tells a meter what arrives.
pub(super) struct MeteredReader<R> {
    pub(super) reader: R,
    pub(super) meter: BufferMeter,
}

impl<R: AsyncRead + Unpin> AsyncRead for MeteredReader<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let filled_before = buffer.filled().len();
        ready!(Pin::new(&mut self.reader).poll_read(context, buffer))?;
        Poll::Ready(self.meter.count_read(buffer.filled().len() - filled_before))
    }
}
