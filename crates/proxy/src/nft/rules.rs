//! The constant part of the table: its sets, chains and rules.
//!
//! In nft syntax, with these abbreviations:
//! - a line with `tproxy` stands for two rules, with `meta l4proto tcp` and `meta l4proto udp`;
//! - TAKE is `notrack meta mark set mark accept`;
//! - OUTSIDE is `ip saddr != PODS ip saddr != @nodes fib saddr type != local`.
//!
//! ```text
//! chain prerouting { type filter hook prerouting priority raw
//!   meta l4proto { tcp, udp } meta mark & MARK == MARK th sport 0 drop
//!   ip daddr . meta l4proto . th dport @services tproxy to LISTENER TAKE
//!   meta l4proto tcp socket transparent 1 TAKE
//!   ip daddr . meta l4proto . th dport @services drop
//!   ip daddr SERVICES meta l4proto tcp reject with tcp reset
//!   ip daddr SERVICES reject
//!   ip daddr @further meta l4proto tcp reject with tcp reset
//!   ip daddr @further reject
//!   udp dport 8472 @th,96,24 NETWORK_ID ip saddr != @nodes fib daddr type local drop
//!   ip daddr . meta l4proto . th dport @external fib daddr type local socket transparent 0 accept
//!   ip daddr . meta l4proto . th dport @innerexternal OUTSIDE drop
//!   ip daddr . meta l4proto . th dport @external tproxy to LISTENER TAKE
//!   meta l4proto . th dport @nodeports fib daddr type local socket transparent 0 accept
//!   meta l4proto . th dport @innernodeports fib daddr type local OUTSIDE drop
//!   meta l4proto . th dport @nodeports fib daddr type local tproxy to LISTENER TAKE
//!   meta l4proto . th dport @nodeports, not @healthports, ip saddr PODS ip daddr @nodes tproxy to LISTENER TAKE
//!   a SYN or a datagram from PODS to a port of a peer: tproxy to LISTENER TAKE, or else drop
//!   a SYN for @external or @nodeports: drop
//!   meta l4proto udp socket transparent 1 TAKE
//!   meta l4proto icmp socket transparent 1 TAKE }
//! chain output { type filter hook output priority raw
//!   socket transparent 1 notrack }
//! chain reroute { type route hook output priority mangle
//!   ip daddr . meta l4proto . th dport @pool meta mark set mark }
//! chain postrouting { type nat hook postrouting priority srcnat
//!   ip saddr PODS ip daddr != PODS masquerade }
//! ```
//!
//! Why the rules are as they are:
//! - **Port 0** is the source of the proxy's queries to the policy table. A query that arrives here was allowed,
//!   and is dropped so that it reaches no endpoint.
//! - **Open connections.** `tproxy` finds them by itself. The rules on transparent sockets cover
//!   the rest: connections whose Service was deleted, replies of endpoints to a client's own
//!   address, and ICMP errors. The UDP rule comes late, because the sockets that reply from a
//!   Service's address are transparent too and must not receive requests.
//! - **After a crash,** `tproxy` finds no socket. The packets are dropped, so that clients repeat them to the next proxy.
//! - **Addresses of the pool** are served locally for the node itself, which cannot hear its own announcements.
//! - **A pod that calls another node's node port** is served here. The masquerade would hide it from policies.
//!   The same goes for the other ports of a peer. There, only a SYN is redirected: other packets may answer that host.
//! - **Ports of the host.** A socket that is not transparent belongs to the host, and keeps its
//!   port whatever a Service declares.
//! - **The tunnel between nodes** accepts packets from nodes only. Any other host could send to pods
//!   with a forged source address.
//! - **`externalTrafficPolicy: Local`** without a local endpoint drops packets from outside here.
//!   If the proxy accepted the connection first, the health check of a load balancer would keep the
//!   node in rotation. Open connections are not affected, as the rule on transparent sockets comes
//!   first.
//! - **Connection tracking** is active because of the masquerade. The proxy's connections are
//!   exempt and take no space in its table, except those of clients on the node itself: their
//!   packets reach these chains only after they have left the socket. Those to endpoints outside the
//!   pod network are tracked too.
//! - **The masquerade** is also in the agent's table, but an agent of version 0.1.0 has none.

use ipnet::IpNet;
use xebec_netlink::nftables::PacketField::{Destination, Source};
use xebec_netlink::nftables::expression::{Expressions, Meta, R0};
use xebec_netlink::nftables::matches::{
    RTN_LOCAL, TCP, UDP, destination, has_host_socket, has_proxy_socket, leaves_network, outside,
    pod_tunnel_packet, policy_query, source, tcp_syn, to_local_address, transport,
};
use xebec_netlink::nftables::{Chain, Hook, NftSet};
use xebec_netlink::policy_routing::PACKET_MARK;

use super::{EXTERNAL, INSIDE_ONLY_EXTERNAL, INSIDE_ONLY_NODE_PORTS, NODE_PORTS, NODES, SERVICES};
use super::{FURTHER, HEALTH_PORTS, PEER_ADDRESSES, PEER_PORTS, PEER_SOCKETS, PEERS, POOL, TableSettings};

const PREROUTING: &str = "prerouting";
const OUTPUT: &str = "output";
const REROUTE: &str = "reroute";
const POSTROUTING: &str = "postrouting";

/// The priority before connection tracking.
pub(super) const RAW: i32 = -300;

pub(super) const CHAINS: [Chain; 4] = [
    Chain { name: REROUTE, kind: "route", hook: Hook::Output, priority: -150 },
    Chain { name: PREROUTING, kind: "filter", hook: Hook::Prerouting, priority: RAW },
    Chain { name: OUTPUT, kind: "filter", hook: Hook::Output, priority: RAW },
    Chain { name: POSTROUTING, kind: "nat", hook: Hook::Postrouting, priority: 100 },
];

/// Every rule with its chain, in order.
pub(super) fn rules(settings: &TableSettings) -> [(&'static str, Expressions); 37] {
    let family = settings.family();
    let services = settings.services;
    let pods = settings.pods;
    let in_set = |set: NftSet<'_>| Expressions::for_family(family).lookup(set);
    let to_other_node = |rule: Expressions| {
        source(rule.lookup(NODE_PORTS), pods)
            .lookup(NftSet { key: &[Destination], ..NODES })
            .lookup_absent(HEALTH_PORTS)
    };
    let to_one_peer = |rule| source(rule, pods).lookup(PEER_ADDRESSES);
    let to_any_peer = |rule| source(rule, pods).lookup(PEERS).lookup(PEER_PORTS).lookup_absent(PEER_SOCKETS);
    let icmp = family.pick(nix::libc::IPPROTO_ICMP, nix::libc::IPPROTO_ICMPV6) as u8;
    [
        (PREROUTING, policy_query(family, TCP).drop()),
        (PREROUTING, policy_query(family, UDP).drop()),
        (PREROUTING, redirect(in_set(SERVICES), TCP, settings)),
        (PREROUTING, redirect(in_set(SERVICES), UDP, settings)),
        (PREROUTING, deliver_locally(has_proxy_socket(transport(family, TCP)))),
        (PREROUTING, in_set(SERVICES).drop()),
        (PREROUTING, destination(transport(family, TCP), services).reject_with_reset()),
        (PREROUTING, destination(Expressions::for_family(family), services).reject_with_icmp()),
        (PREROUTING, transport(family, TCP).lookup(FURTHER).reject_with_reset()),
        (PREROUTING, in_set(FURTHER).reject_with_icmp()),
        (PREROUTING, to_local_address(pod_tunnel_packet(family).lookup_absent(NODES)).drop()),
        (PREROUTING, has_host_socket(to_local_address(in_set(EXTERNAL))).accept()),
        (PREROUTING, from_outside(in_set(INSIDE_ONLY_EXTERNAL), pods).drop()),
        (PREROUTING, redirect(in_set(EXTERNAL), TCP, settings)),
        (PREROUTING, redirect(in_set(EXTERNAL), UDP, settings)),
        (PREROUTING, has_host_socket(to_local_address(in_set(NODE_PORTS))).accept()),
        (PREROUTING, from_outside(to_local_address(in_set(INSIDE_ONLY_NODE_PORTS)), pods).drop()),
        (PREROUTING, redirect(to_local_address(in_set(NODE_PORTS)), TCP, settings)),
        (PREROUTING, redirect(to_local_address(in_set(NODE_PORTS)), UDP, settings)),
        (PREROUTING, redirect(to_other_node(Expressions::for_family(family)), TCP, settings)),
        (PREROUTING, redirect(to_other_node(Expressions::for_family(family)), UDP, settings)),
        (PREROUTING, redirect(to_one_peer(tcp_syn(family)), TCP, settings)),
        (PREROUTING, redirect(to_one_peer(transport(family, UDP)), UDP, settings)),
        (PREROUTING, redirect(to_any_peer(tcp_syn(family)), TCP, settings)),
        (PREROUTING, redirect(to_any_peer(transport(family, UDP)), UDP, settings)),
        (PREROUTING, to_one_peer(tcp_syn(family)).drop()),
        (PREROUTING, to_one_peer(transport(family, UDP)).drop()),
        (PREROUTING, to_any_peer(tcp_syn(family)).drop()),
        (PREROUTING, to_any_peer(transport(family, UDP)).drop()),
        (PREROUTING, to_other_node(tcp_syn(family)).drop()),
        (PREROUTING, tcp_syn(family).lookup(EXTERNAL).drop()),
        (PREROUTING, to_local_address(tcp_syn(family).lookup(NODE_PORTS)).drop()),
        (PREROUTING, deliver_locally(has_proxy_socket(transport(family, UDP)))),
        (PREROUTING, deliver_locally(has_proxy_socket(transport(family, icmp)))),
        (OUTPUT, has_proxy_socket(Expressions::for_family(family)).notrack()),
        (REROUTE, in_set(POOL).add_mark(PACKET_MARK)),
        (POSTROUTING, leaves_network(Expressions::for_family(family), pods).masquerade()),
    ]
}

/// Matches packets that come from outside the cluster: not from a pod, a node or this host.
fn from_outside(rule: Expressions, pods: IpNet) -> Expressions {
    outside(rule, Source, pods).lookup_absent(NODES).source_type(R0).differs(R0, &RTN_LOCAL.to_ne_bytes())
}

/// The kernel needs no match on the protocol. But without one, `nft` refuses a saved ruleset, and the host
/// would boot without its firewall.
fn redirect(rule: Expressions, protocol: u8, settings: &TableSettings) -> Expressions {
    let rule = rule.meta(Meta::Protocol, R0).equals(R0, &[protocol]);
    deliver_locally(rule.tproxy(settings.listener))
}

/// The mark makes the kernel deliver a packet locally, whatever its destination.
fn deliver_locally(rule: Expressions) -> Expressions {
    rule.notrack().add_mark(PACKET_MARK).accept()
}
