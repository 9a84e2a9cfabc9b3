//! The sockets of the UDP thread.

use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use nix::sys::socket::{setsockopt, sockopt};
use rustix::net::sockopt::{Ipv4PathMtuDiscovery, set_ip_mtu_discover};
use socket2::{Domain, Protocol, Socket, Type};
use xebec_apimachinery::ip::IpFamily;

use crate::forward::SourceAddress;
use crate::nft::reply_priority;
use crate::transparent_socket::open_socket;

/// The receive buffer of the socket that all clients share.
const LISTENER_BYTES: usize = 4 << 20;
const DISCARD_PORT: u16 = 9;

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

/// A socket that replies from a Service's address, without taking that port from the host.
pub(super) fn reply_socket(address: SocketAddr) -> io::Result<OwnedFd> {
    let family = IpFamily::of(address.ip());
    let socket = open_socket(family, Type::DGRAM, true)?;
    socket.set_priority(reply_priority(address.port()))?;
    if family == IpFamily::V4 {
        // A router's message about a reply would find no socket, so routers may fragment it instead.
        set_ip_mtu_discover(&socket, Ipv4PathMtuDiscovery::DONT)?;
    }
    socket.bind(&SocketAddr::new(address.ip(), 0).into())?;
    // Without a peer, it would get the replies to a masqueraded flow that has the same port.
    socket.connect(&SocketAddr::new(family.loopback(), DISCARD_PORT).into())?;
    Ok(socket.into())
}

/// A socket that nobody reads. Routers of IPv6 do not fragment, and the kernel learns the size of a path only from a
/// message that matches a socket. This one matches those about any datagram, and so about the replies.
pub(super) fn path_size_listener() -> io::Result<OwnedFd> {
    let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::UDP))?;
    socket.set_recv_buffer_size(0)?;
    setsockopt(&socket, sockopt::Ipv6RecvErr, &true)?;
    Ok(socket.into())
}

/// A socket connected to an endpoint, from any port.
pub(super) fn upstream(endpoint: SocketAddr, source: SourceAddress) -> io::Result<OwnedFd> {
    let socket = open_socket(IpFamily::of(endpoint.ip()), Type::DGRAM, source.is_transparent())?;
    if let SourceAddress::Client(source) = source {
        socket.bind(&SocketAddr::new(source, 0).into())?;
    }
    socket.connect(&endpoint.into())?;
    Ok(socket.into())
}

/// A socket connected to an endpoint, from the client's address and port. Flows to other endpoints may share that.
pub(super) fn upstream_from(client: SocketAddr, endpoint: SocketAddr) -> io::Result<OwnedFd> {
    let socket = open_socket(IpFamily::of(endpoint.ip()), Type::DGRAM, true)?;
    socket.set_reuse_address(true)?;
    socket.bind(&client.into())?;
    socket.connect(&endpoint.into())?;
    Ok(socket.into())
}
