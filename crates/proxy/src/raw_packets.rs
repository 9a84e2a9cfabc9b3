//! Reads a client's SYN, and sends packets in the name of clients and Services.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsRawFd as _, OwnedFd};

use etherparse::{IpHeaders, IpNumber, Ipv4Slice, PacketBuilder, PacketBuilderStep, TcpHeader};
use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrIn, sendto, setsockopt, socket,
    sockopt,
};
use xebec_dataplane::Protocol;
use xebec_netlink::policy_routing::PACKET_MARK;

const TIME_TO_LIVE: u8 = 64;

/// The first packet of a TCP connection.
pub(crate) struct Syn {
    pub(crate) client: SocketAddrV4,
    pub(crate) destination: SocketAddrV4,
    header: TcpHeader,
}

impl Syn {
    /// Leaves out the data of a fast open, which the client then sends again.
    pub(crate) fn parse(packet: &[u8]) -> Option<Self> {
        let ip = Ipv4Slice::from_slice(packet).ok().filter(|ip| ip.payload_ip_number() == IpNumber::TCP)?;
        let (header, _) = TcpHeader::from_slice(ip.payload().payload).ok()?;
        let client = SocketAddrV4::new(ip.header().source_addr(), header.source_port);
        let destination = SocketAddrV4::new(ip.header().destination_addr(), header.destination_port);
        Some(Self { client, destination, header })
    }
}

/// Sends packets with any source address. The kernel does not track them.
pub(crate) struct RawSender {
    /// Its mark leads every packet to this host's `lo`.
    to_host: OwnedFd,
    to_clients: OwnedFd,
}

impl RawSender {
    /// Needs `CAP_NET_RAW`.
    pub(crate) fn open() -> io::Result<Self> {
        let open = |mark: u32| -> nix::Result<OwnedFd> {
            let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
            let socket = socket(AddressFamily::Inet, SockType::Raw, flags, SockProtocol::Raw)?;
            setsockopt(&socket, sockopt::IpTransparent, &true)?;
            setsockopt(&socket, sockopt::Mark, &mark)?;
            Ok(socket)
        };
        Ok(Self { to_host: open(PACKET_MARK)?, to_clients: open(0)? })
    }

    /// Hands a SYN to the proxy's listener.
    pub(crate) fn pass_on(&self, syn: &Syn) -> nix::Result<()> {
        send(&self.to_host, &tcp_packet(syn.client, syn.destination, syn.header.clone()), syn.destination)
    }

    /// Answers a SYN as a closed port does.
    pub(crate) fn refuse(&self, Syn { client, destination, header }: &Syn) -> nix::Result<()> {
        let reset = TcpHeader {
            rst: true,
            ack: true,
            acknowledgment_number: header.sequence_number.wrapping_add(1),
            ..TcpHeader::new(destination.port(), client.port(), 0, 0)
        };
        send(&self.to_clients, &tcp_packet(*destination, *client, reset), *client)
    }

    /// Asks the node's policy table about a connection. The table drops the packet if policies forbid it, which fails
    /// the call. Otherwise the proxy's own table drops it on arrival.
    pub(crate) fn is_allowed(&self, protocol: Protocol, client: Ipv4Addr, endpoint: SocketAddrV4) -> bool {
        let source = SocketAddrV4::new(client, 0);
        let query = match protocol {
            Protocol::Tcp => tcp_packet(source, endpoint, TcpHeader::new(0, endpoint.port(), 0, 0)),
            Protocol::Udp => {
                let mut packet = Vec::new();
                ip_header(source, endpoint)
                    .udp(0, endpoint.port())
                    .write(&mut packet, &[])
                    .expect("it has no payload");
                packet
            }
        };
        let sent = send(&self.to_host, &query, endpoint);
        if let Err(error) = sent
            && error != Errno::EPERM
        {
            tracing::debug!(%error, %endpoint, "cannot ask the policy table");
        }
        sent.is_ok()
    }
}

fn ip_header(source: SocketAddrV4, destination: SocketAddrV4) -> PacketBuilderStep<IpHeaders> {
    PacketBuilder::ipv4(source.ip().octets(), destination.ip().octets(), TIME_TO_LIVE)
}

/// Computes the checksum, which a local sender leaves unfinished.
fn tcp_packet(source: SocketAddrV4, destination: SocketAddrV4, header: TcpHeader) -> Vec<u8> {
    let mut packet = Vec::new();
    ip_header(source, destination).tcp_header(header).write(&mut packet, &[]).expect("it has no payload");
    packet
}

fn send(socket: &OwnedFd, packet: &[u8], to: SocketAddrV4) -> nix::Result<()> {
    sendto(socket.as_raw_fd(), packet, &SockaddrIn::from(to), MsgFlags::empty()).map(drop)
}
