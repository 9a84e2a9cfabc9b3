//! The three kinds of UDP sockets.

use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use nix::sys::socket::{setsockopt, sockopt};
use socket2::Type;
use xebec_api::ip::IpFamily;

use crate::forward::SourceAddress;
use crate::transparent_socket::open_socket;

/// The receive buffer of the socket that all clients share.
const LISTENER_BYTES: usize = 4 << 20;

/// The socket that receives redirected datagrams with their original destinations.
///
/// # Errors
/// The process lacks `CAP_NET_ADMIN`, or the address is in use.
pub(crate) fn listener(address: SocketAddr) -> io::Result<OwnedFd> {
    let socket = open_socket(IpFamily::of(address.ip()), Type::DGRAM, true)?;
    match address {
        SocketAddr::V4(_) => setsockopt(&socket, sockopt::Ipv4OrigDstAddr, &true)?,
        SocketAddr::V6(_) => setsockopt(&socket, sockopt::Ipv6OrigDstAddr, &true)?,
    }
    if let Err(error) = setsockopt(&socket, sockopt::RcvBufForce, &LISTENER_BYTES) {
        tracing::debug!(%error, "cannot set SO_RCVBUFFORCE");
    }
    socket.bind(&address.into())?;
    Ok(socket.into())
}

/// A socket that replies from a Service's address. It may share its port with a daemon that listens
/// on all addresses and allows it.
pub(super) fn reply_socket(address: SocketAddr) -> io::Result<OwnedFd> {
    let socket = open_socket(IpFamily::of(address.ip()), Type::DGRAM, true)?;
    setsockopt(&socket, sockopt::ReuseAddr, &true)?;
    socket.bind(&address.into())?;
    Ok(socket.into())
}

/// A socket connected to an endpoint.
pub(super) fn upstream(endpoint: SocketAddr, source: SourceAddress) -> io::Result<OwnedFd> {
    let socket = open_socket(IpFamily::of(endpoint.ip()), Type::DGRAM, source.is_transparent())?;
    if let SourceAddress::Client(source) = source {
        socket.bind(&SocketAddr::new(source, 0).into())?;
    }
    socket.connect(&endpoint.into())?;
    Ok(socket.into())
}
