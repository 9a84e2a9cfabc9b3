//! A batch of received datagrams, which the caller replies to or forwards.
//!
//! Sending never blocks and queues nothing: what a socket does not accept is lost, as UDP allows.

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};

use super::syscalls::{self, BATCH_SIZE, ControlBuffer, DatagramAddresses, ReceivedDatagram};

/// The size limit of a segmented message.
const MAX_SEGMENTED_BYTES: usize = 60_000;
/// The size limit of a segment. The kernel does not fragment segments.
const MAX_SEGMENT_BYTES: usize = 1_400;

/// Reusable receive buffers. Only pages that datagrams have touched take memory.
///
/// Indices refer to the datagrams of the last receive call. Any other index causes a panic.
pub struct DatagramBatch {
    buffers: Vec<u8>,
    datagrams: [ReceivedDatagram; BATCH_SIZE],
    count: usize,
}

impl DatagramBatch {
    /// Creates a batch for datagrams of up to `max_datagram_bytes`. Longer ones are received with an
    /// empty payload.
    #[must_use]
    pub fn new(max_datagram_bytes: usize) -> Self {
        let buffers = vec![0; BATCH_SIZE * max_datagram_bytes];
        Self { buffers, datagrams: [ReceivedDatagram::EMPTY; BATCH_SIZE], count: 0 }
    }

    /// Waits for one datagram, and also takes those that are already queued. Returns their number.
    ///
    /// # Errors
    /// The socket's error; `WouldBlock` if nothing arrives before its read timeout.
    pub fn receive(&mut self, socket: impl AsFd) -> io::Result<usize> {
        self.fill(socket.as_fd(), libc::MSG_WAITFORONE, &mut [])
    }

    /// Takes the queued datagrams and their original destinations without blocking. Returns their
    /// number.
    ///
    /// # Errors
    /// The socket's error; `WouldBlock` if nothing is queued.
    pub fn try_receive(&mut self, socket: impl AsFd) -> io::Result<usize> {
        self.fill(socket.as_fd(), libc::MSG_DONTWAIT, &mut [ControlBuffer::default(); BATCH_SIZE])
    }

    fn fill(
        &mut self,
        socket: BorrowedFd<'_>,
        flags: libc::c_int,
        controls: &mut [ControlBuffer],
    ) -> io::Result<usize> {
        // An error leaves the batch empty.
        self.count = 0;
        self.count = syscalls::receive(socket, flags, &mut self.buffers, controls, &mut self.datagrams)?;
        Ok(self.count)
    }

    /// The content of a datagram.
    #[inline]
    #[must_use]
    pub fn payload(&self, index: usize) -> &[u8] {
        let length = usize::from(self.datagrams[..self.count][index].length);
        let start = index * (self.buffers.len() / BATCH_SIZE);
        &self.buffers[start..start + length]
    }

    /// The addresses of a datagram.
    #[inline]
    #[must_use]
    pub fn addresses(&self, index: usize) -> DatagramAddresses {
        self.datagrams[..self.count][index].addresses
    }

    /// The consecutive datagrams from `start` on that have the same source and destination.
    #[must_use]
    pub fn same_flow(&self, start: usize) -> Range<usize> {
        let first = self.addresses(start);
        let end = (start + 1..self.count).find(|index| self.addresses(*index) != first);
        start..end.unwrap_or(self.count)
    }

    /// Sends each response to the source of the datagram with the same index. Skips responses that
    /// are empty or cannot be sent, so that one unreachable client does not affect the others.
    pub fn reply(&self, socket: impl AsFd, responses: &[Vec<u8>]) {
        let mut payloads = [IoSlice::new(&[]); BATCH_SIZE];
        let mut receivers = [None; BATCH_SIZE];
        let mut count = 0;
        for (response, datagram) in responses.iter().zip(&self.datagrams[..self.count]) {
            if !response.is_empty() {
                payloads[count] = IoSlice::new(response);
                receivers[count] = Some(datagram.addresses.source);
                count += 1;
            }
        }
        let mut next = 0;
        while next < count {
            let sent =
                syscalls::send(socket.as_fd(), &payloads[next..count], |index| receivers[next + index]);
            // An error refers to the first datagram of the call: skip it.
            next += sent.unwrap_or(1).max(1);
        }
    }

    /// Forwards datagrams to `receiver`, or to the peer of a connected socket. Datagrams of equal
    /// length are sent as one message that the kernel splits (`UDP_SEGMENT`), which saves most of
    /// the cost of the network stack.
    ///
    /// # Errors
    /// The first datagram was not sent. Later ones that the socket does not accept are lost.
    pub fn forward(
        &self,
        socket: impl AsFd,
        indices: Range<usize>,
        receiver: Option<SocketAddr>,
    ) -> io::Result<()> {
        let mut payloads = [IoSlice::new(&[]); BATCH_SIZE];
        for index in indices.clone() {
            payloads[index] = IoSlice::new(self.payload(index));
        }
        let socket = socket.as_fd();
        let payloads = &payloads[indices];
        if let Some(segment_bytes) = segment_size(payloads) {
            match syscalls::send_segmented(socket, payloads, segment_bytes, receiver) {
                Err(error) if is_segmentation_unsupported(&error) => {}
                result => return result,
            }
        }
        let mut next = 0;
        while next < payloads.len() {
            match syscalls::send(socket, &payloads[next..], |_| receiver) {
                Ok(sent) => next += sent.max(1),
                Err(error) if next == 0 => return Err(error),
                Err(_) => break,
            }
        }
        Ok(())
    }
}

/// The segment size for sending several datagrams as one message. All must be as long as the first,
/// except that the last may be shorter.
fn segment_size(payloads: &[IoSlice<'_>]) -> Option<u16> {
    let [first, middle @ .., last] = payloads else { return None };
    let size = first.len();
    let is_uniform = middle.iter().all(|payload| payload.len() == size) && (1..=size).contains(&last.len());
    let fits = size <= MAX_SEGMENT_BYTES && size * payloads.len() <= MAX_SEGMENTED_BYTES;
    if is_uniform && fits { u16::try_from(size).ok() } else { None }
}

/// Whether the device, the route or the kernel lacks segmentation, so that separate datagrams may
/// still succeed.
fn is_segmentation_unsupported(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EINVAL | libc::EMSGSIZE | libc::EIO | libc::EOPNOTSUPP))
}
