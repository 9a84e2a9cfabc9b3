//! Matches on IP packets that several tables use.

use ipnet::IpNet;
use xebec_apimachinery::ip::{IpFamily, octets};

use super::PacketField::{self, Destination, DestinationPort, Source};
use super::expression::{Expressions, Header, Meta, R0};
use crate::nftables::PACKET_MARK;
use crate::pod_tunnel;

/// The protocol number of TCP.
pub const TCP: u8 = 6;
/// The protocol number of UDP.
pub const UDP: u8 = 17;

const SYN: u8 = 0x02;
const ACK: u8 = 0x10;
const PACKET_TOO_BIG: u8 = 2;

/// Matches the packets of a transport protocol.
pub fn transport(family: IpFamily, protocol: u8) -> Expressions {
    Expressions::for_family(family).meta(Meta::Protocol, R0).equals(R0, &[protocol])
}

/// Matches packets from a port.
pub fn from_port(rule: Expressions, port: u16) -> Expressions {
    rule.payload(Header::Transport, 0, 2, R0).equals(R0, &port.to_be_bytes())
}

/// Matches packets to a port.
pub fn to_port(rule: Expressions, port: u16) -> Expressions {
    rule.load_fields(&[DestinationPort]).equals(R0, &port.to_be_bytes())
}

/// Matches the first packet of a TCP connection.
pub fn tcp_syn(family: IpFamily) -> Expressions {
    let flags = transport(family, TCP).payload(Header::Transport, 13, 1, R0);
    flags.bitwise(R0, [SYN | ACK], [0]).equals(R0, &[SYN])
}

/// Matches a packet with which the kernel begins to track a TCP connection that is already open.
pub fn tcp_pickup(family: IpFamily) -> Expressions {
    let flags = transport(family, TCP).starts_tracking().payload(Header::Transport, 13, 1, R0);
    flags.bitwise(R0, [SYN], [0]).equals(R0, &[0])
}

/// Matches the packets by which the proxy asks whether policies allow a connection. Their source port is 0,
/// which no real connection has.
pub fn policy_query(family: IpFamily, protocol: u8) -> Expressions {
    from_port(transport(family, protocol).has_mark(PACKET_MARK), 0)
}

/// Matches the message of an IPv6 router about a packet that does not fit its path.
pub fn packet_too_big() -> Expressions {
    let icmp = transport(IpFamily::V6, nix::libc::IPPROTO_ICMPV6 as u8);
    icmp.payload(Header::Transport, 0, 1, R0).equals(R0, &[PACKET_TOO_BIG])
}

/// Matches packets for a listening or connected socket of the host. Unlike the proxy's, those are not transparent.
pub fn has_host_socket(rule: Expressions) -> Expressions {
    rule.socket_is_transparent(R0).equals(R0, &[0])
}

/// Matches packets of a transparent socket.
pub fn has_proxy_socket(rule: Expressions) -> Expressions {
    rule.socket_is_transparent(R0).equals(R0, &[1])
}

/// Matches the packets that this host has sent to itself.
pub fn from_loopback(rule: Expressions) -> Expressions {
    rule.meta(Meta::InputName, R0).equals(R0, loopback_name().as_bytes())
}

/// Matches the packets that [`from_loopback`] does not.
pub fn not_from_loopback(rule: Expressions) -> Expressions {
    rule.meta(Meta::InputName, R0).differs(R0, loopback_name().as_bytes())
}

fn loopback_name() -> String {
    format!("{:\0<16}", "lo")
}

/// Matches packets from a network.
pub fn source(rule: Expressions, network: IpNet) -> Expressions {
    masked(rule, Source, network).equals(R0, &octets(network.network()))
}

/// Matches packets to a network.
pub fn destination(rule: Expressions, network: IpNet) -> Expressions {
    masked(rule, Destination, network).equals(R0, &octets(network.network()))
}

/// Matches packets from a network to an address outside of it.
pub fn leaves_network(rule: Expressions, network: IpNet) -> Expressions {
    outside(source(rule, network), Destination, network)
}

/// Matches if an address is not in the network.
pub fn outside(rule: Expressions, address: PacketField, network: IpNet) -> Expressions {
    masked(rule, address, network).differs(R0, &octets(network.network()))
}

/// Loads an address without the host bits of `network`.
fn masked(rule: Expressions, address: PacketField, network: IpNet) -> Expressions {
    let mask = octets(network.netmask());
    rule.load_fields(&[address]).bitwise(R0, &mask, &vec![0; mask.len()])
}

/// Matches the outer packets of the tunnel between nodes. Other tunnels may share the port; the
/// network identifier, three bytes behind the UDP header and the VXLAN flags, identifies ours.
pub fn pod_tunnel_packet(family: IpFamily) -> Expressions {
    let [_, network @ ..] = pod_tunnel::NETWORK_ID.to_be_bytes();
    to_port(transport(family, UDP), pod_tunnel::PORT)
        .payload(Header::Transport, 12, 3, R0)
        .equals(R0, &network)
}

/// The address type "local", in host byte order.
pub const RTN_LOCAL: u32 = 2;

/// Matches packets to an address of this host.
pub fn to_local_address(rule: Expressions) -> Expressions {
    rule.destination_type(R0).equals(R0, &RTN_LOCAL.to_ne_bytes())
}
