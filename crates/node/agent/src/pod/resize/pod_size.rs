//! The part of a pod's spec that a resize changes: the `resources` of the pod and of its containers.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::{Field, Map};
use xebec_model::{ResourceRequirements, container, container_status, pod, resource_requirements};

use super::totals::{PodTotals, SizeAmounts};

/// One size of a pod.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PodSize {
    pod: ResourceRequirements,
    containers: BTreeMap<String, ResourceRequirements>,
}

impl PodSize {
    /// The size that the spec asks for.
    pub(crate) fn from_spec(pod: &Object) -> Self {
        let containers = pod::regular_containers(pod).map(|container| {
            // A missing field equals an empty one.
            let resources = container::RESOURCES.find(container).cloned().unwrap_or_default();
            (container::NAME.get(container).to_owned(), resources)
        });
        Self { pod: pod::spec::RESOURCES.get(pod).clone(), containers: containers.collect() }
    }

    /// The size that an earlier agent has reported. The spec stands in for what it has not.
    pub(crate) fn from_status(pod: &Object) -> Self {
        let mut size = Self::from_spec(pod);
        for status in
            pod::status::INIT_CONTAINER_STATUSES.get(pod).chain(pod::status::CONTAINER_STATUSES.get(pod))
        {
            if let Some(resources) = container_status::RESOURCES.find(status) {
                size.containers.insert(container_status::NAME.get(status).to_owned(), resources.clone());
            }
        }
        if let Some(reported) =
            PodTotals::from_status(pod).filter(|totals| *totals != PodTotals::from_spec(pod))
        {
            let overhead = SizeAmounts::from_quantities(pod::spec::OVERHEAD.get(pod));
            size.restore_pod_level(resource_requirements::REQUESTS, reported.requests, overhead);
            size.restore_pod_level(resource_requirements::LIMITS, reported.limits, overhead);
        }
        size
    }

    /// Replaces the amounts that the pod itself sets by a total without its overhead.
    fn restore_pod_level(
        &mut self,
        field: Field<ResourceRequirements, Map<Quantity>>,
        total: SizeAmounts,
        overhead: SizeAmounts,
    ) {
        for (name, amount) in
            total.combine(overhead, |total, overhead| (total - overhead).max(0)).to_quantities()
        {
            if field.get(&self.pod).contains_key(&name) {
                field.insert(&mut self.pod, &name, amount);
            }
        }
    }

    /// A copy of the pod with this size.
    pub(crate) fn apply_to(&self, pod: &Object) -> Object {
        let mut pod = pod.clone();
        pod::spec::RESOURCES.set(&mut pod, &self.pod);
        for list in [pod::spec::INIT_CONTAINERS, pod::spec::CONTAINERS] {
            for container in list.items_mut(&mut pod) {
                if let Some(resources) = self.containers.get(container::NAME.get(container)) {
                    container::RESOURCES.set(container, resources);
                }
            }
        }
        pod
    }
}
