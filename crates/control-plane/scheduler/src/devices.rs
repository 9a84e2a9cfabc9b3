//! Dynamic resource allocation: picks devices from ResourceSlices for the ResourceClaims of a pod.
//!
//! A device belongs to at most one claim, apart from those with `adminAccess`. The only record of that is the
//! claim's `status.allocation`, so a new leader needs nothing else.

mod allocation_result;
mod deallocation;
mod device_search;
mod device_selector;
mod inventory;
mod pod_claims;
mod request_options;
mod resource_slice;

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::AllocationResult;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::object::metadata::FINALIZERS;
use xebec_model::resource_claim::status::{ALLOCATION, RESERVED_FOR, allocation};
use xebec_model::well_known::DEVICE_CLAIM_FINALIZER;

use self::device_search::DeviceSearch;
pub(crate) use self::inventory::DEVICE_CLAIMS;
pub use self::inventory::DeviceInventory;
pub use self::pod_claims::PodDeviceClaims;
use self::request_options::request_options;
use crate::FilterFailure;

/// The number of pods that may share a claim, as in Kubernetes.
const MAX_RESERVATIONS: usize = 256;

impl DeviceInventory {
    /// Checks what does not depend on a node.
    ///
    /// # Errors
    /// Why the pod fits on no node: a claim or a class is missing, or a request is not supported.
    pub fn check(&self, pod: &PodDeviceClaims) -> Result<(), String> {
        for claim in self.claims_of(pod)? {
            if !ALLOCATION.is_set(claim) {
                request_options(self, claim)?;
            }
        }
        Ok(())
    }

    /// The claims that must change before the pod can be bound to a node, with their allocation,
    /// reservation and finalizer. Empty if all are allocated and reserved already.
    ///
    /// # Errors
    /// Why the pod does not fit on this node.
    pub fn allocate(
        &self,
        pod: &PodDeviceClaims,
        node: &str,
        labels: &BTreeMap<String, String>,
    ) -> Result<Vec<Object>, FilterFailure> {
        let (allocated, pending): (Vec<&Object>, Vec<&Object>) = self
            .claims_of(pod)
            .map_err(FilterFailure::DeviceClaim)?
            .into_iter()
            .partition(|claim| ALLOCATION.is_set(claim));
        let node_selectors = allocated.iter().filter_map(|claim| allocation::NODE_SELECTOR.find(claim));
        if !node_selectors.map(NodeAffinity::from_node_selector).all(|nodes| nodes.matches(node, labels)) {
            return Err(FilterFailure::Devices("resourceclaim not available on the node".to_owned()));
        }
        let mut changed: Vec<Object> =
            allocated.into_iter().filter(|claim| !pod.has_reserved(claim)).cloned().collect();
        if !pending.is_empty() {
            let devices = self.devices_on(node, labels);
            for (claim, choices) in pending.iter().zip(DeviceSearch::run(self, &pending, &devices)?) {
                changed.push(with_allocation(claim, allocation_result::build(claim, &choices, node)));
            }
        }
        for claim in &mut changed {
            let reservation = json!({"resource": "pods", "name": pod.name, "uid": pod.uid});
            RESERVED_FOR.retain(claim, |other| *other.json() != reservation);
            RESERVED_FOR.push(claim, reservation);
        }
        Ok(changed)
    }

    /// The claims of a pod, if it can use them all.
    fn claims_of(&self, pod: &PodDeviceClaims) -> Result<Vec<&Object>, String> {
        let find = |name: &str| {
            let claim = self.claim(&pod.namespace, name);
            let claim =
                claim.ok_or_else(|| format!("could not find ResourceClaim \"{}/{name}\"", pod.namespace))?;
            let problem = match claim {
                _ if claim.is_terminating() => "is being deleted",
                _ if !pod.may_use(claim) => "was not created for this pod",
                _ if !pod.has_reserved(claim) && RESERVED_FOR.get(claim).len() >= MAX_RESERVATIONS => {
                    "is in use by too many pods"
                }
                _ => return Ok(claim),
            };
            Err(format!("resourceclaim \"{name}\" {problem}"))
        };
        pod.names().map(find).collect()
    }
}

fn with_allocation(claim: &Object, allocation: AllocationResult) -> Object {
    let mut claim = claim.clone();
    ALLOCATION.set(&mut claim, allocation);
    RESERVED_FOR.remove(&mut claim);
    FINALIZERS.retain(&mut claim, |other| other != DEVICE_CLAIM_FINALIZER);
    FINALIZERS.push(&mut claim, DEVICE_CLAIM_FINALIZER);
    claim
}

#[cfg(test)]
mod tests;
