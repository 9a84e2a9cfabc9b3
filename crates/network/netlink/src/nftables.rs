//! The objects of nf_tables. An [`NftTransaction`] changes them, and the `list_` functions read them.
//!
//! The numbers are from `linux/netfilter/nf_tables.h`.

mod listing;
mod transaction;

pub mod expression;
pub mod matches;

use xebec_apimachinery::ip::IpFamily;

pub use listing::{
    ListedChain, ListedRule, ListedTable, TableVersion, find_table, list_base_chains, list_rules,
};
pub use transaction::NftTransaction;

const SUBSYSTEM: u16 = 10;
/// The user data of a [restored](ListedTable::is_restored) table: a type that `nft` skips, a length and a value.
const RESTORED_TAG: [u8; 3] = [b'x', 1, 1];

/// The bit of the packet mark by which input and output chains know the proxy's packets.
pub const PACKET_MARK: u32 = 0x0010_0000;

/// The table that leads the API's virtual IP to a master.
pub const VIRTUAL_IP_TABLE: NftTable<'static> = NftTable { family: Family::Inet, name: "xebec-api" };

/// The table that leads the masters' addresses to their external ones.
pub const EXTERNAL_MASTERS_TABLE: NftTable<'static> =
    NftTable { family: Family::Inet, name: "xebec-masters" };

/// The Service proxy's table for one IP family.
pub fn proxy_table(family: IpFamily) -> NftTable<'static> {
    NftTable { family: Family::Inet, name: family.pick("xebec", "xebec6") }
}

/// The table that enforces NetworkPolicies for one IP family.
pub fn policy_table(family: IpFamily) -> NftTable<'static> {
    NftTable { family: Family::Inet, name: family.pick("xebec-policy", "xebec-policy6") }
}

/// The families of tables that see IP packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// IPv4 and IPv6.
    Inet = 1,
    /// IPv4 only. iptables-nft uses it.
    Ip = 2,
    /// IPv6 only.
    Ip6 = 10,
}

/// Identifies a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NftTable<'a> {
    /// The family.
    pub family: Family,
    /// The name, unique in the family.
    pub name: &'a str,
}

impl NftTable<'_> {
    /// Deletes the table if it exists.
    ///
    /// # Errors
    /// If the kernel refuses.
    pub fn delete(self) -> Result<(), crate::NetlinkError> {
        let mut transaction = NftTransaction::new(self);
        transaction.delete_table();
        transaction.commit()
    }
}

/// A set of concatenated keys.
#[derive(Clone, Copy)]
pub struct NftSet<'a> {
    /// The name, unique in the table.
    pub name: &'a str,
    /// The parts of a key.
    pub key: &'a [PacketField],
}

impl NftSet<'_> {
    /// Only the parts of a concatenation are padded.
    fn key_bytes(self, family: IpFamily) -> u32 {
        match self.key {
            [PacketField::DestinationPort] => 2,
            fields => fields.iter().map(|field| field.key_bytes(family)).sum(),
        }
    }
}

/// A part of a packet that sets hold.
#[derive(Clone, Copy)]
pub enum PacketField {
    /// The sender's address.
    Source,
    /// The receiver's address.
    Destination,
    /// The transport protocol.
    TransportProtocol,
    /// The receiver's port.
    DestinationPort,
    /// The priority that the packet has from its socket.
    Priority,
}

impl PacketField {
    /// The number by which `nft list` prints it.
    fn data_type(self, family: IpFamily) -> u32 {
        match self {
            Self::Source | Self::Destination => family.pick(7, 8),
            Self::TransportProtocol => 12,
            Self::DestinationPort => 13,
            Self::Priority => 23,
        }
    }

    /// Its length in a key, which is padded to four bytes.
    fn key_bytes(self, family: IpFamily) -> u32 {
        match self {
            Self::Source | Self::Destination => family.pick(4, 16),
            Self::TransportProtocol | Self::DestinationPort | Self::Priority => 4,
        }
    }
}

/// A base chain with the policy "accept".
pub struct Chain {
    /// The name, unique in the table.
    pub name: &'static str,
    /// `filter`, `nat` or `route`.
    pub kind: &'static str,
    /// Where the chain sees packets.
    pub hook: Hook,
    /// The chains of a hook run in ascending order.
    pub priority: i32,
}

/// A point on a packet's way through the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hook {
    /// Every packet that arrives.
    Prerouting = 0,
    /// Packets for local sockets.
    Input = 1,
    /// Packets that the host routes.
    Forward = 2,
    /// Packets from local sockets.
    Output = 3,
    /// Every packet that leaves.
    Postrouting = 4,
}

/// The netlink type of an nf_tables message.
fn message_kind(message: u16) -> u16 {
    (SUBSYSTEM << 8) | message
}

/// `struct nfgenmsg`.
pub(crate) fn nfgenmsg(family: u8, resource: u16) -> [u8; 4] {
    let [high, low] = resource.to_be_bytes();
    [family, 0, high, low]
}
