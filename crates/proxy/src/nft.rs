//! The nftables table `inet xebec`. Its rules are constant; only the elements of its sets change
//! with the Services. All changes are transactions over netlink.

mod expression;
mod rules;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};

use ipnet::Ipv4Net;
use xebec_dataplane::Protocol;

use crate::netlink::{Attributes, MessageBatch, NLM_F_APPEND, NLM_F_CREATE, NetlinkError};

/// The name of the table.
pub(crate) const TABLE: &str = "xebec";
const SERVICES: &str = "services";
const EXTERNAL: &str = "external";
const INSIDE_ONLY_EXTERNAL: &str = "innerexternal";
const NODE_PORTS: &str = "nodeports";
const INSIDE_ONLY_NODE_PORTS: &str = "innernodeports";
const NODES: &str = "nodes";

const NETLINK_NETFILTER: isize = 12;
const SUBSYSTEM: u16 = 10;
const NFPROTO_INET: u8 = 1;
const BATCH_BEGIN: u16 = 16;
const BATCH_END: u16 = 17;

const NEW_TABLE: u16 = 0;
const GET_TABLE: u16 = 1;
const DELETE_TABLE: u16 = 2;
const NEW_CHAIN: u16 = 3;
const NEW_RULE: u16 = 6;
const NEW_SET: u16 = 9;
const NEW_ELEMENT: u16 = 12;
const DELETE_ELEMENT: u16 = 14;

/// Elements per message. An attribute must be shorter than 64 KiB.
const ELEMENTS_PER_MESSAGE: usize = 1000;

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
    /// The mark that makes the kernel deliver a packet locally, whatever its destination.
    pub(crate) mark: u32,
}

/// The elements of the table's sets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SetElements {
    /// ClusterIPs and their ports.
    pub(crate) services: BTreeSet<(Protocol, SocketAddrV4)>,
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

/// Replaces the table in one transaction, so that Services with endpoints are never refused in
/// between.
pub(crate) fn install_table(settings: &TableSettings, elements: &SetElements) -> Result<(), NetlinkError> {
    let mut transaction = Transaction::new();
    let table = || Attributes::default().text(1, TABLE);
    transaction.add("create the nftables table", NEW_TABLE, NLM_F_CREATE, &table());
    transaction.add("delete the old nftables table", DELETE_TABLE, 0, &table());
    transaction.add("create the nftables table", NEW_TABLE, NLM_F_CREATE, &table());
    for set in rules::SETS {
        transaction.add("create an nftables set", NEW_SET, NLM_F_CREATE, &set.attributes());
    }
    for chain in rules::CHAINS {
        transaction.add("create an nftables chain", NEW_CHAIN, NLM_F_CREATE, &chain.attributes());
    }
    for (chain, expressions) in rules::rules(settings) {
        let rule = Attributes::default().text(1, TABLE).text(2, chain).nested(4, &expressions);
        transaction.add("create an nftables rule", NEW_RULE, NLM_F_CREATE | NLM_F_APPEND, &rule);
    }
    transaction.change(&SetElements::default(), elements);
    transaction.commit()
}

/// Changes the sets from one content to another in one transaction.
pub(crate) fn update_sets(from: &SetElements, to: &SetElements) -> Result<(), NetlinkError> {
    let mut transaction = Transaction::new();
    transaction.change(from, to);
    transaction.commit()
}

/// Whether the table exists. A firewall restart may have flushed it.
pub(crate) fn table_exists() -> Result<bool, NetlinkError> {
    let mut messages = MessageBatch::default();
    let (kind, table) = ((SUBSYSTEM << 8) | GET_TABLE, Attributes::default().text(1, TABLE));
    messages.add("look for the nftables table", kind, 0, &nfgenmsg(NFPROTO_INET, 0), &table);
    match messages.send(NETLINK_NETFILTER) {
        Ok(()) => Ok(true),
        Err(error) if error.errno() == Some(nix::libc::ENOENT) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Deletes the table if it exists.
pub(crate) fn remove_table() -> Result<(), NetlinkError> {
    let mut transaction = Transaction::new();
    let table = Attributes::default().text(1, TABLE);
    transaction.add("create the nftables table", NEW_TABLE, NLM_F_CREATE, &table);
    transaction.add("delete the nftables table", DELETE_TABLE, 0, &table);
    transaction.commit()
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

/// A transaction of nf_tables.
struct Transaction {
    messages: MessageBatch,
    empty: bool,
}

impl Transaction {
    fn new() -> Self {
        let mut messages = MessageBatch::default();
        messages.add_without_ack("begin an nftables batch", BATCH_BEGIN, &nfgenmsg(0, SUBSYSTEM));
        Self { messages, empty: true }
    }

    fn add(&mut self, action: &'static str, message: u16, flags: u16, attributes: &Attributes) {
        self.empty = false;
        let kind = (SUBSYSTEM << 8) | message;
        self.messages.add(action, kind, flags, &nfgenmsg(NFPROTO_INET, 0), attributes);
    }

    fn change(&mut self, from: &SetElements, to: &SetElements) {
        let service = |(protocol, address): &(Protocol, SocketAddrV4)| service_key(*protocol, *address);
        let port = |(protocol, port): &(Protocol, u16)| port_key(*protocol, *port);
        let node = |address: &Ipv4Addr| address.octets().to_vec();
        let sets = |from: &SetElements, to: &SetElements| -> [(&'static str, Vec<Vec<u8>>); 6] {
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
                (NODES, from.nodes.difference(&to.nodes).map(node).collect()),
            ]
        };
        for (set, removed) in sets(from, to) {
            self.elements("delete an element of an nftables set", DELETE_ELEMENT, set, removed);
        }
        for (set, new) in sets(to, from) {
            self.elements("add to an nftables set", NEW_ELEMENT, set, new);
        }
    }

    fn elements(&mut self, action: &'static str, message: u16, set: &str, keys: Vec<Vec<u8>>) {
        for chunk in keys.chunks(ELEMENTS_PER_MESSAGE) {
            let list = chunk.iter().fold(Attributes::default(), |list, key| {
                let value = Attributes::default().bytes(1, key);
                list.nested(1, &Attributes::default().nested(1, &value))
            });
            let attributes = Attributes::default().text(1, TABLE).text(2, set).nested(3, &list);
            self.add(action, message, NLM_F_CREATE, &attributes);
        }
    }

    fn commit(mut self) -> Result<(), NetlinkError> {
        if self.empty {
            return Ok(());
        }
        self.messages.add_without_ack("commit an nftables batch", BATCH_END, &nfgenmsg(0, SUBSYSTEM));
        self.messages.send(NETLINK_NETFILTER)
    }
}

/// `struct nfgenmsg`.
fn nfgenmsg(family: u8, resource: u16) -> [u8; 4] {
    let [high, low] = resource.to_be_bytes();
    [family, 0, high, low]
}

/// An address as an operand.
fn octets(address: Ipv4Addr) -> [u8; 4] {
    address.octets()
}
