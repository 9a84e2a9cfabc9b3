//! Changes to one table, which the kernel applies all at once or not at all.

use std::ops::RangeInclusive;
use std::time::Duration;

use nix::libc::NETLINK_NETFILTER;
use xebec_apimachinery::ip::IpFamily;

use super::expression::jump_verdict;
use super::{Chain, NftSet, NftTable, PacketField, RESTORED_TAG, SUBSYSTEM, message_kind, nfgenmsg};
use crate::message::{Attributes, MessageBatch, NLM_F_APPEND, NLM_F_CREATE, NetlinkError};

const BATCH_BEGIN: u16 = 16;
const BATCH_END: u16 = 17;

const NEW_TABLE: u16 = 0;
const DELETE_TABLE: u16 = 2;
const NEW_CHAIN: u16 = 3;
const DELETE_CHAIN: u16 = 5;
const NEW_RULE: u16 = 6;
const DELETE_RULE: u16 = 8;
const NEW_SET: u16 = 9;
const DELETE_SET: u16 = 11;
const NEW_ELEMENT: u16 = 12;
const DELETE_ELEMENT: u16 = 14;
const SET_HAS_RANGES: u32 = 0x04;
const SET_IS_MAP: u32 = 0x08;
const SET_HAS_TIMEOUT: u32 = 0x10;
const SET_IS_DYNAMIC: u32 = 0x20;
const ELEMENT_ENDS_RANGE: u32 = 1;
const VERDICT_TYPE: u32 = 0xffff_ff00;

/// Elements per message. An attribute must be shorter than 64 KiB.
const ELEMENTS_PER_MESSAGE: usize = 1000;

/// A transaction of nf_tables.
pub struct NftTransaction<'a> {
    table: NftTable<'a>,
    messages: MessageBatch,
    empty: bool,
}

impl<'a> NftTransaction<'a> {
    /// Begins a transaction.
    pub fn new(table: NftTable<'a>) -> Self {
        let mut messages = MessageBatch::default();
        messages.push(
            "begin an nftables batch",
            BATCH_BEGIN,
            0,
            &nfgenmsg(0, SUBSYSTEM),
            &Attributes::default(),
        );
        Self { table, messages, empty: true }
    }

    /// Deletes the table if it exists.
    pub(super) fn delete_table(&mut self) {
        self.add("create the nftables table", NEW_TABLE, NLM_F_CREATE, &self.in_table());
        self.add("delete the nftables table", DELETE_TABLE, 0, &self.in_table());
    }

    /// Replaces the table by one with these empty chains.
    pub fn replace_table(&mut self, chains: &[Chain]) {
        self.delete_table();
        self.add("create the nftables table", NEW_TABLE, NLM_F_CREATE, &self.in_table());

        chains.iter().for_each(|chain| self.add_base_chain(chain));
    }

    /// Replaces the table by an empty one that is listed as [restored](super::ListedTable::is_restored).
    pub fn restore_table(&mut self) {
        self.delete_table();
        self.add(
            "create the nftables table",
            NEW_TABLE,
            NLM_F_CREATE,
            &self.in_table().bytes(6, &RESTORED_TAG),
        );
    }

    /// Adds an empty set.
    pub fn add_set(&mut self, set: NftSet<'_>, family: IpFamily) {
        self.add_set_with(set, family, self.in_table());
    }

    /// Adds an empty map from keys to chains.
    pub fn add_jump_map(&mut self, map: NftSet<'_>, family: IpFamily) {
        self.add_set_with(map, family, self.in_table().be32(3, SET_IS_MAP).be32(6, VERDICT_TYPE));
    }

    /// Adds an empty map from keys to ports.
    pub fn add_port_map(&mut self, map: NftSet<'_>, family: IpFamily) {
        let port_type = PacketField::DestinationPort.data_type(family);
        self.add_set_with(map, family, self.in_table().be32(3, SET_IS_MAP).be32(6, port_type).be32(7, 2));
    }

    /// Adds a set that rules fill with up to 65,535 keys, each for this long.
    pub fn add_expiring_set(&mut self, set: NftSet<'_>, family: IpFamily, lifetime: Duration) {
        let lifetime_ms = u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX);
        let flags = self.in_table().be32(3, SET_HAS_TIMEOUT | SET_IS_DYNAMIC);
        self.add_set_with(set, family, flags.bytes(11, &lifetime_ms.to_be_bytes()));
    }

    /// Adds a set with ranges of one field, which may overlap.
    pub fn add_range_set(&mut self, set: NftSet<'_>, family: IpFamily, ranges: Vec<RangeInclusive<u128>>) {
        assert_eq!(set.key.len(), 1, "ranges of concatenations have another encoding");
        self.add_set_with(set, family, self.in_table().be32(3, SET_HAS_RANGES));
        let unused_bytes = size_of::<u128>() - set.key_bytes(family) as usize;
        let element = |key: u128| element(&key.to_be_bytes()[unused_bytes..]);
        for chunk in merge_ranges(ranges).chunks(ELEMENTS_PER_MESSAGE / 2) {
            let mut list = Attributes::default();
            for range in chunk {
                list = list.nested(1, &element(*range.start()));
                // The end is the first key behind the range. A range up to the largest key has none.
                if *range.end() < u128::MAX >> (8 * unused_bytes) {
                    list = list.nested(1, &element(range.end() + 1).be32(3, ELEMENT_ENDS_RANGE));
                }
            }
            let elements = self.in_table().text(2, set.name).nested(3, &list);
            self.add("add ranges to an nftables set", NEW_ELEMENT, NLM_F_CREATE, &elements);
        }
    }

    fn add_set_with(&mut self, set: NftSet<'_>, family: IpFamily, options: Attributes) {
        let key_type = set.key.iter().fold(0, |all, field| (all << 6) | field.data_type(family));
        let key_bytes = set.key_bytes(family);
        // The kernel demands an ID, but finds a set by its name.
        let set = options.text(2, set.name).be32(4, key_type).be32(5, key_bytes).be32(10, 1);
        self.add("create an nftables set", NEW_SET, NLM_F_CREATE, &set);
    }

    /// Deletes a set that no rule uses.
    pub fn delete_set(&mut self, name: &str) {
        self.add("delete an nftables set", DELETE_SET, 0, &self.in_table().text(2, name));
    }

    /// Adds an empty chain that sees the packets of a hook.
    pub fn add_base_chain(&mut self, chain: &Chain) {
        let hook = Attributes::default().be32(1, chain.hook as u32).bytes(2, &chain.priority.to_be_bytes());
        let chain = self.in_table().text(3, chain.name).nested(4, &hook).be32(5, 1).text(7, chain.kind);
        self.add("create an nftables chain", NEW_CHAIN, NLM_F_CREATE, &chain);
    }

    /// Adds an empty chain that others jump to.
    pub fn add_chain(&mut self, name: &str) {
        self.add("create an nftables chain", NEW_CHAIN, NLM_F_CREATE, &self.in_table().text(3, name));
    }

    /// Deletes the rules of a chain.
    pub fn flush_chain(&mut self, name: &str) {
        self.add("flush an nftables chain", DELETE_RULE, 0, &self.in_table().text(2, name));
    }

    /// Deletes a chain that nothing jumps to, with its rules.
    pub fn delete_chain(&mut self, name: &str) {
        self.add("delete an nftables chain", DELETE_CHAIN, 0, &self.in_table().text(3, name));
    }

    /// Adds a rule at the end of a chain.
    pub fn append_rule(&mut self, chain: &str, expressions: &Attributes) {
        let rule = self.in_table().text(2, chain).nested(4, expressions);
        self.add("create an nftables rule", NEW_RULE, NLM_F_CREATE | NLM_F_APPEND, &rule);
    }

    /// Adds a rule at the start of a chain, with a comment that `nft` and `iptables` show.
    pub fn insert_rule(&mut self, chain: &str, expressions: &Attributes, comment: &'static str) {
        let length = u8::try_from(comment.len() + 1).expect("a comment is a short constant");
        let user_data = [&[0, length], comment.as_bytes(), &[0]].concat();
        let rule = self.in_table().text(2, chain).nested(4, expressions).bytes(7, &user_data);
        self.add("insert an nftables rule", NEW_RULE, NLM_F_CREATE, &rule);
    }

    /// Deletes the rule with this handle.
    pub fn delete_rule(&mut self, chain: &str, handle: u64) {
        let rule = self.in_table().text(2, chain).bytes(3, &handle.to_be_bytes());
        self.add("delete an nftables rule", DELETE_RULE, 0, &rule);
    }

    /// Adds keys to a set.
    pub fn add_elements(&mut self, set: &str, keys: &[Vec<u8>]) {
        self.change_elements("add to an nftables set", NEW_ELEMENT, set, keys.iter().map(|key| element(key)));
    }

    /// Adds a key and its chain to a map.
    pub fn add_jump(&mut self, map: &str, key: &[u8], chain: &str) {
        let element = element(key).nested(2, &jump_verdict(chain));
        self.change_elements("add to an nftables map", NEW_ELEMENT, map, [element]);
    }

    /// Adds ports to a map, each under the key that `key_of` gives.
    pub fn add_ports(&mut self, map: &str, ports: &[u16], key_of: impl Fn(u16) -> Vec<u8>) {
        let value = |port: u16| Attributes::default().bytes(1, &port.to_be_bytes());
        let elements = ports.iter().map(|port| element(&key_of(*port)).nested(2, &value(*port)));
        self.change_elements("add to an nftables map", NEW_ELEMENT, map, elements);
    }

    /// Deletes keys from a set or a map.
    pub fn delete_elements(&mut self, set: &str, keys: &[Vec<u8>]) {
        self.change_elements(
            "delete an element of an nftables set",
            DELETE_ELEMENT,
            set,
            keys.iter().map(|key| element(key)),
        );
    }

    /// Applies the changes, if there are any.
    ///
    /// # Errors
    /// The first change that the kernel refused.
    pub fn commit(mut self) -> Result<(), NetlinkError> {
        if self.empty {
            return Ok(());
        }
        self.messages.push(
            "commit an nftables batch",
            BATCH_END,
            0,
            &nfgenmsg(0, SUBSYSTEM),
            &Attributes::default(),
        );
        self.messages.send(NETLINK_NETFILTER)
    }

    fn change_elements(
        &mut self,
        action: &'static str,
        message: u16,
        set: &str,
        elements: impl IntoIterator<Item = Attributes>,
    ) {
        for chunk in Vec::from_iter(elements).chunks(ELEMENTS_PER_MESSAGE) {
            let list = chunk.iter().fold(Attributes::default(), |list, element| list.nested(1, element));
            self.add(action, message, NLM_F_CREATE, &self.in_table().text(2, set).nested(3, &list));
        }
    }

    /// The first attribute of every object names its table.
    fn in_table(&self) -> Attributes {
        Attributes::default().text(1, self.table.name)
    }

    fn add(&mut self, action: &'static str, message: u16, flags: u16, attributes: &Attributes) {
        self.empty = false;
        let fixed = nfgenmsg(self.table.family as u8, 0);
        // The acknowledgments of thousands of changes would not fit into the socket.
        self.messages.push(action, message_kind(message), flags, &fixed, attributes);
    }
}

fn element(key: &[u8]) -> Attributes {
    Attributes::default().nested(1, &Attributes::default().bytes(1, key))
}

/// The kernel refuses ranges that overlap.
fn merge_ranges(mut ranges: Vec<RangeInclusive<u128>>) -> Vec<RangeInclusive<u128>> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_unstable_by_key(|range| *range.start());
    ranges.dedup_by(|next, kept| {
        let touches = *next.start() <= kept.end().saturating_add(1);
        if touches {
            *kept = *kept.start()..=*kept.end().max(next.end());
        }
        touches
    });
    ranges
}
