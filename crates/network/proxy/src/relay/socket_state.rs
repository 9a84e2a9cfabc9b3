//! What the kernel knows about a TCP connection.
#![allow(unsafe_code, reason = "nix has no TCP_INFO and no SIOCOUTQ")]

use std::io;
use std::os::fd::{AsFd, AsRawFd as _};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

pub(super) fn read_tcp_info(stream: &impl AsFd) -> io::Result<libc::tcp_info> {
    // SAFETY: the structure is plain integers, for which zero is valid.
    let mut info: libc::tcp_info = unsafe { std::mem::zeroed() };
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    let socket = stream.as_fd().as_raw_fd();
    let into = (&raw mut info).cast();
    // SAFETY: the kernel writes no more than `length` bytes into the structure.
    let outcome =
        unsafe { libc::getsockopt(socket, libc::IPPROTO_TCP, libc::TCP_INFO, into, &raw mut length) };
    if outcome < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(info)
}

/// For how long the peer has sent no data.
pub(super) fn time_without_data(socket: &impl AsFd) -> io::Result<Duration> {
    Ok(Duration::from_millis(read_tcp_info(socket)?.tcpi_last_data_recv.into()))
}

/// Whether the peer has acknowledged all that was written to the socket.
pub(super) fn has_taken_all(socket: &impl AsFd) -> io::Result<bool> {
    let mut queued_bytes: libc::c_int = 0;
    // SAFETY: the kernel writes one integer.
    let status = unsafe { libc::ioctl(socket.as_fd().as_raw_fd(), libc::TIOCOUTQ, &raw mut queued_bytes) };
    Errno::result(status)?;
    Ok(queued_bytes == 0)
}

/// Whether the peer has sent its last byte.
pub(crate) fn has_closed(socket: &impl AsFd) -> bool {
    let mut polled = [PollFd::new(socket.as_fd(), PollFlags::from_bits_retain(libc::POLLRDHUP))];
    poll(&mut polled, PollTimeout::ZERO) == Ok(1)
}
