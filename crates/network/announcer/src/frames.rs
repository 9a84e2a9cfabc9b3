//! The Ethernet frames of ARP (RFC 826, 5227) and of neighbor discovery (RFC 4861). Pure.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use etherparse::{NetSlice, PacketBuilder, SlicedPacket, TransportSlice};
use xebec_apimachinery::ip::from_octets;

use crate::election::Broadcast;

pub(crate) type MacAddress = [u8; 6];

pub(crate) const SOLICITATION: u8 = 135;
pub(crate) const ADVERTISEMENT: u8 = 136;
/// The EtherType, the types and lengths of both addresses, and the first byte of the operation.
const ARP_HEADER: [u8; 9] = [8, 6, 0, 1, 8, 0, 6, 4, 0];
const ARP_REQUEST: u8 = 1;
const ARP_REPLY: u8 = 2;
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// Proves that no router has passed the packet on.
const HOP_LIMIT: u8 = 255;
const SOLICITED: u8 = 0x40;
const OVERRIDE: u8 = 0x20;

/// What a neighbor has sent.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct NeighborMessage {
    pub(crate) sender: MacAddress,
    /// The address that it says it has. Unspecified in a probe.
    pub(crate) claimed: IpAddr,
    /// The address that it asks for.
    pub(crate) asked: Option<IpAddr>,
}

impl NeighborMessage {
    pub(crate) fn parse(frame: &[u8]) -> Option<Self> {
        let packet = SlicedPacket::from_ethernet(frame).ok()?;
        let sender = *frame.get(6..)?.first_chunk()?;
        let (claimed, asked) = match (packet.net?, packet.transport) {
            (NetSlice::Arp(arp), _) => {
                let is_request = arp.operation().0 == u16::from(ARP_REQUEST);
                (
                    from_octets(arp.sender_protocol_addr())?,
                    if is_request { from_octets(arp.target_protocol_addr()) } else { None },
                )
            }
            (NetSlice::Ipv6(ip), Some(TransportSlice::Icmpv6(icmp)))
                if ip.header().hop_limit() == HOP_LIMIT =>
            {
                let target = from_octets(icmp.payload().get(..16)?)?;
                match icmp.type_u8() {
                    SOLICITATION => (ip.header().source_addr().into(), Some(target)),
                    ADVERTISEMENT => (target, None),
                    _ => return None,
                }
            }
            _ => return None,
        };
        Some(Self { sender, claimed, asked: asked.filter(|asked| *asked != claimed) })
    }

    /// Says that `own` has the address that was asked for.
    pub(crate) fn answer(&self, own: MacAddress) -> Option<Vec<u8>> {
        match (self.asked?, self.claimed) {
            (IpAddr::V4(address), IpAddr::V4(asker)) => Some(arp(
                ARP_REPLY,
                LinkAddresses { mac: own, ip: address },
                LinkAddresses { mac: self.sender, ip: asker },
            )),
            (IpAddr::V6(address), IpAddr::V6(asker)) => Some(discovery(
                ADVERTISEMENT,
                SOLICITED | OVERRIDE,
                address,
                LinkAddresses { mac: own, ip: address },
                LinkAddresses { mac: self.sender, ip: asker },
            )),
            _ => None,
        }
    }
}

pub(crate) fn broadcast(message: Broadcast, own: MacAddress, address: IpAddr) -> Vec<u8> {
    match (message, address) {
        (Broadcast::Probe, IpAddr::V4(address)) => arp(
            ARP_REQUEST,
            LinkAddresses { mac: own, ip: Ipv4Addr::UNSPECIFIED },
            LinkAddresses { mac: [0xff; 6], ip: address },
        ),
        (Broadcast::Claim, IpAddr::V4(address)) => arp(
            ARP_REQUEST,
            LinkAddresses { mac: own, ip: address },
            LinkAddresses { mac: [0xff; 6], ip: address },
        ),
        (Broadcast::Probe, IpAddr::V6(address)) => discovery(
            SOLICITATION,
            0,
            address,
            LinkAddresses { mac: own, ip: Ipv6Addr::UNSPECIFIED },
            to_group(solicited_group(address)),
        ),
        (Broadcast::Claim, IpAddr::V6(address)) => discovery(
            ADVERTISEMENT,
            OVERRIDE,
            address,
            LinkAddresses { mac: own, ip: address },
            to_group(ALL_NODES),
        ),
    }
}

/// The multicast group in which neighbors ask for an address.
pub(crate) fn solicited_group(address: Ipv6Addr) -> Ipv6Addr {
    let [.., high, low] = address.segments();
    Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00 | high, low)
}

/// The sender or the receiver of a frame.
struct LinkAddresses<A> {
    mac: MacAddress,
    ip: A,
}

fn to_group(group: Ipv6Addr) -> LinkAddresses<Ipv6Addr> {
    let [.., a, b, c, d] = group.octets();
    LinkAddresses { mac: [0x33, 0x33, a, b, c, d], ip: group }
}

fn arp(operation: u8, from: LinkAddresses<Ipv4Addr>, to: LinkAddresses<Ipv4Addr>) -> Vec<u8> {
    let target = if operation == ARP_REPLY { to.mac } else { [0; 6] };
    [
        &to.mac[..],
        &from.mac,
        &ARP_HEADER,
        &[operation],
        &from.mac,
        &from.ip.octets(),
        &target,
        &to.ip.octets(),
    ]
    .concat()
}

fn discovery(
    kind: u8,
    flags: u8,
    target: Ipv6Addr,
    from: LinkAddresses<Ipv6Addr>,
    to: LinkAddresses<Ipv6Addr>,
) -> Vec<u8> {
    let mut payload = target.octets().to_vec();
    let mut frame = Vec::new();
    if kind == ADVERTISEMENT {
        // The option "target link-layer address".
        payload.extend([2, 1].into_iter().chain(from.mac));
    }
    let header = PacketBuilder::ethernet2(from.mac, to.mac).ipv6(from.ip.octets(), to.ip.octets(), HOP_LIMIT);
    header.icmpv6_raw(kind, 0, [flags, 0, 0, 0]).write(&mut frame, &payload).expect("the payload is short");
    frame
}
