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
//!   meta l4proto udp socket transparent 1 TAKE
//!   meta l4proto icmp socket transparent 1 TAKE }
//! chain output { type filter hook output priority raw
//!   socket transparent 1 notrack }
//! chain postrouting { type nat hook postrouting priority srcnat
//!   ip saddr PODS ip daddr != PODS masquerade }
//! ```
//!
//! Why the rules are as they are:
//! - **Port 0** is the source of the proxy's queries to the policy table, which have had their answer.
//! - **Open connections.** `tproxy` finds them by itself. The rules on transparent sockets cover
//!   the rest: connections whose Service was deleted, replies of endpoints to a client's own
//!   address, and ICMP errors. The UDP rule comes late, because the sockets that reply from a
//!   Service's address are transparent too and must not receive requests.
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

use ipnet::Ipv4Net;
use xebec_netlink::nftables::expression::{Expressions, Header, Meta, R0, R1, R2};
use xebec_netlink::nftables::matches::{
    DESTINATION, RTN_LOCAL, SOURCE, destination, has_proxy_socket, ipv4, ipv4_protocol, leaves_network,
    masked, pod_tunnel_packet, policy_query, to_local_address,
};
use xebec_netlink::nftables::{Chain, Hook, NftSet};
use xebec_netlink::policy_routing::PACKET_MARK;

use super::{EXTERNAL, ICMP, INSIDE_ONLY_EXTERNAL, INSIDE_ONLY_NODE_PORTS, NODE_PORTS, NODES, SERVICES};
use super::{FURTHER, TCP, TableSettings, UDP};

pub(super) const ADDRESS: u32 = 7;
const PROTOCOL: u32 = 12;
pub(super) const PORT: u32 = 13;

const SERVICE: u32 = (ADDRESS << 12) | (PROTOCOL << 6) | PORT;

const SERVICES_SET: NftSet = NftSet { name: SERVICES, id: 1, key_type: SERVICE, key_bytes: 12 };
const NODE_PORT: u32 = (PROTOCOL << 6) | PORT;
const NODE_PORTS_SET: NftSet = NftSet { name: NODE_PORTS, id: 2, key_type: NODE_PORT, key_bytes: 8 };
const EXTERNAL_SET: NftSet = NftSet { name: EXTERNAL, id: 3, key_type: SERVICE, key_bytes: 12 };
const NODES_SET: NftSet = NftSet { name: NODES, id: 4, key_type: ADDRESS, key_bytes: 4 };
const INSIDE_ONLY_EXTERNAL_SET: NftSet =
    NftSet { name: INSIDE_ONLY_EXTERNAL, id: 5, key_type: SERVICE, key_bytes: 12 };
const INSIDE_ONLY_NODE_PORTS_SET: NftSet =
    NftSet { name: INSIDE_ONLY_NODE_PORTS, id: 6, key_type: NODE_PORT, key_bytes: 8 };
const FURTHER_SET: NftSet = NftSet { name: FURTHER, id: 7, key_type: ADDRESS, key_bytes: 4 };

pub(super) const SETS: [&NftSet; 7] = [
    &SERVICES_SET,
    &NODE_PORTS_SET,
    &EXTERNAL_SET,
    &NODES_SET,
    &INSIDE_ONLY_EXTERNAL_SET,
    &INSIDE_ONLY_NODE_PORTS_SET,
    &FURTHER_SET,
];

const PREROUTING: &str = "prerouting";
const OUTPUT: &str = "output";
const POSTROUTING: &str = "postrouting";

/// The priority before connection tracking.
pub(super) const RAW: i32 = -300;

pub(super) const CHAINS: [Chain; 3] = [
    Chain { name: PREROUTING, kind: "filter", hook: Hook::Prerouting, priority: RAW },
    Chain { name: OUTPUT, kind: "filter", hook: Hook::Output, priority: RAW },
    Chain { name: POSTROUTING, kind: "nat", hook: Hook::Postrouting, priority: 100 },
];

/// Every rule with its chain, in order.
pub(super) fn rules(settings: &TableSettings) -> [(&'static str, Expressions); 22] {
    let (services, pods) = (settings.services, settings.pods);
    [
        (PREROUTING, policy_query(TCP).drop()),
        (PREROUTING, policy_query(UDP).drop()),
        (PREROUTING, redirect(service(&SERVICES_SET), TCP, settings)),
        (PREROUTING, redirect(service(&SERVICES_SET), UDP, settings)),
        (PREROUTING, deliver_locally(has_proxy_socket(ipv4_protocol(TCP)))),
        (PREROUTING, destination(ipv4_protocol(TCP), services).reject_with_reset()),
        (PREROUTING, destination(ipv4(), services).reject_with_icmp()),
        (PREROUTING, to_further_address(ipv4_protocol(TCP)).reject_with_reset()),
        (PREROUTING, to_further_address(ipv4()).reject_with_icmp()),
        (PREROUTING, tunnel_from_unknown_node().drop()),
        (PREROUTING, has_host_socket(to_local_address(service(&EXTERNAL_SET))).accept()),
        (PREROUTING, from_outside(service(&INSIDE_ONLY_EXTERNAL_SET), pods).drop()),
        (PREROUTING, redirect(service(&EXTERNAL_SET), TCP, settings)),
        (PREROUTING, redirect(service(&EXTERNAL_SET), UDP, settings)),
        (PREROUTING, has_host_socket(to_local_address(node_port(&NODE_PORTS_SET))).accept()),
        (PREROUTING, from_outside(to_local_address(node_port(&INSIDE_ONLY_NODE_PORTS_SET)), pods).drop()),
        (PREROUTING, redirect(to_local_address(node_port(&NODE_PORTS_SET)), TCP, settings)),
        (PREROUTING, redirect(to_local_address(node_port(&NODE_PORTS_SET)), UDP, settings)),
        (PREROUTING, deliver_locally(has_proxy_socket(ipv4_protocol(UDP)))),
        (PREROUTING, deliver_locally(has_proxy_socket(ipv4_protocol(ICMP)))),
        (OUTPUT, has_proxy_socket(ipv4()).notrack()),
        (POSTROUTING, leaves_network(ipv4(), pods).masquerade()),
    ]
}

/// Matches if a socket of the host listens there or has the connection.
fn has_host_socket(rule: Expressions) -> Expressions {
    rule.socket_is_transparent(R0).equals(R0, &[0])
}

/// Matches a destination in a set of addresses and ports.
fn service(set: &NftSet) -> Expressions {
    let key = ipv4().payload(Header::Network, DESTINATION, 4, R0).meta(Meta::Protocol, R1);
    key.payload(Header::Transport, 2, 2, R2).lookup(set.name, set.id, R0)
}

fn to_further_address(rule: Expressions) -> Expressions {
    rule.payload(Header::Network, DESTINATION, 4, R0).lookup(FURTHER, FURTHER_SET.id, R0)
}

fn node_port(set: &NftSet) -> Expressions {
    let key = ipv4().meta(Meta::Protocol, R0).payload(Header::Transport, 2, 2, R1);
    key.lookup(set.name, set.id, R0)
}

/// Matches packets that come from outside the cluster: not from a pod, a node or this host.
fn from_outside(rule: Expressions, pods: Ipv4Net) -> Expressions {
    let rule = masked(rule, SOURCE, pods).differs(R0, &pods.network().octets());
    let rule = rule.payload(Header::Network, SOURCE, 4, R0).lookup_absent(NODES, NODES_SET.id, R0);
    rule.source_type(R0).differs(R0, &RTN_LOCAL.to_ne_bytes())
}

/// Matches packets to this node's tunnel that do not come from a node.
fn tunnel_from_unknown_node() -> Expressions {
    let source = pod_tunnel_packet().payload(Header::Network, SOURCE, 4, R0);
    to_local_address(source.lookup_absent(NODES, NODES_SET.id, R0))
}

/// The kernel needs no match on the protocol. But without one, `nft` refuses a saved ruleset, and the host
/// would boot without its firewall.
fn redirect(rule: Expressions, protocol: u8, settings: &TableSettings) -> Expressions {
    let rule = rule.meta(Meta::Protocol, R0).equals(R0, &[protocol]);
    let address = settings.listener.ip().octets();
    let rule = rule.load(R0, &address).load(R1, &settings.listener.port().to_be_bytes());
    deliver_locally(rule.tproxy(R0, R1))
}

/// The mark makes the kernel deliver a packet locally, whatever its destination.
fn deliver_locally(rule: Expressions) -> Expressions {
    rule.notrack().add_mark(PACKET_MARK).accept()
}
