//! The nftables table `inet xebec-node`, and `inet xebec-node6` for IPv6.
//! Like the pods, it outlives the agent and the proxy.
//!
//! In nft syntax, where TUNNEL is an outer packet of the tunnel, and MARK sets the bit that foreign
//! chains accept:
//!
//! ```text
//! postrouting      ip saddr PODS ip daddr != PODS masquerade
//! input            TUNNEL ip saddr != @nodes drop
//! input            to the port of a replicated volume, ip saddr != its peer drop
//!
//! # If the node manages the firewall:
//! prerouting       TUNNEL ip saddr @nodes notrack MARK
//! prerouting       tcp dport METRICS fib daddr type local ip saddr @nodes fib saddr . iif oif != 0 MARK
//! input, output    the connection of a replicated volume MARK
//! input            meta mark & PROXY == PROXY MARK
//! input, forward   iifname "xbc*" MARK; iifname "xebec.vxlan" MARK
//! forward          ip daddr PODS ct state established,related MARK
//! output           TUNNEL ip daddr @nodes notrack MARK; ip daddr PODS MARK; socket transparent 1 MARK
//!
//! # And with WireGuard:
//! input, output    its UDP port MARK
//! input, forward   iifname "xebec.wg" MARK
//!
//! # And if it has direct routes to other nodes, each with `fib saddr . iif oif != 0`:
//! prerouting       fib daddr type local ip saddr PODS MARK
//! prerouting       ip daddr PODS ip saddr PODS MARK; ip daddr PODS ip saddr @nodes MARK
//! ```
//!
//! The proxy's connections are not tracked, so a firewall's rule for established connections misses
//! them. The tunnel's are not either: each inner connection would take two more entries.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use xebec_apimachinery::ip::{IpFamily, octets};
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::PACKET_MARK;
use xebec_netlink::nftables::PacketField::{Destination, Source};
use xebec_netlink::nftables::expression::{Expressions, Meta, R0};
use xebec_netlink::nftables::matches::{
    TCP, UDP, destination, from_port, has_proxy_socket, leaves_network, outside, pod_tunnel_packet, source,
    to_local_address, to_port, transport,
};
use xebec_netlink::nftables::{Chain, Family, Hook, NftSet, NftTable, NftTransaction, TableVersion};

use super::ACCEPT_MARK;
use crate::VolumeLink;
use crate::network::WIREGUARD_PORT;
use crate::network::host_links::{POD_LINK_PREFIX, TUNNEL_NAME, WIREGUARD_NAME};

const FROM_NODES: NftSet = NftSet { name: "nodes", key: &[Source] };
const TO_NODES: NftSet = NftSet { key: &[Destination], ..FROM_NODES };

/// The priority of the filter chains: after defragmentation, and before connection tracking and every usual chain.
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
    pub(crate) family: IpFamily,
    /// `None` if pods have only the other family.
    pub(crate) pods: Option<IpNet>,
    /// The addresses of the other nodes.
    pub(crate) nodes: BTreeSet<IpAddr>,
    /// Packets of pods arrive on the host's own interfaces too.
    pub(crate) has_direct_routes: bool,
    /// The proxy serves this family even without pods.
    pub(crate) publishes_ports: bool,
    pub(crate) has_wireguard: bool,
    pub(crate) manage_firewall: bool,
    pub(crate) metrics_ports: Vec<u16>,
    pub(crate) volume_links: Vec<VolumeLink>,
}

impl TableSettings {
    pub(super) fn is_needed(&self) -> bool {
        self.pods.is_some() || self.publishes_ports || !self.nodes.is_empty()
    }
}

/// The table as this process wrote it.
pub(super) struct InstalledTable {
    settings: TableSettings,
    version: TableVersion,
}

pub(super) fn table(family: IpFamily) -> NftTable<'static> {
    NftTable { family: Family::Inet, name: family.pick("xebec-node", "xebec-node6") }
}

/// Replaces the table unless it is current.
pub(super) fn sync(
    installed: Option<InstalledTable>,
    settings: TableSettings,
) -> Result<InstalledTable, NetlinkError> {
    let table = table(settings.family);
    if let Some(installed) = installed.filter(|installed| installed.settings == settings) {
        if installed.version.is_intact()? {
            return Ok(installed);
        }
        tracing::warn!(table = table.name, "another program changed the nftables table; restoring it");
    }
    let mut transaction = NftTransaction::new(table);
    let rules = rules(&settings);
    let rule_count = rules.len();
    transaction.replace_table(&[PREROUTING, INPUT, FORWARD, OUTPUT, POSTROUTING]);
    transaction.add_set(FROM_NODES, settings.family);
    for (chain, rule) in rules {
        transaction.append_rule(chain.name, &rule.into_attributes());
    }
    transaction.add_elements(FROM_NODES.name, &Vec::from_iter(settings.nodes.iter().copied().map(octets)));
    transaction.commit()?;
    Ok(InstalledTable { settings, version: TableVersion::record(table, rule_count)? })
}

fn rules(settings: &TableSettings) -> Vec<(Chain, Expressions)> {
    let family = settings.family;
    let mut rules = vec![(INPUT, pod_tunnel_packet(family).lookup_absent(FROM_NODES).drop())];
    for link in &settings.volume_links {
        rules.push((INPUT, outside(to_tcp_socket(link.own), Source, link.peer.ip().into()).drop()));
    }
    if let Some(pods) = settings.pods {
        rules.push((POSTROUTING, leaves_network(Expressions::for_family(family), pods).masquerade()));
    }
    if settings.manage_firewall {
        let mut accepted = node_traffic(settings);
        if settings.pods.is_some() || settings.publishes_ports {
            let any = || Expressions::for_family(family);
            accepted.extend([(INPUT, any().has_mark(PACKET_MARK)), (OUTPUT, has_proxy_socket(any()))]);
        }
        if let Some(pods) = settings.pods {
            accepted.extend(pod_traffic(settings, pods));
        }
        rules.extend(accepted.into_iter().map(|(chain, rule)| (chain, rule.add_mark(ACCEPT_MARK))));
    }
    rules
}

/// Matches the traffic between nodes that the host's firewall must let through.
fn node_traffic(settings: &TableSettings) -> Vec<(Chain, Expressions)> {
    let family = settings.family;
    let mut matches = vec![
        (PREROUTING, pod_tunnel_packet(family).lookup(FROM_NODES).notrack()),
        (OUTPUT, pod_tunnel_packet(family).lookup(TO_NODES).notrack()),
    ];
    if settings.has_wireguard {
        matches.extend([
            (INPUT, to_port(transport(family, UDP), WIREGUARD_PORT)),
            (OUTPUT, from_port(transport(family, UDP), WIREGUARD_PORT)),
        ]);
    }
    for link in &settings.volume_links {
        matches.extend([(INPUT, to_tcp_socket(link.own)), (OUTPUT, to_tcp_socket(link.peer))]);
    }
    // The metrics ports are open to other nodes, because a pod that scrapes them from there has its node's address.
    for port in &settings.metrics_ports {
        matches.push((
            PREROUTING,
            to_local_address(to_port(transport(family, TCP), *port)).lookup(FROM_NODES).has_reverse_path(),
        ));
    }
    matches
}

fn to_tcp_socket(socket: SocketAddr) -> Expressions {
    let to_host = destination(transport(IpFamily::of(socket.ip()), TCP), socket.ip().into());
    to_port(to_host, socket.port())
}

/// Matches the traffic of pods that the host's firewall must let through.
fn pod_traffic(settings: &TableSettings, pods: IpNet) -> Vec<(Chain, Expressions)> {
    let any = || Expressions::for_family(settings.family);
    let to_pods = || destination(any(), pods);
    let mut matches = vec![(FORWARD, to_pods().established_or_related()), (OUTPUT, to_pods())];
    // A name without its final NUL matches as a prefix.
    let tunnels = std::iter::once(TUNNEL_NAME).chain(settings.has_wireguard.then_some(WIREGUARD_NAME));
    for name in tunnels.map(|name| format!("{name:\0<16}")).chain([POD_LINK_PREFIX.to_owned()]) {
        let arrives = || any().meta(Meta::InputName, R0).equals(R0, name.as_bytes());
        matches.extend([(INPUT, arrives()), (FORWARD, arrives())]);
    }
    if settings.has_direct_routes {
        let by_source =
            [source(to_local_address(any()), pods), source(to_pods(), pods), to_pods().lookup(FROM_NODES)];
        // These sources count only on the interface that leads to them. On another, such as a public one, they are forged.
        matches.extend(by_source.map(|rule| (PREROUTING, rule.has_reverse_path())));
    }
    matches
}
