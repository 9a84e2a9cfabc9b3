//! The nftables table `inet xebec`. Its rules are constant; only the elements of its sets change
//! with the Services. All changes are transactions over netlink.

mod held_syns;
mod rules;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use ipnet::Ipv4Net;
use xebec_dataplane::Protocol;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::{self, NftTransaction, PROXY_TABLE};

pub(crate) use self::held_syns::LOG_GROUP;

const SERVICES: &str = "services";
const FURTHER: &str = "further";
const EXTERNAL: &str = "external";
const INSIDE_ONLY_EXTERNAL: &str = "innerexternal";
const NODE_PORTS: &str = "nodeports";
const INSIDE_ONLY_NODE_PORTS: &str = "innernodeports";
const NODES: &str = "nodes";

const ICMP: u8 = 1;
const TCP: u8 = 6;
const UDP: u8 = 17;

/// The parameters of the constant rules.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TableSettings {
    /// The address of the proxy's transparent sockets, TCP and UDP.
    pub(crate) listener: SocketAddrV4,
    /// The Service network. Packets to an address in it that is in no set are rejected.
    pub(crate) services: Ipv4Net,
    /// The pod network. Packets that leave it are masqueraded.
    pub(crate) pods: Ipv4Net,
    /// Whether somebody reads [`LOG_GROUP`].
    pub(crate) holds_handshakes: bool,
}

/// The elements of the table's sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SetElements {
    /// ClusterIPs and their ports.
    pub(crate) services: BTreeSet<(Protocol, SocketAddrV4)>,
    /// The ClusterIPs outside the Service network, from further ServiceCIDRs.
    pub(crate) further: BTreeSet<Ipv4Addr>,
    /// External addresses and their ports. On an address of this node, a socket of the host takes
    /// precedence.
    pub(crate) external: BTreeSet<(Protocol, SocketAddrV4)>,
    /// The part of `external` that has no endpoint for clients outside the cluster.
    pub(crate) inside_only_external: BTreeSet<(Protocol, SocketAddrV4)>,
    /// Node ports, on every address of this node. A socket of the host takes precedence.
    pub(crate) node_ports: BTreeSet<(Protocol, u16)>,
    /// The part of `node_ports` that has no endpoint for clients outside the cluster.
    pub(crate) inside_only_node_ports: BTreeSet<(Protocol, u16)>,
    /// The nodes of the cluster. Like pods they count as inside; only they may use the tunnel
    /// between nodes.
    pub(crate) nodes: BTreeSet<Ipv4Addr>,
}

/// Tells a table from a later one, and from what a flush leaves of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TableVersion {
    handle: u64,
    rule_count: usize,
}

/// Replaces the table in one transaction, so that Services with endpoints are never refused in
/// between. Returns its version, unless it is already gone again.
pub(crate) fn install_table(
    settings: &TableSettings,
    elements: &SetElements,
) -> Result<Option<TableVersion>, NetlinkError> {
    let mut transaction = NftTransaction::new(PROXY_TABLE);
    transaction.replace_table(&rules::SETS, &rules::CHAINS);
    for (chain, expressions) in rules::rules(settings) {
        transaction.append_rule(chain, &expressions.into_attributes());
    }
    change_sets(&mut transaction, &SetElements::default(), elements);
    transaction.commit()?;
    let mut rule_count = rules::rules(settings).len();
    if settings.holds_handshakes {
        match held_syns::install(settings.pods) {
            Ok(added) => rule_count += added,
            Err(error) => tracing::warn!(%error, "cannot hold handshakes: load the kernel module nft_log"),
        }
    }
    Ok(find_handle()?.map(|handle| TableVersion { handle, rule_count }))
}

fn find_handle() -> Result<Option<u64>, NetlinkError> {
    Ok(nftables::find_table(PROXY_TABLE)?.map(|table| table.handle))
}

/// Changes the sets from one content to another in one transaction.
pub(crate) fn update_sets(from: &SetElements, to: &SetElements) -> Result<(), NetlinkError> {
    let mut transaction = NftTransaction::new(PROXY_TABLE);
    change_sets(&mut transaction, from, to);
    transaction.commit()
}

pub(crate) fn table_exists() -> Result<bool, NetlinkError> {
    Ok(find_handle()?.is_some())
}

/// Whether the table has its rules. A firewall restart may have deleted or flushed it, or loaded
/// an outdated copy, which has another handle.
pub(crate) fn is_table_intact(installed: Option<TableVersion>) -> Result<bool, NetlinkError> {
    let Some(TableVersion { handle, rule_count }) = installed else { return Ok(false) };
    Ok(find_handle()? == Some(handle) && nftables::list_rules(PROXY_TABLE, None)?.len() == rule_count)
}

/// Deletes the table if it exists.
pub(crate) fn remove_table() -> Result<(), NetlinkError> {
    PROXY_TABLE.delete()
}

/// Each part of a concatenated key is padded to four bytes.
fn service_key(protocol: Protocol, address: SocketAddrV4) -> Vec<u8> {
    [&address.ip().octets()[..], &port_key(protocol, address.port())].concat()
}

fn port_key(protocol: Protocol, port: u16) -> Vec<u8> {
    let protocol = match protocol {
        Protocol::Tcp => TCP,
        Protocol::Udp => UDP,
    };
    [&[protocol, 0, 0, 0][..], &port.to_be_bytes(), &[0, 0]].concat()
}

fn change_sets(transaction: &mut NftTransaction<'_>, from: &SetElements, to: &SetElements) {
    let service = |(protocol, address): &(Protocol, SocketAddrV4)| service_key(*protocol, *address);
    let port = |(protocol, port): &(Protocol, u16)| port_key(*protocol, *port);
    let node = |address: &Ipv4Addr| address.octets().to_vec();
    let sets = |from: &SetElements, to: &SetElements| -> [(&'static str, Vec<Vec<u8>>); 7] {
        [
            (SERVICES, from.services.difference(&to.services).map(service).collect()),
            (EXTERNAL, from.external.difference(&to.external).map(service).collect()),
            (
                INSIDE_ONLY_EXTERNAL,
                from.inside_only_external.difference(&to.inside_only_external).map(service).collect(),
            ),
            (NODE_PORTS, from.node_ports.difference(&to.node_ports).map(port).collect()),
            (
                INSIDE_ONLY_NODE_PORTS,
                from.inside_only_node_ports.difference(&to.inside_only_node_ports).map(port).collect(),
            ),
            (FURTHER, from.further.difference(&to.further).map(node).collect()),
            (NODES, from.nodes.difference(&to.nodes).map(node).collect()),
        ]
    };
    for (set, removed) in sets(from, to) {
        transaction.delete_elements(set, &removed);
    }
    for (set, new) in sets(to, from) {
        transaction.add_elements(set, &new);
    }
}
