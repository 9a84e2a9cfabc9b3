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
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::nftables::PACKET_MARK;
use xebec_netlink::nftables::expression::{Expressions, Meta, R0};
use xebec_netlink::nftables::matches::{
    RTN_LOCAL, TCP, UDP, pod_tunnel_packet, policy_query, source, tcp_pickup, tcp_syn, to_port,
};
use xebec_netlink::nftables::{Chain, Hook};
use xebec_netlink::pod_tunnel;
use xebec_network_policy::PolicyDirection;
use xebec_runtime::POD_LINK_PREFIX;

use super::policy_chains::admin_chain;
use super::unjudged_connections::PICKUP_CHAIN;

/// The priority at which forged packets are dropped, before the proxy can take them. Both priorities are negative,
/// so that the node does not take these chains for a host's firewall, to which it would add exceptions.
const BEFORE_PROXY: i32 = -360;
/// The priority at which connections are judged. It follows connection tracking, so that replies can be told apart.
const BEFORE_FILTERS: i32 = -10;
const LINK_LOCAL: IpNet = IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0)), 10);

/// A chain that is attached to a hook of the kernel, with its rules.
pub(super) struct BaseChain {
    pub(super) chain: Chain,
    pub(super) rules: Vec<Expressions>,
}

pub(super) fn base_chains(family: IpFamily, is_dual_stack: bool) -> [BaseChain; 6] {
    use PolicyDirection::{Egress, Ingress};
    let filter = |name, hook, rules| BaseChain {
        chain: Chain { name, kind: "filter", hook, priority: BEFORE_FILTERS },
        rules,
    };
    let accept_established = || Expressions::default().established_or_related().accept();
    let judge_all = |direction| judge(Expressions::for_family(family), direction);
    let check_pickup = || tcp_pickup(family).jump(PICKUP_CHAIN);
    let mut output_egress = vec![check_pickup()];
    output_egress.extend(judge_from_proxy(family, Egress));
    [
        BaseChain {
            chain: Chain {
                name: "from-pods",
                kind: "filter",
                hook: Hook::Prerouting,
                priority: BEFORE_PROXY,
            },
            rules: drop_forgeries(family, is_dual_stack),
        },
        filter(
            "forward-egress",
            Hook::Forward,
            vec![accept_established(), check_pickup(), judge_all(Egress)],
        ),
        filter("forward-ingress", Hook::Forward, vec![accept_established(), judge_all(Ingress)]),
        filter(
            "input-egress",
            Hook::Input,
            vec![accept_for_proxy(), accept_established(), judge_all(Egress)],
        ),
        filter("output-egress", Hook::Output, output_egress),
        filter("output-ingress", Hook::Output, judge_from_proxy(family, Ingress)),
    ]
}

/// The rules that keep a pod from sending under another address than its own, by which policies know it.
fn drop_forgeries(family: IpFamily, is_dual_stack: bool) -> Vec<Expressions> {
    // Packets of other interfaces than the pods' pass. A name without its final NUL matches as a prefix.
    let from_others =
        Expressions::default().meta(Meta::InputName, R0).differs(R0, POD_LINK_PREFIX.as_bytes());
    // A pod may not send outer packets of the tunnel. The masquerade would give them this node's address, so
    // another node would accept them, whatever source the inner packet claims.
    let mut rules = vec![from_others.accept(), pod_tunnel_packet(family).drop()];
    if is_dual_stack {
        // The other family's table checks its packets.
        rules.push(Expressions::for_family(family.other()).accept());
    }
    if family == IpFamily::V6 {
        // A pod may not use its link-local address, because no policy knows it by that.
        rules.push(source(Expressions::for_family(family), LINK_LOCAL).drop());
    }
    rules.push(Expressions::for_family(family).has_reverse_path().accept());
    rules.push(Expressions::default().drop());
    rules
}

/// Matches the proxy's query about an endpoint on the tunnel's port. Through a Service with such an endpoint, a pod
/// could have the proxy send forged packets into another node's tunnel.
fn query_for_tunnel(family: IpFamily) -> Expressions {
    to_port(policy_query(family, UDP), pod_tunnel::PORT)
}

/// Accepts packets on their way to the proxy. They are judged once the proxy has chosen an endpoint.
fn accept_for_proxy() -> Expressions {
    Expressions::default().has_mark(PACKET_MARK).accept()
}

/// Judges the queries and SYNs that the proxy sends from a client's address. Those from the node's own address pass.
fn judge_from_proxy(family: IpFamily, direction: PolicyDirection) -> Vec<Expressions> {
    let for_client =
        |rule: Expressions| judge(rule.source_type(R0).differs(R0, &RTN_LOCAL.to_ne_bytes()), direction);
    let mut rules = vec![
        for_client(tcp_syn(family).lacks_mark(PACKET_MARK)),
        // Queries have the mark, so nearly all packets end here.
        Expressions::default().lacks_mark(PACKET_MARK).accept(),
    ];
    if direction == PolicyDirection::Egress {
        rules.push(query_for_tunnel(family).drop());
    }
    rules.extend([TCP, UDP].map(|protocol| for_client(policy_query(family, protocol))));
    rules
}

/// Sends the packets that `rule` matches through the policies of a direction.
fn judge(rule: Expressions, direction: PolicyDirection) -> Expressions {
    rule.jump(&admin_chain(direction))
}
