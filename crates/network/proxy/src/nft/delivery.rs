//! The rules that bring the proxy's packets to its sockets, whatever other programs do with marks and routes.
//!
//! Many of these packets have a destination that is not this host: an external address, or the client to which an
//! endpoint replies. While the kernel routes such a packet, it has a *stand-in* as its destination: an address that is
//! local, and from which the real one follows. This is address translation without a table of connections.
//!
//! ```text
//! ─► arrive ─► prerouting ─► chains of others ─► before-routing ─► table local ─► input ─► chains of others ─► socket
//!              selects                           hides                            reveals
//! ```
//!
//! - **IPv4:** the first half of the destination moves into the header's identification, which has served its
//!   purpose once the fragments are joined.
//! - **IPv6:** the first bit of the destination is inverted.
//!
//! The checksums of TCP and UDP stay as they are, and are right again before anybody checks them.

use xebec_apimachinery::ip::{IpFamily, octets};
use xebec_netlink::local_routes::stand_in_networks;
use xebec_netlink::nftables::PacketField::Destination;
use xebec_netlink::nftables::expression::{Expressions, Header, R0};
use xebec_netlink::nftables::matches::{
    RTN_LOCAL, TCP, UDP, destination, from_loopback, from_port, has_proxy_socket, leaves_network,
    not_from_loopback, tcp_syn, transport,
};
use xebec_netlink::nftables::{Chain, Hook, PACKET_MARK};

use super::rules::{RAW, SELECT};
use super::{ChainRule, POOL, TableSettings};

const ARRIVE: &str = "arrive";
const PREROUTING: &str = "prerouting";
pub(super) const BEFORE_ROUTING: &str = "before-routing";
const INPUT: &str = "input";
const MARK_AGAIN: &str = "mark-again";
const REROUTE: &str = "reroute";

/// Takes a packet for the proxy.
pub(super) const TAKE: &str = "take";
/// Takes a packet that has a socket of the proxy.
pub(super) const TAKE_OPEN: &str = "take-open";
/// Gives a packet its stand-in, unless its destination is local.
pub(super) const MAKE_LOCAL: &str = "make-local";
const ARRIVE_AGAIN: &str = "arrive-again";
const HIDE: &str = "hide";
const REVEAL: &str = "reveal";
const MARK_RAW: &str = "mark-raw";
const REROUTE_RAW: &str = "reroute-raw";

pub(super) const CHAINS: [&str; 8] =
    [TAKE, TAKE_OPEN, MAKE_LOCAL, ARRIVE_AGAIN, HIDE, REVEAL, MARK_RAW, REROUTE_RAW];

/// After the table `mangle` of iptables, and before the policy table.
const BEFORE_POLICIES: i32 = -20;

pub(super) const BASE_CHAINS: [Chain; 6] = [
    Chain { name: ARRIVE, kind: "filter", hook: Hook::Prerouting, priority: i32::MIN },
    Chain { name: PREROUTING, kind: "filter", hook: Hook::Prerouting, priority: RAW },
    Chain { name: BEFORE_ROUTING, kind: "filter", hook: Hook::Prerouting, priority: i32::MAX },
    Chain { name: INPUT, kind: "filter", hook: Hook::Input, priority: i32::MIN },
    Chain { name: MARK_AGAIN, kind: "filter", hook: Hook::Output, priority: BEFORE_POLICIES },
    Chain { name: REROUTE, kind: "route", hook: Hook::Output, priority: i32::MAX },
];

// Offsets in the headers of IP.
const IPV4_IDENTIFICATION: u32 = 4;
const IPV4_CHECKSUM: u32 = 10;
const IPV4_DESTINATION: u32 = 16;
const IPV6_DESTINATION: u32 = 24;

pub(super) fn rules(settings: &TableSettings) -> Vec<ChainRule> {
    let family = settings.family();
    [arrival_rules(family), routing_rules(settings), output_rules(family), translation_rules(family)].concat()
}

/// A packet that arrives with the mark comes from [`REROUTE`], or from a bridge.
///
/// With `br_netfilter`, a bridge runs the prerouting chains itself. The packet then enters IP, which forgets the socket
/// that `tproxy` has chosen, and a hook of the lowest priority skips those chains. Of two hooks with the same
/// priority the newer one runs first. So [`ARRIVE`] can choose the socket again, if the table is newer than that hook.
fn arrival_rules(family: IpFamily) -> Vec<ChainRule> {
    let mut rules = vec![(ARRIVE, Expressions::for_family(family).has_mark(PACKET_MARK).goto(ARRIVE_AGAIN))];
    for to_stand_in in to_stand_ins(family) {
        // Somebody else's packet for a stand-in would reach any address behind the back of the host's firewall.
        rules.push((ARRIVE, to_stand_in.clone().drop()));
        rules.push((ARRIVE_AGAIN, to_stand_in.jump(REVEAL)));
    }
    rules.extend([
        (ARRIVE_AGAIN, from_loopback(Expressions::default()).accept()),
        (ARRIVE_AGAIN, Expressions::default().is_untracked().jump(SELECT)),
        (ARRIVE_AGAIN, Expressions::default().is_untracked().goto(MAKE_LOCAL)),
    ]);
    rules
}

/// A client's packet gets its stand-in last, so that the host's blocklists see its real destination. A pod's reply to
/// a client outside the pod network gets it at once, because Docker drops what others send to its containers.
fn routing_rules(settings: &TableSettings) -> Vec<ChainRule> {
    let family = settings.family();
    let any = || Expressions::for_family(family);
    let take = || Expressions::default().notrack().add_mark(PACKET_MARK);
    let to_other_host = Expressions::default().destination_type(R0).differs(R0, &RTN_LOCAL.to_ne_bytes());
    let mut rules = vec![
        (PREROUTING, not_from_loopback(any()).goto(SELECT)),
        // The kernel tracks one direction of the host's own connections to the proxy, and so takes them for invalid.
        (PREROUTING, has_proxy_socket(any().belongs_to_no_connection()).notrack()),
        // The host's own packets are selected last. A reverse path filter spares them only while they have no socket.
        (BEFORE_ROUTING, from_loopback(any()).goto(SELECT)),
        (TAKE, take()),
        (TAKE_OPEN, take()),
        (TAKE_OPEN, leaves_network(any(), settings.pods).goto(MAKE_LOCAL)),
        // The first two rules spare most packets the lookup of a route. A stand-in does no harm to a local address.
        (MAKE_LOCAL, destination(any(), settings.services).accept()),
        (MAKE_LOCAL, destination(any(), settings.pods).goto(HIDE)),
        (MAKE_LOCAL, to_other_host.goto(HIDE)),
        (BEFORE_ROUTING, any().has_mark(PACKET_MARK).is_untracked().goto(MAKE_LOCAL)),
    ];
    // The remaining rules of `BEFORE_ROUTING` are for packets whose mark another program has overwritten.
    for to_stand_in in to_stand_ins(family) {
        rules.push((BEFORE_ROUTING, to_stand_in.clone().add_mark(PACKET_MARK).accept()));
        rules.push((INPUT, to_stand_in.goto(REVEAL)));
    }
    rules.push((
        BEFORE_ROUTING,
        has_proxy_socket(any().is_untracked()).add_mark(PACKET_MARK).goto(MAKE_LOCAL),
    ));
    rules
}

/// Keeps two kinds of packets on this host: the [raw ones](crate::raw_packets) that the proxy sends to itself, and the
/// node's own for an address of the pool, whose announcements it cannot hear.
fn output_rules(family: IpFamily) -> Vec<ChainRule> {
    let from_raw_socket = || Expressions::default().has_socket_mark(PACKET_MARK);
    let mut rules = vec![
        (MARK_AGAIN, from_raw_socket().goto(MARK_RAW)),
        (REROUTE, Expressions::for_family(family).lookup(POOL).add_mark(PACKET_MARK).goto(HIDE)),
        (REROUTE, from_raw_socket().goto(REROUTE_RAW)),
    ];
    for kind in [tcp_syn(family), from_port(transport(family, TCP), 0), from_port(transport(family, UDP), 0)]
    {
        let raw_packet = kind.add_mark(PACKET_MARK);
        rules.push((MARK_RAW, raw_packet.clone()));
        rules.push((REROUTE_RAW, raw_packet.goto(HIDE)));
    }
    rules
}

fn to_stand_ins(family: IpFamily) -> impl Iterator<Item = Expressions> {
    stand_in_networks(family)
        .iter()
        .map(move |network| destination(Expressions::for_family(family), *network))
}

fn translation_rules(family: IpFamily) -> Vec<ChainRule> {
    if family == IpFamily::V6 {
        let first_bit = (1_u128 << 127).to_be_bytes();
        let inverted =
            Expressions::for_family(family).load_fields(&[Destination]).bitwise(R0, [0xff; 16], first_bit);
        let invert = inverted.set_payload(Header::Network, IPV6_DESTINATION, 16, None);
        return vec![(HIDE, invert.clone()), (REVEAL, invert)];
    }
    // These rules name no family. Otherwise `nft` would list the fields with types, and refuse to load that listing.
    let read = |offset: u32| Expressions::default().payload(Header::Network, offset, 2, R0);
    let write =
        |value: Expressions, offset: u32| value.set_payload(Header::Network, offset, 2, Some(IPV4_CHECKSUM));
    let prefix = Expressions::default().load(R0, &octets(stand_in_networks(family)[0].network())[..2]);
    vec![
        (HIDE, write(read(IPV4_DESTINATION), IPV4_IDENTIFICATION)),
        (HIDE, write(prefix, IPV4_DESTINATION)),
        (REVEAL, write(read(IPV4_IDENTIFICATION), IPV4_DESTINATION)),
    ]
}
