//! Reads tables, chains and rules from the kernel, including those of other programs.

use nix::libc::NETLINK_NETFILTER;

use super::{Family, Hook, NftTable, RESTORED_TAG, message_kind, nfgenmsg};
use crate::message::{Attributes, MessageBatch, NetlinkError};

const GET_TABLE: u16 = 1;
const GET_CHAIN: u16 = 4;
const GET_RULE: u16 = 7;

const TABLE_FLAG_OWNER: u32 = 2;
const POLICY_DROP: u32 = 0;
const HOOKS: [Hook; 5] = [Hook::Prerouting, Hook::Input, Hook::Forward, Hook::Output, Hook::Postrouting];

/// A table in the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedTable {
    /// Differs from the handle of every earlier table with this name.
    pub handle: u64,
    /// Only the process that owns the table may change it.
    pub is_locked: bool,
    /// It replaces a table that another program removed or changed, so packets may have missed its rules.
    pub is_restored: bool,
}

/// A base chain in the kernel.
#[derive(Clone, Debug)]
pub struct ListedChain {
    family: Family,
    table: String,
    /// The chain's name.
    pub name: String,
    /// `filter`, `nat` or `route`.
    pub kind: String,
    /// Where the chain sees packets.
    pub hook: Hook,
    /// The chains of a hook run in ascending order.
    pub priority: i32,
    /// Whether the policy is "drop".
    pub drops_by_default: bool,
}

impl ListedChain {
    /// The chain's table.
    pub fn table(&self) -> NftTable<'_> {
        NftTable { family: self.family, name: &self.table }
    }

    fn parse(family: Family, chain: &Attributes) -> Option<Self> {
        let hook = chain.find_nested(4)?;
        let number = u32::from_be_bytes(hook.find_array(1)?);
        Some(Self {
            family,
            table: chain.find_text(1)?.to_owned(),
            name: chain.find_text(3)?.to_owned(),
            kind: chain.find_text(7)?.to_owned(),
            hook: HOOKS.into_iter().find(|hook| *hook as u32 == number)?,
            priority: i32::from_be_bytes(hook.find_array(2)?),
            drops_by_default: u32::from_be_bytes(chain.find_array(5)?) == POLICY_DROP,
        })
    }
}

/// A rule in the kernel.
#[derive(Clone, Debug)]
pub struct ListedRule {
    /// Identifies the rule in its table.
    pub handle: u64,
    attributes: Attributes,
}

impl ListedRule {
    /// Whether the rule's expressions or user data contain this string. A comment may be in either:
    /// `iptables-restore` turns it into an expression.
    pub fn mentions(&self, text: &str) -> bool {
        let text = [text.as_bytes(), &[0]].concat();
        let mut parts = [4, 7].into_iter().filter_map(|kind| self.attributes.find(kind));
        parts.any(|part| part.windows(text.len()).any(|window| window == text))
    }
}

/// Tells a table from what a firewall's restart leaves: it deletes the table, flushes it, or loads an outdated copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableVersion {
    table: NftTable<'static>,
    handle: Option<u64>,
    rule_count: usize,
}

impl TableVersion {
    /// Notes a table that was just written with this many rules.
    ///
    /// # Errors
    /// The kernel refused the request.
    pub fn record(table: NftTable<'static>, rule_count: usize) -> Result<Self, NetlinkError> {
        Ok(Self { table, handle: find_table(table)?.map(|listed| listed.handle), rule_count })
    }

    /// Whether the kernel still has this version.
    ///
    /// # Errors
    /// The kernel refused the request.
    pub fn is_intact(self) -> Result<bool, NetlinkError> {
        Ok(Self::record(self.table, list_rules(self.table, None)?.len())? == self)
    }
}

/// Finds a table.
///
/// # Errors
/// The kernel refused the request.
pub fn find_table(table: NftTable<'_>) -> Result<Option<ListedTable>, NetlinkError> {
    let tables = dump("list nftables tables", GET_TABLE, table.family, &Attributes::default())?;
    Ok(tables.iter().find(|listed| listed.find_text(1) == Some(table.name)).and_then(|listed| {
        let is_locked = u32::from_be_bytes(listed.find_array(2)?) & TABLE_FLAG_OWNER != 0;
        let is_restored = listed.find_array(6) == Some(RESTORED_TAG);
        Some(ListedTable { handle: u64::from_be_bytes(listed.find_array(4)?), is_locked, is_restored })
    }))
}

/// Lists the base chains of all tables that see IP packets.
///
/// # Errors
/// The kernel refused the request.
pub fn list_base_chains() -> Result<Vec<ListedChain>, NetlinkError> {
    let mut chains = Vec::new();
    for family in [Family::Ip, Family::Ip6, Family::Inet] {
        let listed = dump("list nftables chains", GET_CHAIN, family, &Attributes::default())?;
        chains.extend(listed.iter().filter_map(|chain| ListedChain::parse(family, chain)));
    }
    Ok(chains)
}

/// Lists the rules of one chain, or of the whole table. A missing table has none.
///
/// # Errors
/// The kernel refused the request.
pub fn list_rules(table: NftTable<'_>, chain: Option<&str>) -> Result<Vec<ListedRule>, NetlinkError> {
    let mut filter = Attributes::default().text(1, table.name);
    if let Some(chain) = chain {
        filter = filter.text(2, chain);
    }
    let parse = |attributes: Attributes| {
        Some(ListedRule { handle: u64::from_be_bytes(attributes.find_array(3)?), attributes })
    };
    Ok(dump("list nftables rules", GET_RULE, table.family, &filter)?.into_iter().filter_map(parse).collect())
}

fn dump(
    action: &'static str,
    message: u16,
    family: Family,
    filter: &Attributes,
) -> Result<Vec<Attributes>, NetlinkError> {
    MessageBatch::dump(NETLINK_NETFILTER, action, message_kind(message), &nfgenmsg(family as u8, 0), filter)
}
