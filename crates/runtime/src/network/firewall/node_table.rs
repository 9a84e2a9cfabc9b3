//! The nftables table `inet xebec-node`. Like the pods, it outlives the agent and the proxy.
//!
//! In nft syntax, where TUNNEL is an outer packet of the tunnel, and MARK sets the bit that foreign
//! chains accept:
//!
//! ```text
//! postrouting      ip saddr PODS ip daddr != PODS masquerade
//! input            TUNNEL ip saddr != @nodes drop
//!
//! # If the node manages the firewall:
//! prerouting       TUNNEL ip saddr @nodes notrack MARK
//! prerouting       tcp dport METRICS fib daddr type local ip saddr @nodes fib saddr . iif oif != 0 MARK
//! input            meta mark & PROXY == PROXY MARK
//! input, forward   iifname "xbc*" MARK; iifname "xebec.vxlan" MARK
//! forward          ip daddr PODS ct state established,related MARK
//! output           TUNNEL ip daddr @nodes notrack MARK; ip daddr PODS MARK; socket transparent 1 MARK
//!
//! # And if it has direct routes to other nodes, each with `fib saddr . iif oif != 0`:
//! prerouting       fib daddr type local ip saddr PODS MARK
//! prerouting       ip daddr PODS ip saddr PODS MARK; ip daddr PODS ip saddr @nodes MARK
//! ```
//!
//! The proxy's connections are not tracked, so a firewall's rule for established connections misses
//! them. The tunnel's are not either: each inner connection would take two more entries.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::expression::{Expressions, Header, Meta, R0};
use xebec_netlink::nftables::matches::{
    DESTINATION, SOURCE, destination, has_proxy_socket, ipv4, ipv4_protocol, leaves_network,
    pod_tunnel_packet, source, to_local_address,
};
use xebec_netlink::nftables::{self, Chain, Family, Hook, NftSet, NftTable, NftTransaction};
use xebec_netlink::policy_routing::PACKET_MARK;

use super::ACCEPT_MARK;
use crate::network::host_links::{POD_LINK_PREFIX, TUNNEL_NAME};

pub(super) const NODE_TABLE: NftTable<'static> = NftTable { family: Family::Inet, name: "xebec-node" };

const IPV4_ADDRESS: u32 = 7;
const NODES: NftSet = NftSet { name: "nodes", id: 1, key_type: IPV4_ADDRESS, key_bytes: 4 };

/// After defragmentation, and before connection tracking and every usual chain.
const EARLY: i32 = -350;
const PREROUTING: Chain =
    Chain { name: "prerouting", kind: "filter", hook: Hook::Prerouting, priority: EARLY };
const INPUT: Chain = Chain { name: "input", kind: "filter", hook: Hook::Input, priority: EARLY };
const FORWARD: Chain = Chain { name: "forward", kind: "filter", hook: Hook::Forward, priority: EARLY };
const OUTPUT: Chain = Chain { name: "output", kind: "filter", hook: Hook::Output, priority: EARLY };
const POSTROUTING: Chain = Chain { name: "postrouting", kind: "nat", hook: Hook::Postrouting, priority: 100 };

/// What the table depends on.
#[derive(PartialEq, Eq)]
pub(crate) struct TableSettings {
    pub(crate) pods: Ipv4Net,
    /// The addresses of the other nodes.
    pub(crate) nodes: BTreeSet<Ipv4Addr>,
    /// Packets of pods arrive on the host's own interfaces too.
    pub(crate) has_direct_routes: bool,
    pub(crate) manage_firewall: bool,
    pub(crate) metrics_ports: Vec<u16>,
}

/// The table as this process wrote it.
pub(super) struct InstalledTable {
    settings: TableSettings,
    /// Tells the table from an outdated copy that a firewall saved and loaded again.
    handle: u64,
}

/// Replaces the table unless it is current. Returns `None` if it is already gone again.
pub(super) fn sync(
    installed: Option<InstalledTable>,
    settings: TableSettings,
) -> Result<Option<InstalledTable>, NetlinkError> {
    let rules = rules(&settings);
    if let Some(installed) = installed.filter(|installed| installed.settings == settings) {
        if find_handle()? == Some(installed.handle)
            && nftables::list_rules(NODE_TABLE, None)?.len() == rules.len()
        {
            return Ok(Some(installed));
        }
        tracing::warn!(table = NODE_TABLE.name, "another program changed the nftables table; restoring it");
    }
    let mut transaction = NftTransaction::new(NODE_TABLE);
    transaction.replace_table(&[&NODES], &[PREROUTING, INPUT, FORWARD, OUTPUT, POSTROUTING]);
    for (chain, rule) in rules {
        transaction.append_rule(chain.name, &rule.into_attributes());
    }
    let nodes: Vec<Vec<u8>> = settings.nodes.iter().map(|node| node.octets().to_vec()).collect();
    transaction.add_elements(NODES.name, &nodes);
    transaction.commit()?;
    Ok(find_handle()?.map(|handle| InstalledTable { settings, handle }))
}

pub(super) fn remove() -> Result<(), NetlinkError> {
    NODE_TABLE.delete()
}

fn find_handle() -> Result<Option<u64>, NetlinkError> {
    Ok(nftables::find_table(NODE_TABLE)?.map(|table| table.handle))
}

fn rules(settings: &TableSettings) -> Vec<(Chain, Expressions)> {
    let tunnel_source = pod_tunnel_packet().payload(Header::Network, SOURCE, 4, R0);
    let mut rules = vec![
        (POSTROUTING, leaves_network(ipv4(), settings.pods).masquerade()),
        (INPUT, tunnel_source.lookup_absent(NODES.name, NODES.id, R0).drop()),
    ];
    if settings.manage_firewall {
        rules.extend(
            cluster_traffic(settings).into_iter().map(|(chain, rule)| (chain, rule.add_mark(ACCEPT_MARK))),
        );
    }
    rules
}

fn cluster_traffic(settings: &TableSettings) -> Vec<(Chain, Expressions)> {
    let to_pods = || destination(ipv4(), settings.pods);
    let mut matches = vec![
        (PREROUTING, is_node(pod_tunnel_packet(), SOURCE).notrack()),
        (INPUT, ipv4().has_mark(PACKET_MARK)),
        (FORWARD, to_pods().established_or_related()),
        (OUTPUT, is_node(pod_tunnel_packet(), DESTINATION).notrack()),
        (OUTPUT, to_pods()),
        (OUTPUT, has_proxy_socket(ipv4())),
    ];
    // A name without its final NUL matches as a prefix.
    for name in [POD_LINK_PREFIX, &format!("{TUNNEL_NAME:\0<16}")] {
        let arrives = || ipv4().meta(Meta::InputName, R0).equals(R0, name.as_bytes());
        matches.extend([(INPUT, arrives()), (FORWARD, arrives())]);
    }
    // A pod that connects to another node's address arrives masqueraded.
    for port in &settings.metrics_ports {
        let tcp_port = ipv4_protocol(libc::IPPROTO_TCP as u8).payload(Header::Transport, 2, 2, R0);
        matches.push((
            PREROUTING,
            is_node(to_local_address(tcp_port.equals(R0, &port.to_be_bytes())), SOURCE).has_reverse_path(),
        ));
    }
    if settings.has_direct_routes {
        let by_source = [
            source(to_local_address(ipv4()), settings.pods),
            source(to_pods(), settings.pods),
            is_node(to_pods(), SOURCE),
        ];
        // On another interface, such as a public one, these addresses are forged.
        matches.extend(by_source.map(|rule| (PREROUTING, rule.has_reverse_path())));
    }
    matches
}

/// Matches if the address at `offset` belongs to another node.
fn is_node(rule: Expressions, offset: u32) -> Expressions {
    rule.payload(Header::Network, offset, 4, R0).lookup(NODES.name, NODES.id, R0)
}
