//! Matches on IPv4 packets that several tables use.

use ipnet::Ipv4Net;
use xebec_api::pod_tunnel;

use super::expression::{Expressions, Header, Meta, R0};
use crate::policy_routing::PACKET_MARK;

/// The offset of the source address in the IPv4 header.
pub const SOURCE: u32 = 12;
/// The offset of the destination address in the IPv4 header.
pub const DESTINATION: u32 = 16;

/// Matches IPv4 packets.
pub fn ipv4() -> Expressions {
    Expressions::default().meta(Meta::Family, R0).equals(R0, &[2])
}

/// Matches IPv4 packets of a transport protocol.
pub fn ipv4_protocol(protocol: u8) -> Expressions {
    ipv4().meta(Meta::Protocol, R0).equals(R0, &[protocol])
}

/// Matches the first packet of a TCP connection.
pub fn tcp_syn() -> Expressions {
    let (syn, ack) = (0x02, 0x10);
    let flags = ipv4_protocol(nix::libc::IPPROTO_TCP as u8).payload(Header::Transport, 13, 1, R0);
    flags.bitwise(R0, [syn | ack], [0]).equals(R0, &[syn])
}

/// Matches the packets by which the proxy asks whether policies allow a connection. Their source port is 0.
pub fn policy_query(protocol: u8) -> Expressions {
    ipv4_protocol(protocol).has_mark(PACKET_MARK).payload(Header::Transport, 0, 2, R0).equals(R0, &[0; 2])
}

/// Matches packets of a transparent socket.
pub fn has_proxy_socket(rule: Expressions) -> Expressions {
    rule.socket_is_transparent(R0).equals(R0, &[1])
}

/// Matches packets from a network.
pub fn source(rule: Expressions, network: Ipv4Net) -> Expressions {
    masked(rule, SOURCE, network).equals(R0, &network.network().octets())
}

/// Matches packets to a network.
pub fn destination(rule: Expressions, network: Ipv4Net) -> Expressions {
    masked(rule, DESTINATION, network).equals(R0, &network.network().octets())
}

/// Matches packets from a network to an address outside of it.
pub fn leaves_network(rule: Expressions, network: Ipv4Net) -> Expressions {
    masked(source(rule, network), DESTINATION, network).differs(R0, &network.network().octets())
}

/// Loads the address at `offset` into [`R0`], without the host bits of `network`.
pub fn masked(rule: Expressions, offset: u32, network: Ipv4Net) -> Expressions {
    rule.payload(Header::Network, offset, 4, R0).bitwise(R0, network.netmask().octets(), [0; 4])
}

/// Matches the outer packets of the tunnel between nodes. Other tunnels may share the port; the
/// network identifier, three bytes behind the UDP header and the VXLAN flags, identifies ours.
pub fn pod_tunnel_packet() -> Expressions {
    let [_, network @ ..] = pod_tunnel::NETWORK_ID.to_be_bytes();
    let port = ipv4_protocol(nix::libc::IPPROTO_UDP as u8).payload(Header::Transport, 2, 2, R0);
    port.equals(R0, &pod_tunnel::PORT.to_be_bytes())
        .payload(Header::Transport, 12, 3, R0)
        .equals(R0, &network)
}

/// The address type "local", in host byte order.
pub const RTN_LOCAL: u32 = 2;

/// Matches packets to an address of this host.
pub fn to_local_address(rule: Expressions) -> Expressions {
    rule.destination_type(R0).equals(R0, &RTN_LOCAL.to_ne_bytes())
}
