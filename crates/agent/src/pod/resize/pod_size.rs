//! The part of a pod's spec that a resize changes: the `resources` of the pod and of its containers.

use std::collections::BTreeMap;

use serde_json::Value;
use xebec_api::object::{Object, list};

use super::totals::{PodTotals, SizeAmounts};

/// Each list of containers, and the list of their statuses.
const CONTAINER_LISTS: [(&str, &str); 2] =
    [("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")];

/// One size of a pod.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PodSize {
    pod: Value,
    containers: BTreeMap<String, Value>,
}

impl PodSize {
    /// The size that the spec asks for.
    pub(crate) fn from_spec(pod: &Object) -> Self {
        let containers = CONTAINER_LISTS.iter().flat_map(|(field, _)| list(pod, &["spec", field]));
        Self {
            pod: pod.get(&["spec", "resources"]).cloned().unwrap_or_default(),
            containers: containers
                .map(|container| (name(container).to_owned(), resources(container)))
                .collect(),
        }
    }

    /// The size that an earlier agent has reported. The spec stands in for what it has not.
    pub(crate) fn from_status(pod: &Object) -> Self {
        let mut size = Self::from_spec(pod);
        let statuses = CONTAINER_LISTS.iter().flat_map(|(_, field)| list(pod, &["status", field]));
        for status in statuses.filter(|status| status.get("resources").is_some()) {
            size.containers.insert(name(status).to_owned(), resources(status));
        }
        if let Some(reported) =
            PodTotals::from_status(pod).filter(|totals| *totals != PodTotals::from_spec(pod))
        {
            let overhead = SizeAmounts::from_quantities(pod.get(&["spec", "overhead"]));
            size.restore_pod_level("requests", reported.requests, overhead);
            size.restore_pod_level("limits", reported.limits, overhead);
        }
        size
    }

    /// Replaces the amounts that the pod itself sets by a total without its overhead.
    fn restore_pod_level(&mut self, field: &str, total: SizeAmounts, overhead: SizeAmounts) {
        let Some(amounts) = self.pod.get_mut(field).and_then(Value::as_object_mut) else { return };
        let mut reported =
            total.combine(overhead, |total, overhead| (total - overhead).max(0)).to_quantities();
        reported.retain(|name, _| amounts.contains_key(name));
        amounts.extend(reported);
    }

    /// A copy of the pod with this size.
    pub(crate) fn apply_to(&self, pod: &Object) -> Object {
        let mut pod = pod.clone();
        pod.set(&["spec", "resources"], self.pod.clone());
        for (field, _) in CONTAINER_LISTS {
            let containers =
                pod.as_map_mut().get_mut("spec").and_then(|spec| spec.get_mut(field)?.as_array_mut());
            for container in containers.into_iter().flatten() {
                if let Some(resources) = self.containers.get(name(container)) {
                    container["resources"] = resources.clone();
                }
            }
        }
        pod
    }
}

fn name(container: &Value) -> &str {
    container["name"].as_str().unwrap_or_default()
}

/// A missing field equals an empty one.
fn resources(container: &Value) -> Value {
    Value::Object(container["resources"].as_object().cloned().unwrap_or_default())
}
