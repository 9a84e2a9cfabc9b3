//! The three kinds of UDP sockets.

use std::io;
use std::net::SocketAddrV4;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrIn, bind, connect, setsockopt, socket, sockopt,
};

use crate::forward::SourceAddress;

/// The receive buffer of the socket that all clients share.
const LISTENER_BYTES: usize = 4 << 20;

fn open() -> nix::Result<OwnedFd> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    socket(AddressFamily::Inet, SockType::Datagram, flags, None)
}

/// The socket that receives redirected datagrams with their original destinations.
///
/// # Errors
/// The process lacks `CAP_NET_ADMIN`, or the address is in use.
pub(crate) fn listener(address: SocketAddrV4) -> io::Result<OwnedFd> {
    let socket = open()?;
    setsockopt(&socket, sockopt::IpTransparent, &true)?;
    setsockopt(&socket, sockopt::Ipv4OrigDstAddr, &true)?;
    if let Err(error) = setsockopt(&socket, sockopt::RcvBufForce, &LISTENER_BYTES) {
        tracing::debug!(%error, "cannot set SO_RCVBUFFORCE");
    }
    bind(socket.as_raw_fd(), &SockaddrIn::from(address))?;
    Ok(socket)
}

/// A socket that replies from a Service's address. It may share its port with a daemon that listens
/// on all addresses and allows it.
pub(super) fn reply_socket(address: SocketAddrV4) -> io::Result<OwnedFd> {
    let socket = open()?;
    setsockopt(&socket, sockopt::IpTransparent, &true)?;
    setsockopt(&socket, sockopt::ReuseAddr, &true)?;
    bind(socket.as_raw_fd(), &SockaddrIn::from(address))?;
    Ok(socket)
}

/// A socket connected to an endpoint.
pub(super) fn upstream(endpoint: SocketAddrV4, source: SourceAddress) -> io::Result<OwnedFd> {
    let socket = open()?;
    setsockopt(&socket, sockopt::IpTransparent, &source.is_transparent())?;
    if let SourceAddress::Client(source) = source {
        bind(socket.as_raw_fd(), &SockaddrIn::from(SocketAddrV4::new(source, 0)))?;
    }
    connect(socket.as_raw_fd(), &SockaddrIn::from(endpoint))?;
    Ok(socket)
}
