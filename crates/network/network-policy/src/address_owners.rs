//! Gives each address to one pod. Statuses lag, so two pods may claim one: a sandbox of this node wins, or else the
//! newer pod.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use xebec_apimachinery::ip::IpFamily;

use crate::PodIdentity;

pub(crate) type PodsByAddress = BTreeMap<IpAddr, Arc<PodIdentity>>;

#[derive(Default)]
pub(crate) struct AddressOwners {
    /// The pods of this node, by the addresses of their sandboxes.
    pub(crate) local: PodsByAddress,
    /// The address in each pod's status, by namespace and name.
    reported: BTreeMap<(String, String), IpAddr>,
    /// The pods whose status has each address.
    claims: BTreeMap<IpAddr, Vec<Arc<PodIdentity>>>,
    owners: PodsByAddress,
    /// The same as `owners`, grouped by namespace.
    pub(crate) by_namespace: BTreeMap<String, PodsByAddress>,
}

/// The owner of an address before and after a decision.
pub(crate) struct OwnerChange {
    pub(crate) old: Option<Arc<PodIdentity>>,
    pub(crate) new: Option<Arc<PodIdentity>>,
}

impl AddressOwners {
    /// Forgets the address in a pod's status, and returns it.
    pub(crate) fn remove_claim(&mut self, pod: &PodIdentity) -> Option<IpAddr> {
        let address = self.reported.remove(&(pod.namespace.clone(), pod.name.clone()))?;
        let mut others = self.claims.remove(&address)?;
        others.retain(|other| other.namespace != pod.namespace || other.name != pod.name);
        if !others.is_empty() {
            self.claims.insert(address, others);
        }
        Some(address)
    }

    /// Records the address in a pod's status, and returns it.
    pub(crate) fn add_claim(&mut self, pod: Arc<PodIdentity>, family: IpFamily) -> Option<IpAddr> {
        let address = pod.address(family)?;
        self.reported.insert((pod.namespace.clone(), pod.name.clone()), address);
        self.claims.entry(address).or_default().push(pod);
        Some(address)
    }

    /// Decides who owns an address, after its claims or the local pods have changed.
    pub(crate) fn settle(&mut self, address: IpAddr) -> OwnerChange {
        let newest = self
            .claims
            .get(&address)
            .into_iter()
            .flatten()
            .max_by_key(|pod| (&pod.created_at, &pod.namespace, &pod.name));
        let old = self.owners.remove(&address);
        let new = self.local.get(&address).or(newest).cloned();
        if let Some(old) = &old
            && let Some(pods) = self.by_namespace.get_mut(&old.namespace)
        {
            pods.remove(&address);
            if pods.is_empty() {
                self.by_namespace.remove(&old.namespace);
            }
        }
        if let Some(new) = &new {
            self.owners.insert(address, new.clone());
            self.by_namespace.entry(new.namespace.clone()).or_default().insert(address, new.clone());
        }
        OwnerChange { old, new }
    }
}
