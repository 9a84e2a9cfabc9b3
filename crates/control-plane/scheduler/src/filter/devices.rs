//! The node must have devices for the pod's ResourceClaims.

use xebec_apimachinery::object::Object;

use crate::devices::{DEVICE_CLAIMS, DeviceInventory};
use crate::{FilterFailure, NodeInfo, ObjectUpdate, PodInfo};

/// The writes that allocate the pod's claims on a node and reserve them. Empty once they are made.
pub(super) fn allocate(
    pod: &PodInfo,
    node: &NodeInfo,
    inventory: &DeviceInventory,
) -> Result<Vec<ObjectUpdate>, FilterFailure> {
    if pod.device_claims.is_empty() {
        return Ok(Vec::new());
    }
    let claims = inventory.allocate(&pod.device_claims, &node.name, &node.labels)?;
    Ok(claims.into_iter().map(claim_update).collect())
}

/// The writes that free the pod's devices, if those keep it from a node that suits it otherwise.
pub(crate) fn deallocate(
    pod: &PodInfo,
    failures: &[FilterFailure],
    inventory: &DeviceInventory,
) -> Vec<ObjectUpdate> {
    if !failures.iter().any(|failure| matches!(failure, FilterFailure::Devices(_))) {
        return Vec::new();
    }
    inventory.deallocate(&pod.device_claims).into_iter().map(claim_update).collect()
}

fn claim_update(object: Object) -> ObjectUpdate {
    ObjectUpdate { resource: DEVICE_CLAIMS, object, includes_status: true }
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;
    use crate::tests::{TestScheduler, node, pod, with};

    fn claim(name: &str) -> Value {
        json!({"metadata": {"namespace": "default", "name": name}, "spec": {"devices": {"requests": [
            {"name": "gpu", "exactly": {"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 1}}]}}})
    }

    fn user(name: &str, claim: &str) -> Value {
        with(pod(name, "0"), "spec.resourceClaims", json!([{"name": "gpu", "resourceClaimName": claim}]))
    }

    /// The node `n2` has one device.
    fn cluster() -> TestScheduler {
        let slice = json!({"metadata": {"name": "s"}, "spec": {"driver": "example.com", "nodeName": "n2",
            "pool": {"name": "p", "generation": 1, "resourceSliceCount": 1}, "devices": [{"name": "gpu-0"}]}});
        let mut scheduler = TestScheduler::with_two_nodes();
        scheduler.put("resource.k8s.io/deviceclasses", json!({"metadata": {"name": "gpu"}, "spec": {}}));
        scheduler.put("resource.k8s.io/resourceslices", slice);
        scheduler
    }

    #[test]
    fn a_device_is_allocated_before_the_binding_and_goes_to_one_claim() {
        let mut scheduler = cluster();
        assert!(scheduler.put("pods", user("a", "x")).pass().contains(r#"ResourceClaim "default/x""#));
        scheduler.put(DEVICE_CLAIMS, claim("x")).put(DEVICE_CLAIMS, claim("y")).put("pods", user("b", "y"));
        assert_eq!(
            scheduler.pass(),
            "a waits on n2, writes [\"x\"]\nb: 0/2 nodes are available: 2 cannot allocate all claims."
        );
        assert_eq!(scheduler.pass(), "a -> n2");
        assert_eq!(scheduler.put(DEVICE_CLAIMS, claim("x")).pass(), r#"b waits on n2, writes ["y"]"#);
    }

    #[test]
    fn devices_on_a_cordoned_node_are_given_up() {
        let mut scheduler = cluster();
        scheduler.put(DEVICE_CLAIMS, claim("x")).put("pods", user("a", "x")).pass();
        scheduler.put("nodes", with(node("n2", "b"), "spec.unschedulable", true));
        assert_eq!(scheduler.pass(), "a frees its devices");
        let freed = scheduler.decisions[0].outcome.updates()[0].object.clone().into_value();
        assert_eq!(freed["status"], json!({}));
        assert!(scheduler.put(DEVICE_CLAIMS, freed).pass().contains("1 cannot allocate all claims"));
    }

    #[test]
    fn any_write_of_a_shared_claim_reserves_it_for_all_pods_of_the_pass() {
        let mut scheduler = cluster();
        scheduler
            .put(DEVICE_CLAIMS, claim("x"))
            .put("pods", user("a", "x"))
            .put("pods", user("b", "x"))
            .pass();
        let [first, second] = [0, 1].map(|index| &scheduler.decisions[index].outcome.updates()[0].object);
        assert_eq!(first, second);
        assert_eq!(xebec_model::resource_claim::status::RESERVED_FOR.get(first).len(), 2);
    }
}
