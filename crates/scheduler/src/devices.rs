//! Dynamic resource allocation: picks devices from ResourceSlices for the ResourceClaims of a pod.
//!
//! A device belongs to at most one claim. The only record of that is the claim's `status.allocation`,
//! so a new leader needs nothing else.

mod allocation_result;
mod deallocation;
mod device_search;
mod device_selector;
mod inventory;
mod pod_claims;
mod request_options;
mod resource_slice;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use xebec_api::object::{Object, list};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::well_known::DEVICE_CLAIM_FINALIZER;

use self::device_search::DeviceSearch;
pub use self::inventory::DeviceInventory;
pub use self::pod_claims::PodDeviceClaims;
use self::request_options::request_options;

const ALLOCATION: &[&str] = &["status", "allocation"];
const RESERVED_FOR: &[&str] = &["status", "reservedFor"];
/// The number of pods that may share a claim, as in Kubernetes.
const MAX_RESERVATIONS: usize = 256;

impl DeviceInventory {
    /// Checks what does not depend on a node.
    ///
    /// # Errors
    /// Why the pod fits on no node: a claim or a class is missing, or a request is not supported.
    pub fn check(&self, pod: &PodDeviceClaims) -> Result<(), String> {
        for claim in self.claims_of(pod)? {
            if claim.get(ALLOCATION).is_none() {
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
    ) -> Result<Vec<Object>, String> {
        let (allocated, pending): (Vec<&Object>, Vec<&Object>) =
            self.claims_of(pod)?.into_iter().partition(|claim| claim.get(ALLOCATION).is_some());
        let node_selectors =
            allocated.iter().filter_map(|claim| claim.get(&["status", "allocation", "nodeSelector"]));
        if !node_selectors.map(NodeAffinity::from_untyped).all(|nodes| nodes.matches(node, labels)) {
            return Err("resourceclaim not available on the node".to_owned());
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
            append(claim, RESERVED_FOR, reservation);
        }
        Ok(changed)
    }

    /// The claims of a pod, if it can use them all.
    fn claims_of(&self, pod: &PodDeviceClaims) -> Result<Vec<&Object>, String> {
        if let Some(name) = &pod.awaited {
            return Err(format!(
                "waiting for the ResourceClaim of \"{name}\" to be created from its template"
            ));
        }
        let find = |name: &str| {
            let claim = self.claim(&pod.namespace, name);
            let claim =
                claim.ok_or_else(|| format!("could not find ResourceClaim \"{}/{name}\"", pod.namespace))?;
            let problem = match claim {
                _ if claim.is_terminating() => "is being deleted",
                _ if !pod.may_use(claim) => "was not created for this pod",
                _ if !pod.has_reserved(claim) && list(claim, RESERVED_FOR).count() >= MAX_RESERVATIONS => {
                    "is in use by too many pods"
                }
                _ => return Ok(claim),
            };
            Err(format!("resourceclaim \"{name}\" {problem}"))
        };
        pod.names().map(find).collect()
    }
}

fn with_allocation(claim: &Object, allocation: Value) -> Object {
    let mut claim = claim.clone();
    claim.set(ALLOCATION, allocation);
    claim.remove(RESERVED_FOR);
    append(&mut claim, &["metadata", "finalizers"], DEVICE_CLAIM_FINALIZER.into());
    claim
}

/// Adds an item to a list that lacks it.
fn append(object: &mut Object, path: &[&str], item: Value) {
    let mut items: Vec<Value> = list(object, path).filter(|other| **other != item).cloned().collect();
    items.push(item);
    object.set(path, items);
}

/// The items of a list. Other values have none.
fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The text of a string. Other values are empty.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests;
