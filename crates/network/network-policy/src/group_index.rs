//! Keeps the members of groups current. Pods are searched once for a group; after that, a changed pod is tested alone.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use crate::address_owners::{AddressOwners, OwnerChange, PodsByAddress};
use crate::identity::LabelSet;
use crate::{GroupMembers, PodGroup};

#[derive(Default)]
pub(crate) struct GroupIndex {
    pub(crate) pods: AddressOwners,
    namespaces: BTreeMap<String, LabelSet>,
    pub(crate) groups: BTreeMap<PodGroup, GroupMembers>,
    last_id: u64,
}

impl GroupIndex {
    /// The members of a group. The first call searches them, and they are kept current from then on.
    pub(crate) fn members(&mut self, group: &PodGroup) -> &GroupMembers {
        self.groups.entry(group.clone()).or_insert_with(|| {
            let covered = self
                .pods
                .by_namespace
                .iter()
                .filter(|(name, _)| group.covers_namespace(name, self.namespaces.get(*name)));
            self.last_id += 1;
            GroupMembers {
                id: self.last_id,
                members: Arc::new(covered.flat_map(|(_, pods)| members_among(group, pods)).collect()),
            }
        })
    }

    /// Sets the members of a group of nodes, which do not follow from pods.
    pub(crate) fn assign(&mut self, group: &PodGroup, addresses: impl Iterator<Item = IpAddr>) {
        let id = self.members(group).id;
        let members = Arc::new(addresses.map(|address| SocketAddr::new(address, 0)).collect());
        self.groups.insert(group.clone(), GroupMembers { id, members });
    }

    /// Like [`AddressOwners::settle`], and moves the address between the groups.
    pub(crate) fn settle(&mut self, address: IpAddr) -> OwnerChange {
        let owners = self.pods.settle(address);
        let labeled = [&owners.old, &owners.new]
            .map(|pod| pod.as_deref().map(|pod| (pod, self.namespaces.get(&pod.namespace))));
        for (group, GroupMembers { members, .. }) in &mut self.groups {
            let [old, new] = labeled.map(|owner| {
                let (pod, labels) = owner?;
                if !group.covers_namespace(&pod.namespace, labels) {
                    return None;
                }
                group.member(address, pod)
            });
            if old != new {
                replace(members, old, new);
            }
        }
        owners
    }

    /// Sets the labels of a namespace, or forgets them.
    pub(crate) fn relabel(&mut self, name: &str, labels: Option<&LabelSet>) {
        let old = self.namespaces.remove(name);
        if let Some(labels) = labels {
            self.namespaces.insert(name.to_owned(), labels.clone());
        }
        let Some(pods) = self.pods.by_namespace.get(name) else { return };
        for (group, GroupMembers { members, .. }) in &mut self.groups {
            match (group.covers_namespace(name, old.as_ref()), group.covers_namespace(name, labels)) {
                (false, true) => replace(members, None, members_among(group, pods)),
                (true, false) => replace(members, members_among(group, pods), None),
                _ => {}
            }
        }
    }
}

fn members_among(group: &PodGroup, pods: &PodsByAddress) -> impl Iterator<Item = SocketAddr> {
    pods.iter().filter_map(|(address, pod)| group.member(*address, pod))
}

fn replace(
    members: &mut Arc<BTreeSet<SocketAddr>>,
    removed: impl IntoIterator<Item = SocketAddr>,
    added: impl IntoIterator<Item = SocketAddr>,
) {
    let members = Arc::make_mut(members);
    for member in removed {
        members.remove(&member);
    }
    members.extend(added);
}
