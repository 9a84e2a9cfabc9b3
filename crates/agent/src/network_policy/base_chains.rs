//! The constant part of the policy table: which packets are judged.
//!
//! In nft syntax. JUDGE looks up the source in `@isolated-egress`, or the destination in `@isolated-ingress`. Each
//! direction has base chains of its own, because an `accept` ends only one, and both must agree.
//!
//! ```text
//! from-pods   iifname "xbc*": drop IPv6, a forged source, and outer packets of the tunnel
//! forward-*   ct state established,related accept; JUDGE
//! input-*     the same for egress, but accept what is marked for the proxy
//! output-*    JUDGE the proxy's queries, and the SYNs that it sends from a client's address
//! ```
//!
//! A connection to a Service is judged between client and endpoint, never by the Service's address. The node itself
//! reaches all of its pods, as probes need.

use xebec_api::pod_tunnel;
use xebec_dataplane::policy::Direction;
use xebec_netlink::nftables::expression::{Expressions, Header, Meta, R0};
use xebec_netlink::nftables::matches::{RTN_LOCAL, ipv4, pod_tunnel_packet, policy_query, tcp_syn};
use xebec_netlink::nftables::{Chain, Hook};
use xebec_netlink::policy_routing::PACKET_MARK;
use xebec_runtime::POD_LINK_PREFIX;

use super::policy_chains::{isolated_map, load_subject};

/// Before the proxy takes a packet. The node adds no rule of its own to a chain with a negative priority.
const BEFORE_PROXY: i32 = -360;
/// After connection tracking.
const BEFORE_FILTERS: i32 = -10;
const TCP: u8 = libc::IPPROTO_TCP as u8;
const UDP: u8 = libc::IPPROTO_UDP as u8;

/// Each chain with its rules.
pub(super) fn base_chains() -> [(Chain, Vec<Expressions>); 6] {
    let chain =
        |name: &'static str, hook: Hook| Chain { name, kind: "filter", hook, priority: BEFORE_FILTERS };
    let known = || Expressions::default().established_or_related().accept();
    [
        (Chain { priority: BEFORE_PROXY, ..chain("from-pods", Hook::Prerouting) }, forgeries()),
        (chain("forward-egress", Hook::Forward), vec![known(), judge(ipv4(), Direction::Egress)]),
        (chain("forward-ingress", Hook::Forward), vec![known(), judge(ipv4(), Direction::Ingress)]),
        (chain("input-egress", Hook::Input), vec![for_proxy(), known(), judge(ipv4(), Direction::Egress)]),
        (
            chain("output-egress", Hook::Output),
            [vec![query_for_tunnel().drop()], from_proxy(Direction::Egress)].concat(),
        ),
        (chain("output-ingress", Hook::Output), from_proxy(Direction::Ingress)),
    ]
}

/// The masquerade would let a pod send to another node's tunnel, with any inner address.
fn forgeries() -> Vec<Expressions> {
    // A name without its final NUL matches as a prefix.
    let from_others =
        Expressions::default().meta(Meta::InputName, R0).differs(R0, POD_LINK_PREFIX.as_bytes());
    vec![
        from_others.accept(),
        pod_tunnel_packet().drop(),
        ipv4().has_reverse_path().accept(),
        Expressions::default().drop(),
    ]
}

/// So would a Service with a node's tunnel as its endpoint.
fn query_for_tunnel() -> Expressions {
    policy_query(UDP).payload(Header::Transport, 2, 2, R0).equals(R0, &pod_tunnel::PORT.to_be_bytes())
}

fn for_proxy() -> Expressions {
    Expressions::default().has_mark(PACKET_MARK).accept()
}

fn from_proxy(direction: Direction) -> Vec<Expressions> {
    let for_client =
        |rule: Expressions| judge(rule.source_type(R0).differs(R0, &RTN_LOCAL.to_ne_bytes()), direction);
    vec![for_client(policy_query(TCP)), for_client(policy_query(UDP)), for_proxy(), for_client(tcp_syn())]
}

fn judge(rule: Expressions, direction: Direction) -> Expressions {
    load_subject(rule, direction).jump_by_map(&isolated_map(direction), R0)
}
