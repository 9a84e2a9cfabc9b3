//! Reads a client's SYN, and sends packets in the name of clients and Services.

use std::io;
use std::net::{IpAddr, SocketAddr};

use etherparse::icmpv4::DestUnreachableHeader;
use etherparse::icmpv6::DestUnreachableCode;
use etherparse::{
    Icmpv4Type, Icmpv6Type, IpHeaders, IpNumber, IpSlice, PacketBuilder, PacketBuilderStep, TcpHeader,
};
use socket2::{Socket, Type};
use xebec_apimachinery::ip::{IpFamily, to_bits};
use xebec_netlink::nftables::PACKET_MARK;
use xebec_service_routes::Protocol;

use crate::transparent_socket::open_socket;

const TIME_TO_LIVE: u8 = 64;

/// The first packet of a TCP connection.
pub(crate) struct SynPacket {
    pub(crate) client: SocketAddr,
    pub(crate) destination: SocketAddr,
    header: TcpHeader,
}

impl SynPacket {
    /// Leaves out the data of a fast open, which the client then sends again.
    pub(crate) fn parse(packet: &[u8]) -> Option<Self> {
        let ip = IpSlice::from_slice(packet).ok().filter(|ip| ip.payload_ip_number() == IpNumber::TCP)?;
        let (header, _) = TcpHeader::from_slice(ip.payload().payload).ok()?;
        let client = SocketAddr::new(ip.source_addr(), header.source_port);
        let destination = SocketAddr::new(ip.destination_addr(), header.destination_port);
        Some(Self { client, destination, header })
    }
}

/// Sends packets with any source address. The kernel does not track them.
pub(crate) struct RawSender {
    /// The proxy's table knows it by its mark, and keeps its packets on this host.
    to_host: Socket,
    to_clients: Socket,
    /// The same as `to_host`, for the family of the endpoints.
    to_policies: Socket,
}

impl RawSender {
    /// Needs `CAP_NET_RAW`.
    pub(crate) fn open(clients: IpFamily, endpoints: IpFamily) -> io::Result<Self> {
        let open = |family: IpFamily, mark: u32| -> io::Result<Socket> {
            let socket = open_socket(family, Type::RAW, true)?;
            socket.set_mark(mark)?;
            Ok(socket)
        };
        Ok(Self {
            to_host: open(clients, PACKET_MARK)?,
            to_clients: open(clients, 0)?,
            to_policies: open(endpoints, PACKET_MARK)?,
        })
    }

    /// Needs no privilege, and fails to send any packet.
    #[cfg(test)]
    pub(crate) fn disconnected() -> Self {
        let open = || Socket::new(socket2::Domain::UNIX, Type::DGRAM, None).expect("a socket");
        Self { to_host: open(), to_clients: open(), to_policies: open() }
    }

    /// Hands a SYN to the proxy's listener.
    pub(crate) fn pass_on(&self, syn: &SynPacket) -> io::Result<()> {
        let packet = tcp_packet(syn.client, syn.destination, syn.header.clone());
        send(&self.to_host, &packet, IpFamily::of(syn.client.ip()).loopback())
    }

    /// Answers a SYN as a closed port does.
    pub(crate) fn refuse(&self, SynPacket { client, destination, header }: &SynPacket) -> io::Result<()> {
        let reset = TcpHeader {
            rst: true,
            ack: true,
            acknowledgment_number: header.sequence_number.wrapping_add(1),
            ..TcpHeader::new(destination.port(), client.port(), 0, 0)
        };
        send(&self.to_clients, &tcp_packet(*destination, *client, reset), client.ip())
    }

    /// Answers a datagram as a closed port does.
    pub(crate) fn refuse_datagram(&self, client: SocketAddr, destination: SocketAddr) -> io::Result<()> {
        let header = ip_header(destination, client);
        let refused = udp_packet(client, destination);
        let mut packet = Vec::new();
        let written = match client {
            SocketAddr::V4(_) => header
                .icmpv4(Icmpv4Type::DestinationUnreachable(DestUnreachableHeader::Port))
                .write(&mut packet, &refused),
            SocketAddr::V6(_) => header
                .icmpv6(Icmpv6Type::DestinationUnreachable(DestUnreachableCode::Port))
                .write(&mut packet, &refused),
        };
        written.map_err(io::Error::other)?;
        send(&self.to_clients, &packet, client.ip())
    }

    /// Whether the node's policy table allows a connection. The query is a packet from the client's address and port 0.
    /// If a policy forbids it, that table drops it, and sending fails. Otherwise the proxy's own table drops it later.
    pub(crate) fn is_allowed(&self, protocol: Protocol, client: IpAddr, endpoint: SocketAddr) -> bool {
        let source = SocketAddr::new(client, 0);
        let query = match protocol {
            Protocol::Tcp => tcp_packet(source, endpoint, TcpHeader::new(0, endpoint.port(), 0, 0)),
            Protocol::Udp => udp_packet(source, endpoint),
        };
        let sent = send(&self.to_policies, &query, IpFamily::of(client).loopback());
        if let Err(error) = &sent
            && error.kind() != io::ErrorKind::PermissionDenied
        {
            tracing::debug!(%error, %endpoint, "cannot ask the policy table");
        }
        sent.is_ok()
    }
}

fn ip_header(source: SocketAddr, destination: SocketAddr) -> PacketBuilderStep<IpHeaders> {
    let from = to_bits(source.ip());
    let to = to_bits(destination.ip());
    match destination {
        SocketAddr::V4(_) => {
            PacketBuilder::ipv4((from as u32).to_be_bytes(), (to as u32).to_be_bytes(), TIME_TO_LIVE)
        }
        SocketAddr::V6(_) => PacketBuilder::ipv6(from.to_be_bytes(), to.to_be_bytes(), TIME_TO_LIVE),
    }
}

/// Builds a TCP packet without payload. It gets a new checksum, which a local sender leaves unfinished.
fn tcp_packet(source: SocketAddr, destination: SocketAddr, header: TcpHeader) -> Vec<u8> {
    let mut packet = Vec::new();
    ip_header(source, destination).tcp_header(header).write(&mut packet, &[]).expect("it has no payload");
    packet
}

fn udp_packet(source: SocketAddr, destination: SocketAddr) -> Vec<u8> {
    let mut packet = Vec::new();
    ip_header(source, destination)
        .udp(source.port(), destination.port())
        .write(&mut packet, &[])
        .expect("it has no payload");
    packet
}

/// Sends a packet along the route to `to`, whatever its header says.
fn send(socket: &Socket, packet: &[u8], to: IpAddr) -> io::Result<()> {
    // The port is 0, because a raw IPv6 socket reads that field as a protocol number.
    socket.send_to(packet, &SocketAddr::new(to, 0).into()).map(drop)
}
