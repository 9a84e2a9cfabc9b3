//! Sums of requests and limits that keep the format of each quantity, for messages and statuses.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::{Entries, Field, Map};
use xebec_model::resources::{HUGE_PAGES_PREFIX, sum_containers};
use xebec_model::{Container, ResourceRequirements, container, pod};

/// Resource names and quantities.
pub type ResourceList = BTreeMap<String, Quantity>;

/// The `requests` or the `limits` of a container or a pod.
pub(super) type Requirement = Field<ResourceRequirements, Map<Quantity>>;

/// Whether `spec.resources` can have this resource.
pub(crate) fn is_pod_level(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with(HUGE_PAGES_PREFIX)
}

pub(super) fn amounts(list: &Entries<'_, Quantity>) -> ResourceList {
    list.untyped()
        .filter_map(|(name, amount)| Some((name.to_owned(), Quantity::parse(amount.as_str()?).ok()?)))
        .collect()
}

/// The requests or limits of a container.
pub(super) fn container_resources(container: &Container, field: Requirement) -> ResourceList {
    amounts(&field.get(container::RESOURCES.get(container)))
}

/// The requests or limits of all containers of a pod.
pub(super) fn container_total(pod: &Object, field: Requirement) -> ResourceList {
    sum_containers(pod, |container| container_resources(container, field), add, raise_to)
}

/// The requests or limits of a whole pod. Those in the pod's own `resources` take precedence over the
/// sum of its containers.
pub(super) fn total(pod: &Object, field: Requirement) -> ResourceList {
    let mut total = container_total(pod, field);
    let pod_level = amounts(&field.get(pod::spec::RESOURCES.get(pod)));
    total.extend(pod_level.into_iter().filter(|(name, _)| is_pod_level(name)));
    total
}

pub(super) fn add(to: &mut ResourceList, more: &ResourceList) {
    for (name, amount) in more {
        to.entry(name.clone()).and_modify(|sum| *sum = *sum + *amount).or_insert(*amount);
    }
}

pub(super) fn raise_to(to: &mut ResourceList, min: &ResourceList) {
    for (name, amount) in min {
        let slot = to.entry(name.clone()).or_insert(*amount);
        if *slot < *amount {
            *slot = *amount;
        }
    }
}
