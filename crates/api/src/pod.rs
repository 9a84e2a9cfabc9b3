//! Accessors for pods that are not decoded into a type: resources, QoS class, phase and conditions.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::object::{Object, list};
use crate::quantity::Quantity;

/// The built-in PriorityClasses and their values, for components that the cluster or a node depends on.
/// They have no objects.
pub const SYSTEM_PRIORITIES: [(&str, i64); 2] =
    [("system-node-critical", 2_000_001_000), ("system-cluster-critical", 2_000_000_000)];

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
    pub fn from_quantities(list: Option<&Value>) -> Self {
        let mut resources = Self::default();
        for (name, value) in list.and_then(Value::as_object).into_iter().flatten() {
            let Some(quantity) = Quantity::from_json(value) else { continue };
            match name.as_str() {
                "cpu" => resources.cpu_millis = quantity.millis(),
                "memory" => resources.memory_bytes = quantity.value(),
                _ => drop(resources.other.insert(name.clone(), quantity.value())),
            }
        }
        resources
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

/// Combines the values of a pod's containers. The result is the maximum of two sums: all containers
/// that run concurrently including sidecars, and each init container with the sidecars that started
/// before it. All resource totals of pods use this function.
pub fn sum_containers<T: Clone + Default>(
    pod: &Object,
    amounts: impl Fn(&Value) -> T,
    add: impl Fn(&mut T, &T),
    raise_to: impl Fn(&mut T, &T),
) -> T {
    let (mut running, mut starting) = (T::default(), T::default());
    for container in list(pod, &["spec", "initContainers"]) {
        let mut peak = running.clone();
        add(&mut peak, &amounts(container));
        raise_to(&mut starting, &peak);
        if is_sidecar(container) {
            running = peak;
        }
    }
    for container in list(pod, &["spec", "containers"]) {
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
    total.add(&Resources::from_quantities(pod.get(&["spec", "overhead"])));
    total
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
    let container_limits = |container: &Value| {
        Resources::from_quantities(container.get("resources").and_then(|resources| resources.get("limits")))
    };
    let total = sum_containers(pod, container_limits, Resources::add, Resources::raise_to);
    let (pod_level, overhead) = (
        Resources::from_quantities(pod.get(&["spec", "resources", "limits"])),
        Resources::from_quantities(pod.get(&["spec", "overhead"])),
    );
    let limit = |amount: fn(&Resources) -> i128| {
        let mut containers = list(pod, &["spec", "initContainers"]).chain(list(pod, &["spec", "containers"]));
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
    let part = |key: &str| pod.get(&["spec", "resources", key]);
    let (limits, requested) =
        (Resources::from_quantities(part("limits")), Resources::from_quantities(part("requests")));
    let is_requested = |name: &str| part("requests").and_then(|requests| requests.get(name)).is_some();
    for (name, slot, limit, requested) in [
        ("cpu", &mut total.cpu_millis, limits.cpu_millis, requested.cpu_millis),
        ("memory", &mut total.memory_bytes, limits.memory_bytes, requested.memory_bytes),
    ] {
        if is_requested(name) {
            *slot = requested;
        } else if *slot == 0 {
            *slot = limit;
        }
    }
    let pages = |(name, _): &(String, i128)| name.starts_with("hugepages-");
    for (name, limit) in limits.other.into_iter().filter(pages) {
        total.other.entry(name).or_insert(limit);
    }
    total.other.extend(requested.other.into_iter().filter(pages));
}

/// The requests of a container. Missing requests equal the limits.
#[must_use]
pub fn container_requests(container: &Value) -> Resources {
    let part = |key: &str| container.get("resources").and_then(|resources| resources.get(key));
    let mut all = part("limits").and_then(Value::as_object).cloned().unwrap_or_default();
    all.extend(part("requests").and_then(Value::as_object).cloned().unwrap_or_default());
    Resources::from_quantities(Some(&Value::Object(all)))
}

/// The QoS class `Guaranteed`, `Burstable` or `BestEffort`, from the CPU and memory resources of the
/// pod or else of its containers.
#[must_use]
pub fn qos_class(pod: &Object) -> &'static str {
    let is_non_zero = |resources: &Resources| resources.cpu_millis > 0 || resources.memory_bytes > 0;
    let pod_level = |field: &str| Resources::from_quantities(pod.get(&["spec", "resources", field]));
    let has_pod_level = is_non_zero(&pod_level("requests")) || is_non_zero(&pod_level("limits"));
    let parts: Vec<(Resources, Resources)> = if has_pod_level {
        vec![(requests_without_overhead(pod), pod_level("limits"))]
    } else {
        let containers = list(pod, &["spec", "containers"]).chain(list(pod, &["spec", "initContainers"]));
        let limits = |container: &Value| {
            Resources::from_quantities(
                container.get("resources").and_then(|resources| resources.get("limits")),
            )
        };
        containers.map(|container| (container_requests(container), limits(container))).collect()
    };
    let is_guaranteed = |(requests, limits): &(Resources, Resources)| {
        let amounts = |resources: &Resources| (resources.cpu_millis, resources.memory_bytes);
        limits.cpu_millis > 0 && limits.memory_bytes > 0 && amounts(limits) == amounts(requests)
    };
    if !parts.iter().any(|(requests, _)| is_non_zero(requests)) {
        "BestEffort"
    } else if parts.iter().all(is_guaranteed) {
        "Guaranteed"
    } else {
        "Burstable"
    }
}

/// An entry of `spec.resourceClaims`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeviceClaimEntry<'a> {
    /// The name that the pod's containers use.
    pub name: &'a str,
    /// The name of the ResourceClaimTemplate, if the claim is generated.
    pub template: Option<&'a str>,
    /// The name of the ResourceClaim. `None` until it is generated.
    pub claim: Option<&'a str>,
}

/// The name of the entry that stands for the claim of a pod's extended resources. It is no valid name in a spec.
pub const EXTENDED_RESOURCES_ENTRY: &str = "<extended-resources>";

/// Says for each extended resource that devices provide which request of the claim serves which container.
pub fn extended_resource_mappings(pod: &Object) -> impl Iterator<Item = &Value> {
    list(pod, &["status", "extendedResourceClaimStatus", "requestMappings"])
}

/// The entries of `spec.resourceClaims`, without those for which the status says that no claim is needed. The
/// claim of the pod's extended resources follows them.
pub fn device_claims(pod: &Object) -> impl Iterator<Item = DeviceClaimEntry<'_>> {
    let extended = pod.get(&["status", "extendedResourceClaimStatus"]).map(|status| DeviceClaimEntry {
        name: EXTENDED_RESOURCES_ENTRY,
        template: None,
        claim: status["resourceClaimName"].as_str(),
    });
    let entries = list(pod, &["spec", "resourceClaims"]).filter_map(|entry| {
        let status = list(pod, &["status", "resourceClaimStatuses"]).find(|it| it["name"] == entry["name"]);
        let claim = match (entry["resourceClaimName"].as_str(), status) {
            (None, Some(status)) => Some(status["resourceClaimName"].as_str()?),
            (named, _) => named,
        };
        Some(DeviceClaimEntry {
            name: entry["name"].as_str()?,
            template: entry["resourceClaimTemplateName"].as_str(),
            claim,
        })
    });
    entries.chain(extended)
}

/// `status.phase`, or `Pending` if it is not set.
#[must_use]
pub fn phase(pod: &Object) -> &str {
    match pod.text(&["status", "phase"]) {
        "" => "Pending",
        phase => phase,
    }
}

/// Whether the pod has succeeded or failed and will not run again.
#[must_use]
pub fn is_terminal(pod: &Object) -> bool {
    matches!(phase(pod), "Succeeded" | "Failed")
}

/// Whether the condition `Ready` is true.
#[must_use]
pub fn is_ready(pod: &Object) -> bool {
    condition(pod, "Ready").and_then(|ready| ready.get("status")).and_then(Value::as_str) == Some("True")
}

/// Whether the pod counts as a replica: it has not ended and is not terminating.
#[must_use]
pub fn is_active(pod: &Object) -> bool {
    !is_terminal(pod) && !pod.is_terminating()
}

/// The node that the pod is bound to.
#[must_use]
pub fn node_name(pod: &Object) -> Option<&str> {
    Some(pod.text(&["spec", "nodeName"])).filter(|name| !name.is_empty())
}

/// Whether the pod uses the host network.
#[must_use]
pub fn is_host_network(pod: &Object) -> bool {
    pod.get(&["spec", "hostNetwork"]) == Some(&Value::Bool(true))
}

/// A status condition of any object, by type.
#[must_use]
pub fn condition<'a>(object: &'a Object, kind: &str) -> Option<&'a Value> {
    list(object, &["status", "conditions"]).find(|c| c.get("type").and_then(Value::as_str) == Some(kind))
}

/// The total number of container restarts.
#[must_use]
pub fn restart_count(pod: &Object) -> i64 {
    let counts = list(pod, &["status", "containerStatuses"]).map(|status| status.get("restartCount"));
    counts.map(|count| count.and_then(Value::as_i64).unwrap_or_default()).sum()
}

/// Whether an init container is a sidecar: it keeps running next to the main containers.
#[must_use]
pub fn is_sidecar(container: &Value) -> bool {
    container.get("restartPolicy").and_then(Value::as_str) == Some("Always")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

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
            assert_eq!(qos_class(&pod(json!({"containers": [container]}))), class);
        }
        let pod_level = |resources: Value| {
            let containers = [container(json!({}), json!({})), container(json!({"cpu": "1"}), json!({}))];
            qos_class(&pod(json!({"containers": containers, "resources": resources})))
        };
        assert_eq!(pod_level(json!({})), "Burstable");
        assert_eq!(pod_level(json!({"limits": {"cpu": "1", "memory": "1Gi"}})), "Guaranteed");
        assert_eq!(pod_level(json!({"limits": {"cpu": "2", "memory": "1Gi"}})), "Burstable");
        assert_eq!(pod_level(json!({"requests": {"memory": "1Gi"}})), "Burstable");
    }

    #[test]
    fn status_accessors_read_the_status() {
        let mut pod = pod(json!({"nodeName": "n1", "hostNetwork": true}));
        assert_eq!((phase(&pod), is_ready(&pod), is_active(&pod)), ("Pending", false, true));
        pod.set(
            &["status"],
            json!({"phase": "Failed", "conditions": [{"type": "Ready", "status": "True"}],
            "containerStatuses": [{"restartCount": 2}, {"restartCount": 1}]}),
        );
        assert_eq!((is_terminal(&pod), is_ready(&pod), is_active(&pod)), (true, true, false));
        assert_eq!((restart_count(&pod), node_name(&pod), is_host_network(&pod)), (3, Some("n1"), true));
    }
}
