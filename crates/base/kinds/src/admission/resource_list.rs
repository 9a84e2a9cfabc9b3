//! Sums of requests and limits that keep the format of each quantity, for messages and statuses.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::{Entries, Field, Map};
use xebec_model::resource_requirements::REQUESTS;
use xebec_model::resources::{HUGE_PAGES_PREFIX, sum_containers};
use xebec_model::{Container, ResourceRequirements, container, pod};

/// Resource names and quantities.
pub type ResourceList = BTreeMap<String, Quantity>;

/// The `requests` or the `limits` of a container or a pod.
pub type Requirement = Field<ResourceRequirements, Map<Quantity>>;

/// Whether `spec.resources` can have this resource.
#[must_use]
pub fn is_pod_level(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with(HUGE_PAGES_PREFIX)
}

/// The amounts that are valid quantities.
#[must_use]
pub fn amounts(list: &Entries<'_, Quantity>) -> ResourceList {
    list.untyped()
        .filter_map(|(name, amount)| Some((name.to_owned(), Quantity::parse(amount.as_str()?).ok()?)))
        .collect()
}

/// The requests or limits of a container.
#[must_use]
pub fn container_resources(container: &Container, field: Requirement) -> ResourceList {
    amounts(&field.get(container::RESOURCES.get(container)))
}

/// The requests or limits of all containers of a pod.
pub(super) fn container_total(pod: &Object, field: Requirement) -> ResourceList {
    sum_containers(pod, |container| container_resources(container, field), add, raise_to)
}

/// The requests or limits of a whole pod. Those in the pod's own `resources` take precedence over the
/// sum of its containers.
#[must_use]
pub fn total(pod: &Object, field: Requirement) -> ResourceList {
    let mut total = container_total(pod, field);
    let pod_level = amounts(&field.get(pod::spec::RESOURCES.get(pod)));
    total.extend(pod_level.into_iter().filter(|(name, _)| is_pod_level(name)));
    total
}

/// The `requests` or `limits` of a pod with its overhead, and at least those from before a resize.
#[must_use]
pub fn pod_total(pod: &Object, field: Requirement) -> ResourceList {
    let mut total = total(pod, field);
    let mut overhead = amounts(&pod::spec::OVERHEAD.get(pod));
    // The overhead does not create a limit where there is none.
    overhead.retain(|name, _| field == REQUESTS || total.contains_key(name));
    add(&mut total, &overhead);
    raise_to(&mut total, &amounts(&field.get(pod::status::RESOURCES.get(pod))));
    total
}

/// Adds each amount of `more`.
pub fn add(to: &mut ResourceList, more: &ResourceList) {
    for (name, amount) in more {
        to.entry(name.clone()).and_modify(|sum| *sum = *sum + *amount).or_insert(*amount);
    }
}

/// Raises each amount to that in `min`.
pub fn raise_to(to: &mut ResourceList, min: &ResourceList) {
    for (name, amount) in min {
        let slot = to.entry(name.clone()).or_insert(*amount);
        if *slot < *amount {
            *slot = *amount;
        }
    }
}
