//! Gives each address to one pod. Statuses lag, so two pods may claim one: a sandbox of this node wins, or else the
//! newer pod.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use xebec_api::ip::IpFamily;

use crate::PodIdentity;

pub(crate) type PodsByAddress = BTreeMap<IpAddr, Arc<PodIdentity>>;

#[derive(Default)]
pub(crate) struct AddressOwners {
    /// The sandboxes of this node.
    pub(crate) local: PodsByAddress,
    /// The address in each pod's status, by namespace and name.
    reported: BTreeMap<(String, String), IpAddr>,
    claims: BTreeMap<IpAddr, Vec<Arc<PodIdentity>>>,
    owners: PodsByAddress,
    pub(crate) by_namespace: BTreeMap<String, PodsByAddress>,
}

impl AddressOwners {
    /// Returns the address that the pod has claimed.
    pub(crate) fn remove_claim(&mut self, pod: &PodIdentity) -> Option<IpAddr> {
        let address = self.reported.remove(&(pod.namespace.clone(), pod.name.clone()))?;
        let mut others = self.claims.remove(&address)?;
        others.retain(|other| (&other.namespace, &other.name) != (&pod.namespace, &pod.name));
        self.claims.extend((!others.is_empty()).then_some((address, others)));
        Some(address)
    }

    pub(crate) fn add_claim(&mut self, pod: Arc<PodIdentity>, family: IpFamily) -> Option<IpAddr> {
        let address = pod.address(family)?;
        self.reported.insert((pod.namespace.clone(), pod.name.clone()), address);
        self.claims.entry(address).or_default().push(pod);
        Some(address)
    }

    /// Decides about an address after a change. Returns its owner before and after.
    pub(crate) fn settle(&mut self, address: IpAddr) -> [Option<Arc<PodIdentity>>; 2] {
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
        [old, new]
    }
}
