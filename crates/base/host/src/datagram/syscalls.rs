//! Safe wrappers that make one system call each: `recvmmsg(2)`, `sendmmsg(2)` and `sendmsg(2)`.
//!
//! Message headers live on the stack of a wrapper, so no raw pointer outlives its call.

#![allow(unsafe_code, reason = "nix's wrappers allocate, and tie all buffers to a single call")]

use std::io::{self, IoSlice};
use std::mem::zeroed;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV6};
use std::os::fd::{AsRawFd, BorrowedFd};
use std::ptr;

/// The maximum number of datagrams per system call. More would delay the first one and save little.
pub const BATCH_SIZE: usize = 32;

const UNSPECIFIED: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);
// SAFETY: a header consists of integers and raw pointers, for which zero is valid.
const EMPTY_HEADER: libc::mmsghdr = unsafe { zeroed() };

/// Aligned space for one control message with a [`SocketName`].
pub(super) type ControlBuffer = [u64; 6];

/// A socket address of either family. All of its bytes are initialized.
#[derive(Clone, Copy)]
#[repr(C)]
union SocketName {
    v4: libc::sockaddr_in,
    v6: libc::sockaddr_in6,
}

// SAFETY: both forms consist of integers.
const EMPTY_NAME: SocketName = unsafe { zeroed() };

/// The source and the original destination of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DatagramAddresses {
    /// The sender.
    pub source: SocketAddr,
    /// The destination before any redirect. Only [`super::DatagramBatch::try_receive`] reports it,
    /// on a socket with `IP_RECVORIGDSTADDR`.
    pub destination: Option<SocketAddr>,
}

/// What the kernel reports about a datagram.
#[derive(Clone, Copy)]
pub(super) struct ReceivedDatagram {
    pub(super) addresses: DatagramAddresses,
    /// The length of the payload; zero if it was truncated.
    pub(super) length: u16,
}

impl ReceivedDatagram {
    pub(super) const EMPTY: Self =
        Self { addresses: DatagramAddresses { source: UNSPECIFIED, destination: None }, length: 0 };
}

/// Receives into [`BATCH_SIZE`] equal parts of `buffers`, and describes each part in `datagrams`.
/// Returns the number of datagrams. `controls` is empty if original destinations are not needed.
pub(super) fn receive(
    socket: BorrowedFd<'_>,
    flags: libc::c_int,
    buffers: &mut [u8],
    controls: &mut [ControlBuffer],
    datagrams: &mut [ReceivedDatagram; BATCH_SIZE],
) -> io::Result<usize> {
    let mut names = [EMPTY_NAME; BATCH_SIZE];
    let mut vectors = [libc::iovec { iov_base: ptr::null_mut(), iov_len: 0 }; BATCH_SIZE];
    let mut headers = [EMPTY_HEADER; BATCH_SIZE];
    for (index, buffer) in buffers.chunks_exact_mut(buffers.len() / BATCH_SIZE).enumerate() {
        vectors[index] = libc::iovec { iov_base: buffer.as_mut_ptr().cast(), iov_len: buffer.len() };
        let header = &mut headers[index].msg_hdr;
        header.msg_iov = &raw mut vectors[index];
        header.msg_iovlen = 1;
        set_name(header, &mut names[index]);
    }
    for (header, control) in headers.iter_mut().zip(controls) {
        header.msg_hdr.msg_control = control.as_mut_ptr().cast();
        header.msg_hdr.msg_controllen = size_of::<ControlBuffer>();
    }
    // SAFETY: each header points to distinct, writable memory of the stated length, which outlives
    // the call.
    let count = to_count(unsafe {
        libc::recvmmsg(socket.as_raw_fd(), headers.as_mut_ptr(), BATCH_SIZE as u32, flags, ptr::null_mut())
    })?;
    for (index, header) in headers[..count].iter().enumerate() {
        // SAFETY: the kernel has just filled this header, and `controls` is still borrowed.
        let destination = unsafe { original_destination(&header.msg_hdr) };
        let is_truncated = header.msg_hdr.msg_flags & libc::MSG_TRUNC != 0;
        datagrams[index] = ReceivedDatagram {
            addresses: DatagramAddresses { source: from_sockaddr(&names[index]), destination },
            length: if is_truncated { 0 } else { u16::try_from(header.msg_len).unwrap_or(0) },
        };
    }
    Ok(count)
}

/// Reads the `IP_ORIGDSTADDR` control message.
///
/// # Safety
/// The kernel must have filled `header`, and its [`ControlBuffer`], if any, must still be valid.
unsafe fn original_destination(header: &libc::msghdr) -> Option<SocketAddr> {
    // SAFETY: the first message is null or starts a buffer with space for a socket address.
    unsafe {
        let message = libc::CMSG_FIRSTHDR(header);
        let cmsg = message.as_ref()?;
        let kinds = [(libc::IPPROTO_IP, libc::IP_ORIGDSTADDR), (libc::IPPROTO_IPV6, libc::IPV6_ORIGDSTADDR)];
        if !kinds.contains(&(cmsg.cmsg_level, cmsg.cmsg_type)) {
            return None;
        }
        Some(from_sockaddr(&libc::CMSG_DATA(message).cast::<SocketName>().read_unaligned()))
    }
}

/// Sends up to [`BATCH_SIZE`] datagrams without blocking, and returns how many were sent. `receiver`
/// maps an index to an address, or to `None` for the peer of a connected socket.
pub(super) fn send(
    socket: BorrowedFd<'_>,
    payloads: &[IoSlice<'_>],
    receiver: impl Fn(usize) -> Option<SocketAddr>,
) -> io::Result<usize> {
    let mut names = [EMPTY_NAME; BATCH_SIZE];
    let mut headers = [EMPTY_HEADER; BATCH_SIZE];
    let headers = &mut headers[..payloads.len()];
    for (index, (header, name)) in headers.iter_mut().zip(&mut names).enumerate() {
        set_payloads(&mut header.msg_hdr, &payloads[index..=index]);
        if let Some(receiver) = receiver(index) {
            *name = to_sockaddr(receiver);
            set_name(&mut header.msg_hdr, name);
        }
    }
    // SAFETY: the headers point to `payloads` and `names`, which outlive the call and are only read.
    to_count(unsafe {
        libc::sendmmsg(socket.as_raw_fd(), headers.as_mut_ptr(), headers.len() as u32, libc::MSG_DONTWAIT)
    })
}

/// Sends one message without blocking, which the kernel splits into datagrams of `segment_bytes`.
pub(super) fn send_segmented(
    socket: BorrowedFd<'_>,
    payloads: &[IoSlice<'_>],
    segment_bytes: u16,
    receiver: Option<SocketAddr>,
) -> io::Result<()> {
    let mut header = EMPTY_HEADER.msg_hdr;
    set_payloads(&mut header, payloads);
    let mut name = receiver.map(to_sockaddr);
    if let Some(name) = &mut name {
        set_name(&mut header, name);
    }
    let mut control = ControlBuffer::default();
    header.msg_control = control.as_mut_ptr().cast();
    // SAFETY: `control` has space for a message of two bytes, and everything that the header points
    // to outlives the call.
    let sent = unsafe {
        header.msg_controllen = libc::CMSG_SPACE(2) as usize;
        let message = libc::CMSG_FIRSTHDR(&header);
        (*message).cmsg_level = libc::SOL_UDP;
        (*message).cmsg_type = libc::UDP_SEGMENT;
        (*message).cmsg_len = libc::CMSG_LEN(2) as usize;
        libc::CMSG_DATA(message).cast::<u16>().write_unaligned(segment_bytes);
        libc::sendmsg(socket.as_raw_fd(), &header, libc::MSG_DONTWAIT)
    };
    to_count(sent).map(drop)
}

fn set_name(header: &mut libc::msghdr, name: &mut SocketName) {
    header.msg_name = ptr::from_mut(name).cast();
    header.msg_namelen = size_of::<SocketName>() as libc::socklen_t;
}

fn set_payloads(header: &mut libc::msghdr, payloads: &[IoSlice<'_>]) {
    // `IoSlice` is guaranteed to have the layout of `iovec`.
    header.msg_iov = payloads.as_ptr().cast_mut().cast();
    header.msg_iovlen = payloads.len();
}

/// Converts the result of a system call, which is negative on failure.
fn to_count(result: impl TryInto<usize>) -> io::Result<usize> {
    result.try_into().map_err(|_| io::Error::last_os_error())
}

fn from_sockaddr(name: &SocketName) -> SocketAddr {
    // SAFETY: any initialized bytes are valid in both forms.
    let (v4, v6) = unsafe { (name.v4, name.v6) };
    match v4.sin_family.into() {
        libc::AF_INET6 => {
            SocketAddrV6::new(v6.sin6_addr.s6_addr.into(), u16::from_be(v6.sin6_port), 0, v6.sin6_scope_id)
                .into()
        }
        _ => (v4.sin_addr.s_addr.to_ne_bytes(), u16::from_be(v4.sin_port)).into(),
    }
}

fn to_sockaddr(address: SocketAddr) -> SocketName {
    let mut name = EMPTY_NAME;
    match address {
        SocketAddr::V4(address) => {
            name.v4.sin_family = libc::AF_INET as libc::sa_family_t;
            name.v4.sin_port = address.port().to_be();
            name.v4.sin_addr.s_addr = address.ip().to_bits().to_be();
        }
        SocketAddr::V6(address) => {
            name.v6.sin6_family = libc::AF_INET6 as libc::sa_family_t;
            name.v6.sin6_port = address.port().to_be();
            name.v6.sin6_addr.s6_addr = address.ip().octets();
            name.v6.sin6_scope_id = address.scope_id();
        }
    }
    name
}
