//! The nftables table `inet xebec-policy`. One transaction writes the difference between two versions of the rules, so
//! each packet meets either the old rules or the new ones, never a mix.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use xebec_apimachinery::ip::{IpFamily, octets};
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::PacketField::{Destination, DestinationPort};
use xebec_netlink::nftables::expression::Expressions;
use xebec_netlink::nftables::{NftSet, NftTransaction, find_table, list_rules, policy_table};
use xebec_network_policy::{NetworkPolicy, NodeRules, PolicyDirection};

use super::base_chains::{BaseChain, base_chains};
use super::policy_chains::{
    PolicyChains, RegularChain, admin_chain, group_set, isolated_map, later_chain, namespace_chain,
    namespace_rules, policy_chains, tier_chains,
};
use super::rule_matches::RangeSet;
use super::unjudged_connections::{PICKUP_CHAIN, forget_forbidden, isolated_in_replies, pickup_rules};

/// The table of one IP family. All its rules must come from one compiler, whose IDs name the sets and chains.
#[derive(Default)]
pub(super) struct PolicyTable {
    /// Whether the other IP family has a table too.
    is_dual_stack: bool,
    /// What the kernel has. `None` at the start and after a failure, so that the whole table is replaced.
    installed: Option<InstalledRules>,
    /// Whether connections may have been opened without the rules.
    has_lapsed: bool,
}

struct InstalledRules {
    /// The kernel's ID of the table, which changes when the table is replaced.
    handle: u64,
    rules: Arc<NodeRules>,
}

impl PolicyTable {
    /// `is_expected` says that the kernel should have a table already, because the policies are not new.
    pub(super) fn new(family: IpFamily, is_dual_stack: bool, is_expected: bool) -> Self {
        let has_rules = || {
            list_rules(policy_table(family), Some(&admin_chain(PolicyDirection::Ingress)))
                .is_ok_and(|rules| !rules.is_empty())
        };
        Self { is_dual_stack, installed: None, has_lapsed: is_expected && !has_rules() }
    }

    /// Whether another program has removed or changed the table.
    pub(super) fn is_damaged(&self) -> bool {
        self.installed
            .as_ref()
            .is_some_and(|it| !is_intact(it.handle, it.rules.family, self.is_dual_stack).unwrap_or(false))
    }

    /// Puts the rules in force. `must_check` says that another program may have changed the table.
    pub(super) fn sync(&mut self, rules: &Arc<NodeRules>, must_check: bool) -> Result<(), NetlinkError> {
        let family = rules.family;
        if let Some(InstalledRules { handle, rules: old }) = self.installed.take() {
            let mut transaction = NftTransaction::new(policy_table(family));
            write_changes(&mut transaction, &old, rules);
            let is_current = match transaction.commit() {
                Ok(()) if must_check => is_intact(handle, family, self.is_dual_stack),
                Ok(()) => Ok(true),
                Err(error) => Err(error),
            };
            match is_current {
                Ok(true) => {
                    self.installed = Some(InstalledRules { handle, rules: rules.clone() });
                    return Ok(());
                }
                Ok(false) => tracing::warn!("another program changed the policy table; restoring it"),
                Err(error) => tracing::warn!(%error, "cannot update the policy table; replacing it"),
            }
            self.has_lapsed = !is_intact(handle, family, self.is_dual_stack).unwrap_or(false);
        }
        self.replace(rules)?;
        if std::mem::take(&mut self.has_lapsed) {
            match forget_forbidden(rules) {
                Ok(count) => {
                    tracing::info!(count, "restored the policy table, and ended forbidden connections")
                }
                Err(error) => {
                    tracing::error!(%error, "forbidden connections may go on: load nf_conntrack_netlink")
                }
            }
        }
        self.installed = find_table(policy_table(family))?
            .map(|table| InstalledRules { handle: table.handle, rules: rules.clone() });
        Ok(())
    }

    fn replace(&self, rules: &NodeRules) -> Result<(), NetlinkError> {
        let family = rules.family;
        let mut transaction = NftTransaction::new(policy_table(family));
        if self.has_lapsed {
            transaction.restore_table();
        } else {
            transaction.replace_table(&[]);
        }
        transaction.add_chain(PICKUP_CHAIN);
        for direction in PolicyDirection::BOTH {
            transaction.add_jump_map(isolated_map(direction), family);
            transaction.add_set(isolated_in_replies(direction), family);
            transaction.add_chain(&admin_chain(direction));
            transaction.add_chain(&later_chain(direction));
        }
        // `write_changes` fills the chains of the tiers only if there are cluster policies.
        if rules.cluster_policies.is_empty() {
            write_tiers(&mut transaction, rules);
        }
        write_changes(&mut transaction, &NodeRules::default(), rules);
        for BaseChain { chain, rules } in base_chains(family, self.is_dual_stack) {
            transaction.add_base_chain(&chain);
            append_rules(&mut transaction, chain.name, rules);
        }
        transaction.commit()
    }
}

/// Writes a node's rules once, for a benchmark that runs no agent.
///
/// # Errors
/// The kernel refused them.
pub fn install_policy_table(rules: &NodeRules) -> Result<(), NetlinkError> {
    PolicyTable::default().replace(rules)
}

/// Whether the kernel has a table of any family.
pub(super) fn exists() -> bool {
    IpFamily::BOTH.into_iter().any(|family| matches!(find_table(policy_table(family)), Ok(Some(_))))
}

/// Whether the kernel's tables may have rules of ClusterNetworkPolicies.
pub(super) fn has_cluster_rules() -> bool {
    let bare_tiers = PolicyDirection::BOTH.map(|direction| tier_chains(&NodeRules::default(), direction));
    !IpFamily::BOTH.into_iter().all(|family| {
        bare_tiers.iter().flatten().all(|bare| {
            list_rules(policy_table(family), Some(&bare.name)).is_ok_and(|it| it.len() <= bare.rules.len())
        })
    })
}

pub(super) fn remove(family: IpFamily) -> Result<(), NetlinkError> {
    let table = policy_table(family);
    if find_table(table)?.is_some() {
        table.delete()?;
    }
    Ok(())
}

/// Whether the table is still the one that this agent wrote. A firewall that restarts may delete it, flush it, or
/// load an outdated copy, which has another handle.
fn is_intact(handle: u64, family: IpFamily, is_dual_stack: bool) -> Result<bool, NetlinkError> {
    for BaseChain { chain, rules } in base_chains(family, is_dual_stack) {
        if list_rules(policy_table(family), Some(chain.name))?.len() != rules.len() {
            return Ok(false);
        }
    }
    Ok(find_table(policy_table(family))?.is_some_and(|table| table.handle == handle))
}

/// Writes the difference between two versions. Each set and chain is added before its first use and deleted after its
/// last, because the kernel refuses a dangling reference.
fn write_changes(transaction: &mut NftTransaction<'_>, old: &NodeRules, new: &NodeRules) {
    write_groups(transaction, old, new);
    for (id, policy) in policies_only_in(new, old) {
        let PolicyChains { chains, sets } = policy_chains(new, id, policy);
        for RangeSet { name, field, ranges } in sets {
            transaction.add_range_set(NftSet { name: &name, key: &[field] }, new.family, ranges);
        }
        for RegularChain { name, rules } in chains {
            transaction.add_chain(&name);
            append_rules(transaction, &name, rules);
        }
    }
    write_namespaces(transaction, old, new);
    if old.cluster_policies != new.cluster_policies {
        write_tiers(transaction, new);
    }
    for IsolatedAddress { direction, address, .. } in isolated_only_in(old, new) {
        transaction.delete_elements(isolated_map(direction).name, &[octets(address)]);
        transaction.delete_elements(isolated_in_replies(direction).name, &[octets(address)]);
    }
    for IsolatedAddress { namespace, direction, address } in isolated_only_in(new, old) {
        transaction.add_elements(isolated_in_replies(direction).name, &[octets(address)]);
        transaction.add_jump(
            isolated_map(direction).name,
            &octets(address),
            &namespace_chain(namespace, direction),
        );
    }
    for name in old.namespaces.keys().filter(|name| !new.namespaces.contains_key(*name)) {
        for direction in PolicyDirection::BOTH {
            transaction.delete_chain(&namespace_chain(name, direction));
        }
    }
    for (id, policy) in policies_only_in(old, new) {
        let PolicyChains { chains, sets } = policy_chains(old, id, policy);
        chains.iter().rev().for_each(|chain| transaction.delete_chain(&chain.name));
        sets.iter().for_each(|set| transaction.delete_set(&set.name));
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
        let set = NftSet {
            name: &name,
            key: if group.has_ports() { &[Destination, DestinationPort] } else { &[Destination] },
        };
        if before.is_none() {
            transaction.add_set(set, new.family);
        }
        let key = |member: &SocketAddr| {
            let mut key = octets(member.ip());
            if group.has_ports() {
                // The kernel pads each part of a key to four bytes.
                key.extend(member.port().to_be_bytes());
                key.extend([0; 2]);
            }
            key
        };
        let before = before.map_or(&none, |before| &before.members);
        transaction.delete_elements(&name, &Vec::from_iter(before.difference(&now.members).map(key)));
        transaction.add_elements(&name, &Vec::from_iter(now.members.difference(before).map(key)));
    }
}

fn write_tiers(transaction: &mut NftTransaction<'_>, node: &NodeRules) {
    transaction.flush_chain(PICKUP_CHAIN);
    append_rules(transaction, PICKUP_CHAIN, pickup_rules(node));
    for direction in PolicyDirection::BOTH {
        for RegularChain { name, rules } in tier_chains(node, direction) {
            transaction.flush_chain(&name);
            append_rules(transaction, &name, rules);
        }
    }
}

fn write_namespaces(transaction: &mut NftTransaction<'_>, old: &NodeRules, new: &NodeRules) {
    for (name, now) in &new.namespaces {
        let before = old.namespaces.get(name);
        if before.is_some_and(|before| before.policies.keys().eq(now.policies.keys())) {
            continue;
        }
        for direction in PolicyDirection::BOTH {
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

/// The policies that `one` has and `other` lacks, by ID.
fn policies_only_in<'a>(
    one: &'a NodeRules,
    other: &'a NodeRules,
) -> impl Iterator<Item = (u64, &'a NetworkPolicy)> {
    let known: BTreeSet<u64> = other.cluster_policies.iter().map(|(id, _)| *id).collect();
    let of_cluster = one.cluster_policies.iter().filter(move |(id, _)| !known.contains(id));
    let of_namespaces = one.namespaces.iter().flat_map(|(name, namespace)| {
        let other = other.namespaces.get(name);
        let missing = namespace
            .policies
            .iter()
            .filter(move |(id, _)| other.is_none_or(|it| !it.policies.contains_key(id)));
        missing.map(|(id, policy)| (*id, &**policy))
    });
    of_cluster.map(|(id, policy)| (*id, &**policy)).chain(of_namespaces)
}

/// An element of an [`isolated_map`].
struct IsolatedAddress<'a> {
    namespace: &'a str,
    direction: PolicyDirection,
    address: IpAddr,
}

/// The addresses that `one` isolates and `other` does not.
fn isolated_only_in<'a>(one: &'a NodeRules, other: &NodeRules) -> Vec<IsolatedAddress<'a>> {
    let mut missing = Vec::new();
    for (namespace, rules) in &one.namespaces {
        let known = other.namespaces.get(namespace).map(|it| &it.isolated);
        if known == Some(&rules.isolated) {
            continue;
        }
        for &(direction, address) in
            rules.isolated.iter().filter(|pod| known.is_none_or(|it| !it.contains(pod)))
        {
            missing.push(IsolatedAddress { namespace, direction, address });
        }
    }
    missing
}
