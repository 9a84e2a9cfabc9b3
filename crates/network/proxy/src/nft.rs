//! The nftables table `inet xebec`, and `inet xebec6` for IPv6.
//! Its rules are constant; only the elements of its sets change
//! with the Services. All changes are transactions over netlink.

mod delivery;
mod held_syns;
mod reply_ports;
mod rules;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use xebec_apimachinery::ip::{IpFamily, octets};
use xebec_netlink::nftables::PacketField::{Destination, DestinationPort, Source, TransportProtocol};
use xebec_netlink::nftables::expression::Expressions;
use xebec_netlink::nftables::matches::{TCP, UDP};
use xebec_netlink::nftables::{NftSet, NftTransaction, TableVersion, proxy_table};
use xebec_netlink::{NetlinkError, has_filtered_bridge};
use xebec_service_routes::Protocol;

pub(crate) use self::held_syns::log_group;
pub(crate) use self::reply_ports::reply_priority;

const SERVICES: NftSet = NftSet { name: "services", key: &[Destination, TransportProtocol, DestinationPort] };
const EXTERNAL: NftSet = NftSet { name: "external", ..SERVICES };
const INSIDE_ONLY_EXTERNAL: NftSet = NftSet { name: "innerexternal", ..SERVICES };
const POOL: NftSet = NftSet { name: "pool", ..SERVICES };
const NODE_PORTS: NftSet = NftSet { name: "nodeports", key: &[TransportProtocol, DestinationPort] };
const INSIDE_ONLY_NODE_PORTS: NftSet = NftSet { name: "innernodeports", ..NODE_PORTS };
const HEALTH_PORTS: NftSet = NftSet { name: "healthports", ..NODE_PORTS };
const FURTHER: NftSet = NftSet { name: "further", key: &[Destination] };
const EXTERNAL_HOSTS: NftSet = NftSet { name: "externalhosts", ..FURTHER };
const NODES: NftSet = NftSet { name: "nodes", key: &[Source] };
const PEERS: NftSet = NftSet { name: "peers", ..FURTHER };
const PEER_ADDRESSES: NftSet = NftSet { name: "peeraddresses", ..SERVICES };
const PEER_PORTS: NftSet = NftSet { name: "peerports", ..NODE_PORTS };
const PEER_SOCKETS: NftSet = NftSet { name: "peersockets", ..SERVICES };

/// A rule, and the name of its chain.
type ChainRule = (&'static str, Expressions);

/// The parameters of the constant rules.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TableSettings {
    /// The address of the proxy's transparent sockets, TCP and UDP.
    pub(crate) listener: SocketAddr,
    /// The Service network. Packets to an address in it that is in no set are rejected.
    pub(crate) services: IpNet,
    /// The pod network.
    pub(crate) pods: IpNet,
    /// Whether somebody reads [`log_group`].
    pub(crate) holds_handshakes: bool,
}

impl TableSettings {
    pub(crate) fn family(&self) -> IpFamily {
        IpFamily::of(self.listener.ip())
    }
}

/// The elements of the table's sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SetElements {
    /// ClusterIPs and their ports.
    pub(crate) services: BTreeSet<(Protocol, SocketAddr)>,
    /// The ClusterIPs outside the Service network, from further ServiceCIDRs.
    pub(crate) further: BTreeSet<IpAddr>,
    /// External addresses and their ports. On an address of this node, a socket of the host takes
    /// precedence.
    pub(crate) external: BTreeSet<(Protocol, SocketAddr)>,
    /// The part of `external` that has no endpoint for clients outside the cluster.
    pub(crate) inside_only_external: BTreeSet<(Protocol, SocketAddr)>,
    /// The part of `external` that the nodes announce.
    pub(crate) pool: BTreeSet<(Protocol, SocketAddr)>,
    /// Node ports, on every address of this node. A socket of the host takes precedence.
    pub(crate) node_ports: BTreeSet<(Protocol, u16)>,
    /// The part of `node_ports` that has no endpoint for clients outside the cluster.
    pub(crate) inside_only_node_ports: BTreeSet<(Protocol, u16)>,
    /// The part of `node_ports` at which each node answers for itself.
    pub(crate) health_ports: BTreeSet<(Protocol, u16)>,
    /// The nodes of the cluster. Like pods they count as inside; only they may use the tunnel
    /// between nodes.
    pub(crate) nodes: BTreeSet<IpAddr>,
    /// The other nodes whose addresses this proxy serves to its pods.
    pub(crate) peers: BTreeSet<IpAddr>,
    /// The ports that it serves for one peer.
    pub(crate) peer_addresses: BTreeSet<(Protocol, SocketAddr)>,
    /// The ports that it serves for all peers.
    pub(crate) peer_ports: BTreeSet<(Protocol, u16)>,
    /// The exceptions to `peer_ports`: sockets of those hosts.
    pub(crate) peer_sockets: BTreeSet<(Protocol, SocketAddr)>,
}

impl SetElements {
    fn external_hosts(&self) -> BTreeSet<IpAddr> {
        self.external.iter().map(|(_, address)| address.ip()).collect()
    }
}

/// The table as this process wrote it.
#[derive(Clone, Copy)]
pub(crate) struct InstalledTable {
    version: TableVersion,
    /// Whether `br_netfilter` was at work already. If it begins later, its hook precedes the table's.
    follows_bridge_filter: bool,
}

impl InstalledTable {
    /// Whether the table works as it is. Otherwise it must be installed again.
    pub(crate) fn is_in_force(self) -> Result<bool, NetlinkError> {
        if !self.version.is_intact()? {
            tracing::warn!("the nftables table was changed by another program; recreating it");
            return Ok(false);
        }
        if has_filtered_bridge()? != self.follows_bridge_filter {
            tracing::info!("the filtering of bridges has changed; recreating the nftables table");
            return Ok(false);
        }
        Ok(true)
    }
}

/// Replaces the table in one transaction, so that Services with endpoints are never refused in
/// between.
pub(crate) fn install_table(
    settings: &TableSettings,
    elements: &SetElements,
) -> Result<InstalledTable, NetlinkError> {
    let follows_bridge_filter = has_filtered_bridge()?;
    let family = settings.family();
    let mut transaction = NftTransaction::new(proxy_table(family));
    transaction.replace_table(&rules::BASE_CHAINS);
    delivery::BASE_CHAINS.iter().for_each(|chain| transaction.add_base_chain(chain));
    rules::CHAINS.iter().chain(&delivery::CHAINS).for_each(|name| transaction.add_chain(name));
    for (set, keys) in keys_only_in(elements, &SetElements::default()) {
        transaction.add_set(set, family);
        transaction.add_elements(set.name, &keys);
    }
    transaction.add_port_map(reply_ports::REPLY_PORTS, family);
    reply_ports::update(&mut transaction, &SetElements::default(), elements);
    let rules = [rules::rules(settings), delivery::rules(settings), reply_ports::rules(family)].concat();
    let mut rule_count = rules.len();
    for (chain, expressions) in rules {
        transaction.append_rule(chain, &expressions.into_attributes());
    }

    transaction.commit()?;
    if settings.holds_handshakes {
        match held_syns::install(settings.pods) {
            Ok(added) => rule_count += added,
            Err(error) => tracing::warn!(%error, "cannot hold handshakes: load the kernel module nft_log"),
        }
    }
    Ok(InstalledTable {
        version: TableVersion::record(proxy_table(family), rule_count)?,
        follows_bridge_filter,
    })
}

/// Changes the sets from one content to another in one transaction.
pub(crate) fn update_sets(
    family: IpFamily,
    from: &SetElements,
    to: &SetElements,
) -> Result<(), NetlinkError> {
    let mut transaction = NftTransaction::new(proxy_table(family));
    for (set, removed) in keys_only_in(from, to) {
        transaction.delete_elements(set.name, &removed);
    }
    for (set, added) in keys_only_in(to, from) {
        transaction.add_elements(set.name, &added);
    }
    reply_ports::update(&mut transaction, from, to);
    transaction.commit()
}

/// Each part of a concatenated key is padded to four bytes.
fn service_key(protocol: Protocol, address: SocketAddr) -> Vec<u8> {
    [&octets(address.ip())[..], &port_key(protocol, address.port())].concat()
}

fn port_key(protocol: Protocol, port: u16) -> Vec<u8> {
    let protocol = match protocol {
        Protocol::Tcp => TCP,
        Protocol::Udp => UDP,
    };
    [&[protocol, 0, 0, 0][..], &port.to_be_bytes(), &[0, 0]].concat()
}

fn keys_only_in(from: &SetElements, to: &SetElements) -> [(NftSet<'static>, Vec<Vec<u8>>); 14] {
    let service = |(protocol, address): &(Protocol, SocketAddr)| service_key(*protocol, *address);
    let port = |(protocol, port): &(Protocol, u16)| port_key(*protocol, *port);
    let node = |address: &IpAddr| octets(*address);

    [
        (SERVICES, from.services.difference(&to.services).map(service).collect()),
        (EXTERNAL, from.external.difference(&to.external).map(service).collect()),
        (
            INSIDE_ONLY_EXTERNAL,
            from.inside_only_external.difference(&to.inside_only_external).map(service).collect(),
        ),
        (POOL, from.pool.difference(&to.pool).map(service).collect()),
        (NODE_PORTS, from.node_ports.difference(&to.node_ports).map(port).collect()),
        (
            INSIDE_ONLY_NODE_PORTS,
            from.inside_only_node_ports.difference(&to.inside_only_node_ports).map(port).collect(),
        ),
        (HEALTH_PORTS, from.health_ports.difference(&to.health_ports).map(port).collect()),
        (FURTHER, from.further.difference(&to.further).map(node).collect()),
        (EXTERNAL_HOSTS, from.external_hosts().difference(&to.external_hosts()).map(node).collect()),
        (NODES, from.nodes.difference(&to.nodes).map(node).collect()),
        (PEERS, from.peers.difference(&to.peers).map(node).collect()),
        (PEER_ADDRESSES, from.peer_addresses.difference(&to.peer_addresses).map(service).collect()),
        (PEER_PORTS, from.peer_ports.difference(&to.peer_ports).map(port).collect()),
        (PEER_SOCKETS, from.peer_sockets.difference(&to.peer_sockets).map(service).collect()),
    ]
}
