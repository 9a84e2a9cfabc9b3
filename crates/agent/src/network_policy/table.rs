//! The nftables table `inet xebec-policy`. One transaction writes the difference between two versions of the rules, so
//! each packet meets either.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use xebec_dataplane::policy::{Direction, NetworkPolicy, NodeRules};
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::expression::Expressions;
use xebec_netlink::nftables::{NftSet, NftTransaction, POLICY_TABLE, find_table, list_rules};

use super::base_chains::base_chains;
use super::policy_chains::{group_set, isolated_map, namespace_chain, namespace_rules, policy_chains};

const ADDRESSES: NftSet = NftSet { name: "", id: 1, key_type: 7, key_bytes: 4 };
const ADDRESSES_AND_PORTS: NftSet = NftSet { key_type: (7 << 6) | 13, key_bytes: 8, ..ADDRESSES };

/// Takes the results of one compiler.
#[derive(Default)]
pub(super) struct PolicyTable {
    /// The table's handle and content. `None` at the start and after a failure.
    installed: Option<(u64, Arc<NodeRules>)>,
}

impl PolicyTable {
    /// Puts the rules in force. `must_check` says that another program may have changed the table.
    pub(super) fn sync(&mut self, rules: &Arc<NodeRules>, must_check: bool) -> Result<(), NetlinkError> {
        if let Some((handle, old)) = self.installed.take() {
            let mut transaction = NftTransaction::new(POLICY_TABLE);
            write_changes(&mut transaction, &old, rules);
            match transaction.commit().and_then(|()| Ok(!must_check || is_intact(handle)?)) {
                Ok(true) => {
                    self.installed = Some((handle, rules.clone()));
                    return Ok(());
                }
                Ok(false) => tracing::warn!("another program changed the policy table; restoring it"),
                Err(error) => tracing::warn!(%error, "cannot update the policy table; replacing it"),
            }
        }
        replace(rules)?;
        self.installed = find_table(POLICY_TABLE)?.map(|table| (table.handle, rules.clone()));
        Ok(())
    }
}

pub(super) fn remove() -> Result<(), NetlinkError> {
    find_table(POLICY_TABLE)?.map_or(Ok(()), |_| POLICY_TABLE.delete())
}

/// A firewall's restart deletes the table, flushes it, or loads an outdated copy, which has another handle.
fn is_intact(handle: u64) -> Result<bool, NetlinkError> {
    for (chain, rules) in base_chains() {
        if list_rules(POLICY_TABLE, Some(chain.name))?.len() != rules.len() {
            return Ok(false);
        }
    }
    Ok(find_table(POLICY_TABLE)?.is_some_and(|table| table.handle == handle))
}

fn replace(rules: &NodeRules) -> Result<(), NetlinkError> {
    let mut transaction = NftTransaction::new(POLICY_TABLE);
    transaction.replace_table(&[], &[]);
    for direction in Direction::BOTH {
        transaction.add_jump_map(&NftSet { name: &isolated_map(direction), ..ADDRESSES });
    }
    write_changes(&mut transaction, &NodeRules::default(), rules);
    for (chain, rules) in base_chains() {
        transaction.add_base_chain(&chain);
        append_rules(&mut transaction, chain.name, rules);
    }
    transaction.commit()
}

/// Everything is added before its first use, and deleted after its last.
fn write_changes(transaction: &mut NftTransaction<'_>, old: &NodeRules, new: &NodeRules) {
    write_groups(transaction, old, new);
    for (chain, rules) in policies_only_in(new, old).flat_map(|(id, policy)| policy_chains(new, id, policy)) {
        transaction.add_chain(&chain);
        append_rules(transaction, &chain, rules);
    }
    write_namespaces(transaction, old, new);
    for (_, direction, address) in isolated_only_in(old, new) {
        transaction.delete_elements(&isolated_map(direction), &[address.octets().to_vec()]);
    }
    for (namespace, direction, address) in isolated_only_in(new, old) {
        transaction.add_jump(
            &isolated_map(direction),
            &address.octets(),
            &namespace_chain(namespace, direction),
        );
    }
    for name in old.namespaces.keys().filter(|name| !new.namespaces.contains_key(*name)) {
        for direction in Direction::BOTH {
            transaction.delete_chain(&namespace_chain(name, direction));
        }
    }
    for (id, policy) in policies_only_in(old, new) {
        policy_chains(old, id, policy).iter().rev().for_each(|(chain, _)| transaction.delete_chain(chain));
    }
    for (_, unused) in old.groups.iter().filter(|(group, _)| !new.groups.contains_key(group)) {
        transaction.delete_set(&group_set(unused.id));
    }
}

fn write_groups(transaction: &mut NftTransaction<'_>, old: &NodeRules, new: &NodeRules) {
    let none = BTreeSet::new();
    for (group, now) in &new.groups {
        let before = old.groups.get(group);
        if before == Some(now) {
            continue;
        }
        let name = group_set(now.id);
        let set = NftSet { name: &name, ..if group.has_ports() { ADDRESSES_AND_PORTS } else { ADDRESSES } };
        if before.is_none() {
            transaction.add_set(&set);
        }
        let key = |member: &SocketAddrV4| match group.has_ports() {
            true => [&member.ip().octets()[..], &member.port().to_be_bytes(), &[0; 2]].concat(),
            false => member.ip().octets().to_vec(),
        };
        let before = before.map_or(&none, |before| &before.members);
        transaction.delete_elements(&name, &Vec::from_iter(before.difference(&now.members).map(key)));
        transaction.add_elements(&name, &Vec::from_iter(now.members.difference(before).map(key)));
    }
}

fn write_namespaces(transaction: &mut NftTransaction<'_>, old: &NodeRules, new: &NodeRules) {
    for (name, now) in &new.namespaces {
        let before = old.namespaces.get(name);
        if before.is_some_and(|before| before.policies.keys().eq(now.policies.keys())) {
            continue;
        }
        for direction in Direction::BOTH {
            let chain = namespace_chain(name, direction);
            match before {
                Some(_) => transaction.flush_chain(&chain),
                None => transaction.add_chain(&chain),
            }
            append_rules(transaction, &chain, namespace_rules(new, now, direction));
        }
    }
}

fn append_rules(transaction: &mut NftTransaction<'_>, chain: &str, rules: Vec<Expressions>) {
    rules.into_iter().for_each(|rule| transaction.append_rule(chain, &rule.into_attributes()));
}

fn policies_only_in<'a>(
    one: &'a NodeRules,
    other: &'a NodeRules,
) -> impl Iterator<Item = (u64, &'a NetworkPolicy)> {
    one.namespaces.iter().flat_map(|(name, namespace)| {
        let other = other.namespaces.get(name);
        let missing = namespace
            .policies
            .iter()
            .filter(move |(id, _)| other.is_none_or(|it| !it.policies.contains_key(id)));
        missing.map(|(id, policy)| (*id, &**policy))
    })
}

fn isolated_only_in<'a>(
    one: &'a NodeRules,
    other: &'a NodeRules,
) -> impl Iterator<Item = (&'a str, Direction, Ipv4Addr)> {
    one.namespaces.iter().flat_map(|(name, namespace)| {
        let other = other.namespaces.get(name).map(|it| &it.isolated);
        let changed = (other != Some(&namespace.isolated)).then_some(namespace.isolated.iter());
        let missing =
            changed.into_iter().flatten().filter(move |pod| other.is_none_or(|it| !it.contains(pod)));
        missing.map(|(direction, address)| (name.as_str(), *direction, *address))
    })
}
