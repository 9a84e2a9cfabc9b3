//! Receives and sends datagrams in batches.
//!
//! `recvmmsg(2)` fills the buffers and `sendmmsg(2)` sends from the same ones. Consecutive
//! datagrams of one length to one receiver are sent as a single message that the kernel splits
//! (`UDP_SEGMENT`), which saves most of the cost of its network stack.
#![allow(unsafe_code, reason = "nix's wrappers allocate for each call and cannot send what was received")]

use std::io;
use std::mem::zeroed;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::Range;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::libc;

/// The maximum number of datagrams per call.
pub(super) const MAX_DATAGRAMS: usize = 32;
/// The longest possible datagram.
const DATAGRAM_BYTES: usize = 1 << 16;
/// The maximum number of bytes in one segmented message.
const SEGMENTED_BYTES: usize = 60_000;
/// The longest segment. The kernel does not fragment segments.
const SEGMENT_BYTES: usize = 1_400;
/// Room for one aligned control message.
const CONTROL_WORDS: usize = 8;

/// Buffers for one call, which are reused. Only pages that datagrams have touched take memory.
pub(super) struct DatagramBatch {
    buffers: Vec<u8>,
    names: [libc::sockaddr_in; MAX_DATAGRAMS],
    controls: [[u64; CONTROL_WORDS]; MAX_DATAGRAMS],
    vectors: [libc::iovec; MAX_DATAGRAMS],
    headers: [libc::mmsghdr; MAX_DATAGRAMS],
    received: usize,
}

// SAFETY: the pointers point into the batch itself and are set before each use.
unsafe impl Send for DatagramBatch {}

/// The sender and the original destination of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Datagram {
    pub(super) from: SocketAddrV4,
    /// Known only for datagrams from the shared transparent socket.
    pub(super) destination: Option<SocketAddrV4>,
}

impl DatagramBatch {
    pub(super) fn new() -> Box<Self> {
        // SAFETY: these are plain C structures, for which all zeros is a valid value.
        let (names, vectors, headers) = unsafe { (zeroed(), zeroed(), zeroed()) };
        let controls = [[0; CONTROL_WORDS]; MAX_DATAGRAMS];
        let buffers = vec![0; MAX_DATAGRAMS * DATAGRAM_BYTES];
        Box::new(Self { buffers, names, controls, vectors, headers, received: 0 })
    }

    /// Receives the waiting datagrams without blocking. Returns their number.
    pub(super) fn receive(&mut self, socket: &OwnedFd) -> io::Result<usize> {
        self.received = 0;
        for index in 0..MAX_DATAGRAMS {
            self.prepare(index);
        }
        let count = u32::try_from(MAX_DATAGRAMS).expect("a batch is short");
        let (headers, flags) = (self.headers.as_mut_ptr(), libc::MSG_DONTWAIT);
        // SAFETY: the headers point into `self`, which is not touched meanwhile.
        let received =
            unsafe { libc::recvmmsg(socket.as_raw_fd(), headers, count, flags, std::ptr::null_mut()) };
        self.received = usize::try_from(received).map_err(|_| io::Error::last_os_error())?;
        Ok(self.received)
    }

    /// Points a header to its buffers. This is needed before each call, since sending changes the
    /// headers and the batch may have moved.
    fn prepare(&mut self, index: usize) {
        let buffer = self.buffers[index * DATAGRAM_BYTES..].as_mut_ptr();
        self.vectors[index] = libc::iovec { iov_base: buffer.cast(), iov_len: DATAGRAM_BYTES };
        let header = &mut self.headers[index].msg_hdr;
        header.msg_name = (&raw mut self.names[index]).cast();
        header.msg_namelen = size_of::<libc::sockaddr_in>() as libc::socklen_t;
        header.msg_iov = &raw mut self.vectors[index];
        header.msg_iovlen = 1;
        header.msg_control = (&raw mut self.controls[index]).cast();
        header.msg_controllen = size_of_val(&self.controls[index]);
        header.msg_flags = 0;
    }

    /// The addresses of a received datagram.
    pub(super) fn datagram(&self, index: usize) -> Datagram {
        assert!(index < self.received, "only what was received is looked at");
        Datagram { from: address(&self.names[index]), destination: self.original_destination(index) }
    }

    fn original_destination(&self, index: usize) -> Option<SocketAddrV4> {
        let header = &raw const self.headers[index].msg_hdr;
        // SAFETY: the kernel filled the control buffer and set its length; the macros stay within
        // it.
        unsafe {
            let mut message = libc::CMSG_FIRSTHDR(header);
            while !message.is_null() {
                if (*message).cmsg_level == libc::IPPROTO_IP && (*message).cmsg_type == libc::IP_ORIGDSTADDR {
                    let name = libc::CMSG_DATA(message).cast::<libc::sockaddr_in>().read_unaligned();
                    return Some(address(&name));
                }
                message = libc::CMSG_NXTHDR(header, message);
            }
        }
        None
    }

    /// The datagrams from `start` on that have the same sender and destination.
    pub(super) fn run(&self, start: usize) -> Range<usize> {
        let first = self.datagram(start);
        let end = (start + 1..self.received).find(|index| self.datagram(*index) != first);
        start..end.unwrap_or(self.received)
    }

    /// Forwards received datagrams to `to`, or to the peer of a connected socket.
    ///
    /// # Errors
    /// The first datagram was not sent. Later ones that the socket does not accept are lost.
    pub(super) fn send(
        &mut self,
        socket: &OwnedFd,
        datagrams: Range<usize>,
        to: Option<SocketAddrV4>,
    ) -> io::Result<()> {
        assert!(datagrams.end <= self.received, "only what was received is sent on");
        for index in datagrams.clone() {
            self.vectors[index].iov_len = self.length(index);
            self.names[index] = name(to.unwrap_or(UNSPECIFIED));
            let header = &mut self.headers[index].msg_hdr;
            header.msg_namelen = to.map_or(0, |_| size_of::<libc::sockaddr_in>() as libc::socklen_t);
            header.msg_controllen = 0;
        }
        if let Some(bytes) = self.segment(&datagrams) {
            match self.send_segmented(socket, &datagrams, bytes) {
                Err(error) if cannot_segment(&error) => {}
                outcome => return outcome,
            }
        }
        self.send_each(socket, datagrams)
    }

    fn length(&self, index: usize) -> usize {
        self.headers[index].msg_len as usize
    }

    /// The segment size for sending these datagrams as one message. All must be as long as the
    /// first; the last may be shorter.
    fn segment(&self, datagrams: &Range<usize>) -> Option<u16> {
        let first = self.length(datagrams.start);
        let (last, between) = (datagrams.end - 1, datagrams.start + 1..datagrams.end - 1);
        let even =
            between.len() < datagrams.len() && between.clone().all(|index| self.length(index) == first);
        let fits = (1..=SEGMENT_BYTES).contains(&first) && first * datagrams.len() <= SEGMENTED_BYTES;
        let several = datagrams.len() > 1 && (1..=first).contains(&self.length(last));
        (several && even && fits).then(|| u16::try_from(first).expect("a segment is short"))
    }

    fn send_segmented(&mut self, socket: &OwnedFd, run: &Range<usize>, bytes: u16) -> io::Result<()> {
        let header = &mut self.headers[run.start].msg_hdr;
        header.msg_iovlen = run.len();
        header.msg_control = (&raw mut self.controls[run.start]).cast();
        // SAFETY: the control buffer holds one message of two bytes, and the vectors of the
        // datagrams are contiguous.
        let sent = unsafe {
            header.msg_controllen = libc::CMSG_SPACE(2) as usize;
            let message = libc::CMSG_FIRSTHDR(header);
            (*message).cmsg_level = libc::SOL_UDP;
            (*message).cmsg_type = libc::UDP_SEGMENT;
            (*message).cmsg_len = libc::CMSG_LEN(2) as usize;
            libc::CMSG_DATA(message).cast::<u16>().write_unaligned(bytes);
            libc::sendmsg(socket.as_raw_fd(), header, libc::MSG_DONTWAIT)
        };
        let header = &mut self.headers[run.start].msg_hdr;
        header.msg_iovlen = 1;
        header.msg_controllen = 0;
        if sent < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    fn send_each(&mut self, socket: &OwnedFd, datagrams: Range<usize>) -> io::Result<()> {
        let mut first = datagrams.start;
        while first < datagrams.end {
            let count = u32::try_from(datagrams.end - first).expect("a batch is short");
            let headers = self.headers[first..].as_mut_ptr();
            // The kernel overwrites `msg_len` here. The lengths are in the vectors by now.
            // SAFETY: the headers point into `self`, and there are at least `count`.
            let sent = unsafe { libc::sendmmsg(socket.as_raw_fd(), headers, count, libc::MSG_DONTWAIT) };
            match usize::try_from(sent) {
                Ok(sent) => first += sent.max(1),
                Err(_) if first == datagrams.start => return Err(io::Error::last_os_error()),
                Err(_) => break,
            }
        }
        Ok(())
    }
}

const UNSPECIFIED: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

/// Whether the device, the route or the kernel lacks segmentation, which is not an error of the
/// receiver.
fn cannot_segment(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EINVAL | libc::EMSGSIZE | libc::EIO | libc::EOPNOTSUPP))
}

fn address(name: &libc::sockaddr_in) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from(u32::from_be(name.sin_addr.s_addr)), u16::from_be(name.sin_port))
}

fn name(address: SocketAddrV4) -> libc::sockaddr_in {
    libc::sockaddr_in {
        sin_family: libc::AF_INET as libc::sa_family_t,
        sin_port: address.port().to_be(),
        sin_addr: libc::in_addr { s_addr: u32::from(*address.ip()).to_be() },
        sin_zero: [0; 8],
    }
}

#[cfg(test)]
mod tests;
