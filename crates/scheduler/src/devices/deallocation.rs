//! Frees devices that tie a pending pod to nodes on which it cannot run, such as one that was cordoned after
//! the allocation.

use xebec_api::object::{Object, list};
use xebec_model::well_known::DEVICE_CLAIM_FINALIZER;

use super::{ALLOCATION, DeviceInventory, PodDeviceClaims, RESERVED_FOR};

impl DeviceInventory {
    /// The claims that the scheduler has allocated on certain nodes and no other pod uses, without their
    /// allocation.
    pub(crate) fn deallocate(&self, pod: &PodDeviceClaims) -> Vec<Object> {
        let is_movable = |claim: &&Object| {
            claim.get(&["status", "allocation", "nodeSelector"]).is_some()
                && list(claim, &["metadata", "finalizers"]).any(|it| *it == DEVICE_CLAIM_FINALIZER)
                && list(claim, RESERVED_FOR).all(|consumer| consumer["uid"] == pod.uid)
        };
        let without_allocation = |claim: &Object| {
            let mut claim = claim.clone();
            for path in [ALLOCATION, RESERVED_FOR, &["status", "devices"]] {
                claim.remove(path);
            }
            claim
        };
        self.claims_of(pod).into_iter().flatten().filter(is_movable).map(without_allocation).collect()
    }
}
