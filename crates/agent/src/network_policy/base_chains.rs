//! The constant part of the policy table: which packets are judged.
//!
//! In nft syntax. JUDGE jumps to the policies of the source, or of the destination. Each
//! direction has base chains of its own, because an `accept` ends only one, and both must agree.
//!
//! ```text
//! from-pods   iifname "xbc*": drop a forged source, outer packets of the tunnel, and a family that has no table
//! forward-*   ct state established,related accept; JUDGE
//! input-*     the same for egress, but accept what is marked for the proxy
//! output-*    JUDGE the proxy's queries, and the SYNs that it sends from a client's address
//! ```
//!
//! A connection to a Service is judged between client and endpoint, never by the Service's address. The node itself
//! reaches all of its pods, as probes need.

use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;
use xebec_api::ip::IpFamily;
use xebec_netlink::nftables::expression::{Expressions, Meta, R0};
use xebec_netlink::nftables::matches::{
    RTN_LOCAL, TCP, UDP, pod_tunnel_packet, policy_query, source, tcp_syn, to_port,
};
use xebec_netlink::nftables::{Chain, Hook};
use xebec_netlink::pod_tunnel;
use xebec_netlink::policy_routing::PACKET_MARK;
use xebec_network_policy::PolicyDirection;
use xebec_runtime::POD_LINK_PREFIX;

use super::policy_chains::tier_chains;

/// Before the proxy takes a packet. The node adds no rule of its own to a chain with a negative priority.
const BEFORE_PROXY: i32 = -360;
/// After connection tracking.
const BEFORE_FILTERS: i32 = -10;
const LINK_LOCAL: IpNet = IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0)), 10);

/// Each chain with its rules.
pub(super) fn base_chains(family: IpFamily, is_dual_stack: bool) -> [(Chain, Vec<Expressions>); 6] {
    let chain =
        |name: &'static str, hook: Hook| Chain { name, kind: "filter", hook, priority: BEFORE_FILTERS };
    let known = || Expressions::default().established_or_related().accept();
    [
        (
            Chain { priority: BEFORE_PROXY, ..chain("from-pods", Hook::Prerouting) },
            forgeries(family, is_dual_stack),
        ),
        (
            chain("forward-egress", Hook::Forward),
            vec![known(), judge(Expressions::for_family(family), PolicyDirection::Egress)],
        ),
        (
            chain("forward-ingress", Hook::Forward),
            vec![known(), judge(Expressions::for_family(family), PolicyDirection::Ingress)],
        ),
        (
            chain("input-egress", Hook::Input),
            vec![for_proxy(), known(), judge(Expressions::for_family(family), PolicyDirection::Egress)],
        ),
        (
            chain("output-egress", Hook::Output),
            [vec![query_for_tunnel(family).drop()], from_proxy(family, PolicyDirection::Egress)].concat(),
        ),
        (chain("output-ingress", Hook::Output), from_proxy(family, PolicyDirection::Ingress)),
    ]
}

/// The masquerade would let a pod send to another node's tunnel, with any inner address.
fn forgeries(family: IpFamily, is_dual_stack: bool) -> Vec<Expressions> {
    // A name without its final NUL matches as a prefix.
    let from_others =
        Expressions::default().meta(Meta::InputName, R0).differs(R0, POD_LINK_PREFIX.as_bytes());
    let mut rules = vec![from_others.accept(), pod_tunnel_packet(family).drop()];
    rules.extend(is_dual_stack.then(|| Expressions::for_family(family.other()).accept()));
    // No policy knows a pod by such an address.
    rules
        .extend((family == IpFamily::V6).then(|| source(Expressions::for_family(family), LINK_LOCAL).drop()));
    rules
        .extend([Expressions::for_family(family).has_reverse_path().accept(), Expressions::default().drop()]);
    rules
}

/// So would a Service with a node's tunnel as its endpoint.
fn query_for_tunnel(family: IpFamily) -> Expressions {
    to_port(policy_query(family, UDP), pod_tunnel::PORT)
}

fn for_proxy() -> Expressions {
    Expressions::default().has_mark(PACKET_MARK).accept()
}

fn from_proxy(family: IpFamily, direction: PolicyDirection) -> Vec<Expressions> {
    let for_client =
        |rule: Expressions| judge(rule.source_type(R0).differs(R0, &RTN_LOCAL.to_ne_bytes()), direction);
    vec![
        for_client(policy_query(family, TCP)),
        for_client(policy_query(family, UDP)),
        for_proxy(),
        for_client(tcp_syn(family)),
    ]
}

fn judge(rule: Expressions, direction: PolicyDirection) -> Expressions {
    rule.jump(&tier_chains(direction)[0])
}
