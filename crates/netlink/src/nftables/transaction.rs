//! Changes to one table, which the kernel applies all at once or not at all.

use netlink_sys::protocols::NETLINK_NETFILTER;

use super::{Chain, NftSet, NftTable, SUBSYSTEM, message_kind, nfgenmsg};
use crate::message::{Attributes, MessageBatch, NLM_F_APPEND, NLM_F_CREATE, NetlinkError};

const BATCH_BEGIN: u16 = 16;
const BATCH_END: u16 = 17;

const NEW_TABLE: u16 = 0;
const DELETE_TABLE: u16 = 2;
const NEW_CHAIN: u16 = 3;
const NEW_RULE: u16 = 6;
const DELETE_RULE: u16 = 8;
const NEW_SET: u16 = 9;
const NEW_ELEMENT: u16 = 12;
const DELETE_ELEMENT: u16 = 14;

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
        messages.add_without_ack("begin an nftables batch", BATCH_BEGIN, &nfgenmsg(0, SUBSYSTEM));
        Self { table, messages, empty: true }
    }

    /// Deletes the table if it exists.
    pub(super) fn delete_table(&mut self) {
        self.add("create the nftables table", NEW_TABLE, NLM_F_CREATE, &self.in_table());
        self.add("delete the nftables table", DELETE_TABLE, 0, &self.in_table());
    }

    /// Replaces the table by one with these empty sets and chains.
    pub fn replace_table(&mut self, sets: &[&NftSet], chains: &[Chain]) {
        self.delete_table();
        self.add("create the nftables table", NEW_TABLE, NLM_F_CREATE, &self.in_table());
        for set in sets {
            let names = self.in_table().text(2, set.name).be32(3, 0);
            let set = names.be32(4, set.key_type).be32(5, set.key_bytes).be32(10, set.id);
            self.add("create an nftables set", NEW_SET, NLM_F_CREATE, &set);
        }
        for chain in chains {
            let hook =
                Attributes::default().be32(1, chain.hook as u32).bytes(2, &chain.priority.to_be_bytes());
            let chain = self.in_table().text(3, chain.name).nested(4, &hook).be32(5, 1).text(7, chain.kind);
            self.add("create an nftables chain", NEW_CHAIN, NLM_F_CREATE, &chain);
        }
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
        self.change_elements("add to an nftables set", NEW_ELEMENT, set, keys);
    }

    /// Deletes keys from a set.
    pub fn delete_elements(&mut self, set: &str, keys: &[Vec<u8>]) {
        self.change_elements("delete an element of an nftables set", DELETE_ELEMENT, set, keys);
    }

    /// Applies the changes, if there are any.
    ///
    /// # Errors
    /// The first change that the kernel refused.
    pub fn commit(mut self) -> Result<(), NetlinkError> {
        if self.empty {
            return Ok(());
        }
        self.messages.add_without_ack("commit an nftables batch", BATCH_END, &nfgenmsg(0, SUBSYSTEM));
        self.messages.send(NETLINK_NETFILTER)
    }

    fn change_elements(&mut self, action: &'static str, message: u16, set: &str, keys: &[Vec<u8>]) {
        for chunk in keys.chunks(ELEMENTS_PER_MESSAGE) {
            let list = chunk.iter().fold(Attributes::default(), |list, key| {
                let value = Attributes::default().bytes(1, key);
                list.nested(1, &Attributes::default().nested(1, &value))
            });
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
        self.messages.add(action, message_kind(message), flags, &fixed, attributes);
    }
}
