//! Receives and sends datagrams in batches with `recvmmsg(2)` and `sendmmsg(2)`, over buffers that
//! are allocated once. System calls are half the cost of a query.

#![allow(unsafe_code, reason = "nix's wrappers tie all buffers to a single call")]

use std::array;
use std::io;
use std::mem;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::AsRawFd;

use nix::libc;

/// Datagrams per call. More would delay the first one without saving much.
pub(crate) const BATCH_SIZE: usize = 32;
/// The largest query that is read. Real ones have less than 300 bytes.
const QUERY_BYTES: usize = 1024;

/// The received queries and their responses, by index.
pub(crate) struct DatagramBatch {
    queries: Box<[[u8; QUERY_BYTES]; BATCH_SIZE]>,
    query_bytes: [usize; BATCH_SIZE],
    peers: [libc::sockaddr_in; BATCH_SIZE],
    /// Responses to send. Empty ones are skipped.
    pub(crate) responses: [Vec<u8>; BATCH_SIZE],
}

impl DatagramBatch {
    pub(crate) fn new() -> Self {
        // SAFETY: a socket address is plain integers, for which zero is valid.
        let peers = unsafe { mem::zeroed() };
        let queries = Box::new([[0; QUERY_BYTES]; BATCH_SIZE]);
        Self { queries, query_bytes: [0; BATCH_SIZE], peers, responses: array::from_fn(|_| Vec::new()) }
    }

    /// Waits for a datagram and also takes those that are already there. Returns their number.
    ///
    /// # Errors
    /// The error of the socket; `WouldBlock` if nothing arrived before its timeout.
    pub(crate) fn receive(&mut self, socket: &UdpSocket) -> io::Result<usize> {
        let mut parts: [libc::iovec; BATCH_SIZE] = array::from_fn(|index| libc::iovec {
            iov_base: self.queries[index].as_mut_ptr().cast(),
            iov_len: QUERY_BYTES,
        });
        let mut headers: [libc::mmsghdr; BATCH_SIZE] =
            array::from_fn(|index| header(&mut self.peers[index], &mut parts[index]));
        // SAFETY: every header points to a buffer, a part and an address of `self` or of this
        // frame, with their true lengths; none of them moves before the call returns.
        let received = unsafe {
            libc::recvmmsg(
                socket.as_raw_fd(),
                headers.as_mut_ptr(),
                BATCH_SIZE as libc::c_uint,
                libc::MSG_WAITFORONE,
                std::ptr::null_mut(),
            )
        };
        let received = usize::try_from(received).map_err(|_| io::Error::last_os_error())?;
        for (bytes, header) in self.query_bytes.iter_mut().zip(&headers[..received]) {
            // A truncated datagram is not a valid query: length zero makes the parser reject it.
            let whole = header.msg_hdr.msg_flags & libc::MSG_TRUNC == 0;
            *bytes = if whole { usize::try_from(header.msg_len).unwrap_or(0) } else { 0 };
        }
        Ok(received)
    }

    /// A received query and its sender.
    pub(crate) fn query(&self, index: usize) -> (&[u8], SocketAddrV4) {
        let peer = &self.peers[index];
        let address = Ipv4Addr::from(u32::from_be(peer.sin_addr.s_addr));
        let query = &self.queries[index][..self.query_bytes[index].min(QUERY_BYTES)];
        (query, SocketAddrV4::new(address, u16::from_be(peer.sin_port)))
    }

    /// A received query and the buffer for its response.
    pub(crate) fn slot(&mut self, index: usize) -> (&[u8], &mut Vec<u8>) {
        let query = &self.queries[index][..self.query_bytes[index].min(QUERY_BYTES)];
        (query, &mut self.responses[index])
    }

    /// Sends the first `count` responses. Skips a client that cannot be reached (a forged sender, a
    /// missing route). Drops the rest if the kernel's buffers are full, as clients retry.
    pub(crate) fn send(&mut self, socket: &UdpSocket, count: usize) {
        let mut parts = [libc::iovec { iov_base: std::ptr::null_mut(), iov_len: 0 }; BATCH_SIZE];
        let mut indices = [0; BATCH_SIZE];
        let mut count_to_send = 0;
        for (index, response) in self.responses.iter_mut().enumerate().take(count) {
            if !response.is_empty() {
                parts[count_to_send] =
                    libc::iovec { iov_base: response.as_mut_ptr().cast(), iov_len: response.len() };
                indices[count_to_send] = index;
                count_to_send += 1;
            }
        }
        // SAFETY: headers are plain numbers and pointers; those that are used are set below.
        let mut headers: [libc::mmsghdr; BATCH_SIZE] = unsafe { mem::zeroed() };
        for index in 0..count_to_send {
            headers[index] = header(&mut self.peers[indices[index]], &mut parts[index]);
        }
        let mut done = 0;
        while done < count_to_send {
            let left = &mut headers[done..count_to_send];
            // SAFETY: as above; `left` has the given length, which is at most `BATCH_SIZE`.
            let sent = unsafe {
                libc::sendmmsg(
                    socket.as_raw_fd(),
                    left.as_mut_ptr(),
                    left.len() as libc::c_uint,
                    libc::MSG_DONTWAIT,
                )
            };
            // The error belongs to the first datagram: skip it.
            done += usize::try_from(sent).unwrap_or(1).max(1);
        }
    }
}

fn header(peer: &mut libc::sockaddr_in, part: &mut libc::iovec) -> libc::mmsghdr {
    // SAFETY: a header is plain numbers and pointers, for which zero is a value.
    let mut header: libc::mmsghdr = unsafe { mem::zeroed() };
    header.msg_hdr.msg_name = std::ptr::from_mut(peer).cast();
    header.msg_hdr.msg_namelen = mem::size_of::<libc::sockaddr_in>() as libc::socklen_t;
    header.msg_hdr.msg_iov = part;
    header.msg_hdr.msg_iovlen = 1;
    header
}
