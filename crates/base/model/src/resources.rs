//! The resources that pods and containers ask for, and the QoS class that follows from them.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;

use crate::field::Entries;
use crate::{Container, QosClass, container, pod};

/// With a page size after it, the name of the resource of such pages.
pub const HUGE_PAGES_PREFIX: &str = "hugepages-";

/// An amount of each resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resources {
    /// `cpu`, in thousandths of a core.
    pub cpu_millis: i128,
    /// `memory`, in bytes.
    pub memory_bytes: i128,
    /// All other resources, such as `ephemeral-storage` or `example.com/gpu`, in their own units.
    pub other: BTreeMap<String, i128>,
}

impl Resources {
    /// Parses a map of quantities. Invalid quantities count as zero.
    #[must_use]
    pub fn from_quantities(quantities: Entries<'_, Quantity>) -> Self {
        quantities.collect()
    }

    /// Adds the amounts of `more`.
    pub fn add(&mut self, more: &Self) {
        self.merge(more, |a, b| a + b);
    }

    /// Raises each amount to at least that of `minimum`.
    pub fn raise_to(&mut self, minimum: &Self) {
        self.merge(minimum, i128::max);
    }

    fn merge(&mut self, operand: &Self, combine: fn(i128, i128) -> i128) {
        self.cpu_millis = combine(self.cpu_millis, operand.cpu_millis);
        self.memory_bytes = combine(self.memory_bytes, operand.memory_bytes);
        for (name, amount) in &operand.other {
            let slot = self.other.entry(name.clone()).or_default();
            *slot = combine(*slot, *amount);
        }
    }
}

/// Of several amounts of one resource, the last counts.
impl<'a> FromIterator<(&'a str, Quantity)> for Resources {
    fn from_iter<I: IntoIterator<Item = (&'a str, Quantity)>>(quantities: I) -> Self {
        let mut resources = Self::default();
        for (name, quantity) in quantities {
            match name {
                "cpu" => resources.cpu_millis = quantity.millis(),
                "memory" => resources.memory_bytes = quantity.value(),
                _ => drop(resources.other.insert(name.to_owned(), quantity.value())),
            }
        }
        resources
    }
}

/// Combines the values of a pod's containers. The result is the maximum of two sums: all containers
/// that run concurrently including sidecars, and each init container with the sidecars that started
/// before it. All resource totals of pods use this function.
pub fn sum_containers<T: Clone + Default>(
    pod: &Object,
    amounts: impl Fn(&Container) -> T,
    add: impl Fn(&mut T, &T),
    raise_to: impl Fn(&mut T, &T),
) -> T {
    let mut running = T::default();
    let mut starting = T::default();
    for container in pod::spec::INIT_CONTAINERS.get(pod) {
        let mut peak = running.clone();
        add(&mut peak, &amounts(container));
        raise_to(&mut starting, &peak);
        if container::is_sidecar(container) {
            running = peak;
        }
    }
    for container in pod::spec::CONTAINERS.get(pod) {
        add(&mut running, &amounts(container));
    }
    raise_to(&mut running, &starting);
    running
}

/// The resources that a pod requests: its own `resources`, or else the total of its containers; plus
/// its overhead.
#[must_use]
pub fn requests(pod: &Object) -> Resources {
    let mut total = requests_without_overhead(pod);
    total.add(&overhead(pod));
    total
}

/// What the pod's RuntimeClass adds to its requests and limits.
#[must_use]
pub fn overhead(pod: &Object) -> Resources {
    pod::spec::OVERHEAD.get(pod).collect()
}

fn requests_without_overhead(pod: &Object) -> Resources {
    let mut total = sum_containers(pod, container_requests, Resources::add, Resources::raise_to);
    apply_pod_resources(pod, &mut total);
    total
}

/// The CPU and memory limits of a pod, as the kubelet sets them; zero means no limit. There is a limit
/// only if the pod or all of its containers have one.
#[must_use]
pub fn limits(pod: &Object) -> Resources {
    let total = sum_containers(pod, container_limits, Resources::add, Resources::raise_to);
    let pod_level = pod::spec::resources::LIMITS.get(pod).collect();
    let overhead = overhead(pod);
    let limit = |amount: fn(&Resources) -> i128| {
        let mut containers = pod::regular_containers(pod);
        let container_sum = if containers.all(|container| amount(&container_limits(container)) > 0) {
            amount(&total)
        } else {
            0
        };
        let limit = if amount(&pod_level) > 0 { amount(&pod_level) } else { container_sum };
        if limit > 0 { limit + amount(&overhead) } else { 0 }
    };
    Resources {
        cpu_millis: limit(|resources| resources.cpu_millis),
        memory_bytes: limit(|resources| resources.memory_bytes),
        ..Resources::default()
    }
}

/// Applies the pod's own `resources`. Its requests take precedence over the total of the containers;
/// its limits are used if neither specifies requests.
fn apply_pod_resources(pod: &Object, total: &mut Resources) {
    let requests = pod::spec::resources::REQUESTS.get(pod);
    let limits: Resources = pod::spec::resources::LIMITS.get(pod).collect();
    let requested: Resources = requests.clone().collect();
    for (name, slot, limit, requested) in [
        ("cpu", &mut total.cpu_millis, limits.cpu_millis, requested.cpu_millis),
        ("memory", &mut total.memory_bytes, limits.memory_bytes, requested.memory_bytes),
    ] {
        if requests.contains_key(name) {
            *slot = requested;
        } else if *slot == 0 {
            *slot = limit;
        }
    }
    let pages = |(name, _): &(String, i128)| name.starts_with(HUGE_PAGES_PREFIX);
    for (name, limit) in limits.other.into_iter().filter(pages) {
        total.other.entry(name).or_insert(limit);
    }
    total.other.extend(requested.other.into_iter().filter(pages));
}

/// The requests of a container. Missing requests equal the limits.
#[must_use]
pub fn container_requests(container: &Container) -> Resources {
    container::resources::LIMITS.get(container).chain(container::resources::REQUESTS.get(container)).collect()
}

/// The limits of a container.
#[must_use]
pub fn container_limits(container: &Container) -> Resources {
    container::resources::LIMITS.get(container).collect()
}

/// The QoS class, from the CPU and memory resources of the pod or else of its containers.
#[must_use]
pub fn qos_class(pod: &Object) -> QosClass {
    let is_non_zero = |resources: &Resources| resources.cpu_millis > 0 || resources.memory_bytes > 0;
    let pod_limits = pod::spec::resources::LIMITS.get(pod).collect();
    let has_pod_level =
        is_non_zero(&pod::spec::resources::REQUESTS.get(pod).collect()) || is_non_zero(&pod_limits);
    let parts: Vec<(Resources, Resources)> = if has_pod_level {
        vec![(requests_without_overhead(pod), pod_limits)]
    } else {
        let amounts = |container| (container_requests(container), container_limits(container));
        pod::regular_containers(pod).map(amounts).collect()
    };
    let is_guaranteed = |(requests, limits): &(Resources, Resources)| {
        let amounts = |resources: &Resources| (resources.cpu_millis, resources.memory_bytes);
        limits.cpu_millis > 0 && limits.memory_bytes > 0 && amounts(limits) == amounts(requests)
    };
    if !parts.iter().any(|(requests, _)| is_non_zero(requests)) {
        QosClass::BestEffort
    } else if parts.iter().all(is_guaranteed) {
        QosClass::Guaranteed
    } else {
        QosClass::Burstable
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    fn pod(spec: Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["spec"], spec);
        pod
    }

    fn container(requests: Value, limits: Value) -> Value {
        json!({"name": "a", "resources": {"requests": requests, "limits": limits}})
    }

    #[test]
    fn requests_are_the_maximum_of_init_and_main_containers() {
        let mut sidecar = container(json!({"cpu": "100m"}), json!({}));
        sidecar["restartPolicy"] = json!("Always");
        let pod = pod(json!({
            "containers": [container(json!({"cpu": "200m", "memory": "64Mi"}), json!({})),
                           container(json!({}), json!({"cpu": "0.3", "x.io/gpu": 1}))],
            "initContainers": [sidecar, container(json!({"cpu": 1}), json!({}))],
            "overhead": {"memory": "1Mi"},
        }));
        let expected = Resources {
            cpu_millis: 1100,
            memory_bytes: 65 << 20,
            other: BTreeMap::from([("x.io/gpu".to_owned(), 1)]),
        };
        assert_eq!(requests(&pod), expected);
    }

    #[test]
    fn pod_level_requests_take_precedence_over_containers() {
        let request = |resources: Value| {
            let container = container(json!({"cpu": "100m", "x.io/gpu": 1}), json!({}));
            let overhead = json!({"cpu": "1m"});
            let spec = json!({"containers": [container], "resources": resources, "overhead": overhead});
            let all = requests(&pod(spec));
            (all.cpu_millis, all.memory_bytes, all.other.into_iter().collect::<Vec<_>>())
        };
        let gpu = || ("x.io/gpu".to_owned(), 1);
        assert_eq!(request(json!({})), (101, 0, vec![gpu()]));
        let limits = json!({"cpu": "2", "memory": "1Ki", "hugepages-2Mi": "4Mi"});
        let pages = ("hugepages-2Mi".to_owned(), 4 << 20);
        assert_eq!(request(json!({"limits": limits})), (101, 1024, vec![pages, gpu()]));
        let requests = json!({"cpu": "1", "memory": "1Ki", "x.io/gpu": 7});
        assert_eq!(request(json!({"requests": requests})), (1001, 1024, vec![gpu()]));
    }

    #[test]
    fn pod_has_a_limit_if_every_container_has_one() {
        let limited = |spec: Value| {
            let found = limits(&pod(spec));
            (found.cpu_millis, found.memory_bytes)
        };
        let main = container(json!({}), json!({"cpu": "500m", "memory": "256Mi"}));
        let mut sidecar = container(json!({}), json!({"cpu": "100m", "memory": "256Mi"}));
        sidecar["restartPolicy"] = json!("Always");
        let init = container(json!({}), json!({"cpu": "4", "memory": "1Mi"}));
        let unlimited = container(json!({"cpu": "1"}), json!({"memory": "1Mi"}));
        let mib = |count: i128| count << 20;
        assert_eq!(limited(json!({"containers": [main], "initContainers": [sidecar]})), (600, mib(512)));
        let both = json!([sidecar, init]);
        assert_eq!(limited(json!({"containers": [main], "initContainers": both})), (4100, mib(512)));
        let mut spec = json!({"containers": [main, unlimited], "overhead": {"cpu": "1m", "memory": "1Mi"}});
        assert_eq!(limited(spec.clone()), (0, mib(258)), "one unlimited container makes the pod unlimited");
        spec["resources"] = json!({"limits": {"cpu": "2", "memory": "1Mi"}});
        assert_eq!(limited(spec), (2001, mib(2)));
    }

    #[test]
    fn qos_follows_requests_and_limits() {
        let full = json!({"cpu": "1", "memory": "1Gi"});
        let cases = [
            (container(json!({}), json!({})), "BestEffort"),
            (container(json!({}), full.clone()), "Guaranteed"),
            (container(json!({"cpu": "0.5"}), full), "Burstable"),
            (container(json!({"cpu": "1"}), json!({})), "Burstable"),
        ];
        for (container, class) in cases {
            assert_eq!(qos_class(&pod(json!({"containers": [container]}))).as_str(), class);
        }
        let pod_level = |resources: Value| {
            let containers = [container(json!({}), json!({})), container(json!({"cpu": "1"}), json!({}))];
            qos_class(&pod(json!({"containers": containers, "resources": resources}))).as_str()
        };
        assert_eq!(pod_level(json!({})), "Burstable");
        assert_eq!(pod_level(json!({"limits": {"cpu": "1", "memory": "1Gi"}})), "Guaranteed");
        assert_eq!(pod_level(json!({"limits": {"cpu": "2", "memory": "1Gi"}})), "Burstable");
        assert_eq!(pod_level(json!({"requests": {"memory": "1Gi"}})), "Burstable");
    }
}
