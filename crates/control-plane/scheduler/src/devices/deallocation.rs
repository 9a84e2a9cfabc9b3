//! Frees devices that tie a pending pod to nodes on which it cannot run, such as one that was cordoned after
//! the allocation.

use xebec_apimachinery::object::Object;
use xebec_model::object;
use xebec_model::resource_claim::status;
use xebec_model::well_known::DEVICE_CLAIM_FINALIZER;

use super::{DeviceInventory, PodDeviceClaims};

impl DeviceInventory {
    /// The claims that the scheduler has allocated on certain nodes and no other pod uses, without their
    /// allocation.
    pub(crate) fn deallocate(&self, pod: &PodDeviceClaims) -> Vec<Object> {
        let is_movable = |claim: &&Object| {
            status::allocation::NODE_SELECTOR.is_set(claim)
                && object::metadata::FINALIZERS.get(claim).contains(DEVICE_CLAIM_FINALIZER)
                && status::RESERVED_FOR.get(claim).all(|consumer| pod.is(consumer))
        };
        let without_allocation = |claim: &Object| {
            let mut claim = claim.clone();
            status::ALLOCATION.remove(&mut claim);
            status::RESERVED_FOR.remove(&mut claim);
            status::DEVICES.remove(&mut claim);
            claim
        };
        self.claims_of(pod).into_iter().flatten().filter(is_movable).map(without_allocation).collect()
    }
}
