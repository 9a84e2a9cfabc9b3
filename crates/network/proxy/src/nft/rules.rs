//! The rules that select the packets for the proxy. Those of [`super::delivery`] call them, and deliver the packets.
//!
//! In nft syntax, with these abbreviations:
//! - a line with `tproxy` stands for two rules, with `meta l4proto tcp` and `meta l4proto udp`;
//! - TAKE is `notrack meta mark set mark`, and ends the chain;
//! - OUTSIDE is `ip saddr != PODS ip saddr != @nodes fib saddr type != local`.
//!
//! ```text
//! chain select {
//!   meta l4proto { tcp, udp } meta mark & MARK == MARK th sport 0 drop
//!   ip daddr . meta l4proto . th dport @services tproxy to LISTENER TAKE
//!   meta l4proto tcp socket transparent 1 TAKE
//!   meta l4proto icmp socket transparent 1 TAKE
//!   icmpv6 type packet-too-big accept
//!   ip daddr . meta l4proto . th dport @services drop
//!   ip daddr SERVICES meta l4proto tcp goto refuse
//!   ip daddr SERVICES reject
//!   ip daddr @further meta l4proto tcp goto refuse
//!   ip daddr @further reject
//!   udp dport 8472 @th,96,24 NETWORK_ID ip saddr != @nodes fib daddr type local drop
//!   neither @external nor @nodeports nor a peer: go to the last rule
//!   ip daddr . meta l4proto . th dport @external fib daddr type local socket transparent 0 accept
//!   ip daddr . meta l4proto . th dport @innerexternal OUTSIDE drop
//!   ip daddr . meta l4proto . th dport @external tproxy to LISTENER TAKE
//!   meta l4proto . th dport @nodeports fib daddr type local socket transparent 0 accept
//!   meta l4proto . th dport @innernodeports fib daddr type local OUTSIDE drop
//!   meta l4proto . th dport @nodeports fib daddr type local tproxy to LISTENER TAKE
//!   meta l4proto . th dport @nodeports, not @healthports, ip saddr PODS ip daddr @nodes tproxy to LISTENER TAKE
//!   a SYN or a datagram from PODS to a port of a peer: tproxy to LISTENER TAKE, or else drop
//!   a SYN for @external or @nodeports: drop
//!   meta l4proto udp socket transparent 1 TAKE }
//! chain refuse {
//!   jump log-refused
//!   meta l4proto tcp reject with tcp reset }
//! chain output { type filter hook output priority raw
//!   socket transparent 1 notrack }
//! ```
//!
//! Why the rules are as they are:
//! - **Every expression costs each packet time,** so rare cases stand behind one match that the others fail.
//! - **Port 0** is the source of the proxy's queries to the policy table. A query that arrives here was allowed,
//!   and is dropped so that it reaches no endpoint.
//! - **Open connections.** `tproxy` finds them by itself. The rules on transparent sockets cover
//!   the rest: connections whose Service was deleted, replies of endpoints to a client's own
//!   address, and ICMP errors. The UDP rule comes late, so that only replies pay for it.
//! - **After a crash,** `tproxy` finds no socket. The packets are dropped, so that clients repeat them to the next proxy.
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
//! - **Connection tracking** is active because of the agent's masquerade. The proxy's connections are
//!   exempt and take no space in its table, except those of clients on the node itself: their
//!   packets reach these chains only after they have left the socket. Those to endpoints outside the
//!   pod network are tracked too.

use ipnet::IpNet;
use xebec_netlink::nftables::PacketField::{Destination, Source};
use xebec_netlink::nftables::expression::{Expressions, Meta, R0};
use xebec_netlink::nftables::matches::{
    RTN_LOCAL, TCP, UDP, destination, has_host_socket, has_proxy_socket, outside, packet_too_big,
    pod_tunnel_packet, policy_query, source, tcp_syn, to_local_address, transport,
};
use xebec_netlink::nftables::{Chain, Hook, NftSet, PACKET_MARK};

use super::delivery::{TAKE, TAKE_OPEN};
use super::{
    ChainRule, FURTHER, HEALTH_PORTS, PEER_ADDRESSES, PEER_PORTS, PEER_SOCKETS, PEERS, TableSettings,
};
use super::{EXTERNAL, INSIDE_ONLY_EXTERNAL, INSIDE_ONLY_NODE_PORTS, NODE_PORTS, NODES, SERVICES};

pub(super) const SELECT: &str = "select";
pub(super) const OUTPUT: &str = "output";
const DROP_QUERY: &str = "drop-query";
const SELECT_REPLY: &str = "select-reply";
const REFUSE: &str = "refuse";
/// Empty, unless [`super::held_syns`] can add its rules.
pub(super) const LOG_REFUSED: &str = "log-refused";

pub(super) const CHAINS: [&str; 5] = [SELECT, DROP_QUERY, SELECT_REPLY, REFUSE, LOG_REFUSED];

/// The priority before connection tracking, and just before the table `raw` of iptables.
pub(super) const RAW: i32 = -340;

pub(super) const BASE_CHAINS: [Chain; 1] =
    [Chain { name: OUTPUT, kind: "filter", hook: Hook::Output, priority: RAW }];

/// Every rule with its chain, in order.
pub(super) fn rules(settings: &TableSettings) -> Vec<ChainRule> {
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
    let to_no_published_port = [EXTERNAL, NODE_PORTS, PEER_ADDRESSES, PEERS]
        .into_iter()
        .fold(Expressions::for_family(family), Expressions::lookup_absent);
    let icmp = family.pick(nix::libc::IPPROTO_ICMP, nix::libc::IPPROTO_ICMPV6) as u8;
    vec![
        (SELECT, Expressions::default().has_mark(PACKET_MARK).jump(DROP_QUERY)),
        (DROP_QUERY, policy_query(family, TCP).drop()),
        (DROP_QUERY, policy_query(family, UDP).drop()),
        (SELECT, redirect(in_set(SERVICES), TCP, settings)),
        (SELECT, has_proxy_socket(transport(family, TCP)).goto(TAKE_OPEN)),
        (SELECT, redirect(in_set(SERVICES), UDP, settings)),
        (SELECT, has_proxy_socket(transport(family, icmp)).goto(TAKE_OPEN)),
        (SELECT, packet_too_big().accept()),
        (SELECT, in_set(SERVICES).drop()),
        (SELECT, destination(transport(family, TCP), services).goto(REFUSE)),
        (SELECT, destination(Expressions::for_family(family), services).reject_with_icmp()),
        (SELECT, transport(family, TCP).lookup(FURTHER).goto(REFUSE)),
        (SELECT, in_set(FURTHER).reject_with_icmp()),
        (SELECT, to_local_address(pod_tunnel_packet(family).lookup_absent(NODES)).drop()),
        (SELECT, to_no_published_port.goto(SELECT_REPLY)),
        (SELECT, has_host_socket(to_local_address(in_set(EXTERNAL))).accept()),
        (SELECT, from_outside(in_set(INSIDE_ONLY_EXTERNAL), pods).drop()),
        (SELECT, redirect(in_set(EXTERNAL), TCP, settings)),
        (SELECT, redirect(in_set(EXTERNAL), UDP, settings)),
        (SELECT, has_host_socket(to_local_address(in_set(NODE_PORTS))).accept()),
        (SELECT, from_outside(to_local_address(in_set(INSIDE_ONLY_NODE_PORTS)), pods).drop()),
        (SELECT, redirect(to_local_address(in_set(NODE_PORTS)), TCP, settings)),
        (SELECT, redirect(to_local_address(in_set(NODE_PORTS)), UDP, settings)),
        (SELECT, redirect(to_other_node(Expressions::for_family(family)), TCP, settings)),
        (SELECT, redirect(to_other_node(Expressions::for_family(family)), UDP, settings)),
        (SELECT, redirect(to_one_peer(tcp_syn(family)), TCP, settings)),
        (SELECT, redirect(to_one_peer(transport(family, UDP)), UDP, settings)),
        (SELECT, redirect(to_any_peer(tcp_syn(family)), TCP, settings)),
        (SELECT, redirect(to_any_peer(transport(family, UDP)), UDP, settings)),
        (SELECT, to_one_peer(tcp_syn(family)).drop()),
        (SELECT, to_one_peer(transport(family, UDP)).drop()),
        (SELECT, to_any_peer(tcp_syn(family)).drop()),
        (SELECT, to_any_peer(transport(family, UDP)).drop()),
        (SELECT, to_other_node(tcp_syn(family)).drop()),
        (SELECT, tcp_syn(family).lookup(EXTERNAL).drop()),
        (SELECT, to_local_address(tcp_syn(family).lookup(NODE_PORTS)).drop()),
        (SELECT, Expressions::default().goto(SELECT_REPLY)),
        (SELECT_REPLY, has_proxy_socket(transport(family, UDP)).goto(TAKE_OPEN)),
        (REFUSE, Expressions::default().jump(LOG_REFUSED)),
        (REFUSE, transport(family, TCP).reject_with_reset()),
        (OUTPUT, has_proxy_socket(Expressions::for_family(family)).notrack()),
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
    rule.tproxy(settings.listener).goto(TAKE)
}
