//! The objects of nf_tables. An [`NftTransaction`] changes them, and the `list_` functions read them.
//!
//! The numbers are from `linux/netfilter/nf_tables.h`.

mod listing;
mod transaction;

pub mod expression;
pub mod matches;

pub use listing::{ListedChain, ListedRule, ListedTable, find_table, list_base_chains, list_rules};
pub use transaction::NftTransaction;

const SUBSYSTEM: u16 = 10;

/// The table of the Service proxy.
pub const PROXY_TABLE: NftTable<'static> = NftTable { family: Family::Inet, name: "xebec" };
/// The table that enforces NetworkPolicies.
pub const POLICY_TABLE: NftTable<'static> = NftTable { family: Family::Inet, name: "xebec-policy" };

/// The families of tables that see IPv4 packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// IPv4 and IPv6.
    Inet = 1,
    /// IPv4 only. iptables-nft uses it.
    Ip = 2,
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
pub struct NftSet<'a> {
    /// The name, unique in the table.
    pub name: &'a str,
    /// Identifies the set in the transaction that creates it.
    pub id: u32,
    /// The key's types for `nft list`, six bits each.
    pub key_type: u32,
    /// The key's length. Each part is padded to four bytes.
    pub key_bytes: u32,
}

/// A base chain with the policy "accept".
pub struct Chain {
    /// The name, unique in the table.
    pub name: &'static str,
    /// `filter` or `nat`.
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
