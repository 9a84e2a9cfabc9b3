//! ResourceQuotas: counts the usage of a namespace and compares it with the limits.
//!
//! This module is pure. Resource names and messages are those of Kubernetes.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use xebec_api::object::{Object, list};
use xebec_api::quantity::Quantity;
use xebec_model::untyped::pod::{is_terminal, qos_class};

use crate::admission::limit_range::{add, amounts, raise_to, total};
use crate::registry::KindRegistry;
use crate::resource::Resource;

/// Resource names and quantities.
pub type ResourceList = BTreeMap<String, Quantity>;

/// The resources that each container must specify if a quota limits them.
const REQUIRED_RESOURCES: [(&str, &str, &str); 6] = [
    ("cpu", "requests", "cpu"),
    ("limits.cpu", "limits", "cpu"),
    ("limits.memory", "limits", "memory"),
    ("memory", "requests", "memory"),
    ("requests.cpu", "requests", "cpu"),
    ("requests.memory", "requests", "memory"),
];

/// The limits of a quota.
#[must_use]
pub fn hard(quota: &Object) -> ResourceList {
    amounts(quota.get(&["spec", "hard"]))
}

/// The usage of the limited resources. `list` returns the objects of the quota's namespace by storage
/// name.
#[must_use]
pub fn count_usage(kinds: &KindRegistry, quota: &Object, list: impl Fn(&str) -> Vec<Object>) -> ResourceList {
    let hard = hard(quota);
    let mut used: ResourceList = hard.keys().map(|name| (name.clone(), Quantity::from_value(0))).collect();
    for row in kinds.stored().filter(|row| limits_kind(&hard, row)) {
        let objects = list(&row.storage_name());
        for (name, amount) in
            objects.iter().filter(|item| covers(quota, row, item)).flat_map(|item| usage(row, item))
        {
            // Resources without a limit are not counted.
            if let Some(sum) = used.get_mut(&name) {
                *sum = *sum + amount;
            }
        }
    }
    used
}

/// Whether a quota counts objects of a kind.
#[must_use]
pub fn counts_kind(quota: &Object, row: &Resource) -> bool {
    limits_kind(&hard(quota), row)
}

fn limits_kind(hard: &ResourceList, row: &Resource) -> bool {
    let is_pod_resource = |name: &str| {
        let is_standard = ["cpu", "memory", "ephemeral-storage", "pods"].contains(&name);
        let prefixed = ["requests.", "limits.", "hugepages-"].iter().any(|prefix| name.starts_with(prefix));
        is_standard || prefixed && name != "requests.storage"
    };
    let is_claim_resource =
        |name: &str| name == "requests.storage" || name.contains(".storageclass.storage.k8s.io/");
    row.namespaced
        && hard.keys().any(|name| {
            *name == count_name(row)
                || match row.storage_name().as_str() {
                    "pods" => is_pod_resource(name),
                    "services" => name == "services" || name.starts_with("services."),
                    "persistentvolumeclaims" => name == row.plural() || is_claim_resource(name),
                    "configmaps" | "secrets" | "replicationcontrollers" | "resourcequotas" => {
                        name == row.plural()
                    }
                    _ => false,
                }
        })
}

/// The name of the object count: `count/pods` or `count/deployments.apps`.
fn count_name(row: &Resource) -> String {
    if row.group().is_empty() {
        format!("count/{}", row.plural())
    } else {
        format!("count/{}.{}", row.plural(), row.group())
    }
}

/// The usage of one object.
#[must_use]
pub fn usage(row: &Resource, object: &Object) -> ResourceList {
    let one = Quantity::from_value(1);
    let mut usage = ResourceList::from([(count_name(row), one)]);
    match row.storage_name().as_str() {
        "pods" if is_terminal(object) => {}
        "pods" => {
            usage.insert("pods".to_owned(), one);
            add_pod_usage(object, &mut usage);
        }
        "services" => {
            usage.insert("services".to_owned(), one);
            add_service_usage(object, &mut usage);
        }
        "persistentvolumeclaims" => add_claim_usage(object, &mut usage),
        "configmaps" | "secrets" | "replicationcontrollers" | "resourcequotas" => {
            usage.insert(row.plural().to_owned(), one);
        }
        _ => {}
    }
    usage
}

/// The `requests` or `limits` of a pod with its overhead, and at least those from before a resize.
pub(super) fn pod_total(pod: &Object, field: &str) -> ResourceList {
    let (mut total, mut overhead) = (total(pod, field), amounts(pod.get(&["spec", "overhead"])));
    // The overhead does not create a limit where there is none.
    overhead.retain(|name, _| field == "requests" || total.contains_key(name));
    add(&mut total, &overhead);
    raise_to(&mut total, &amounts(pod.get(&["status", "resources", field])));
    total
}

fn add_pod_usage(pod: &Object, usage: &mut ResourceList) {
    for (name, amount) in pod_total(pod, "requests") {
        // Extended resources are counted only with the prefix `requests.`.
        if !name.contains('/') {
            usage.insert(name.clone(), amount);
        }
        usage.insert(format!("requests.{name}"), amount);
    }
    for (name, amount) in pod_total(pod, "limits") {
        usage.insert(format!("limits.{name}"), amount);
    }
}

fn add_service_usage(service: &Object, usage: &mut ResourceList) {
    let is_load_balancer = service.text(&["spec", "type"]) == "LoadBalancer";
    let skips_node_ports =
        service.get(&["spec", "allocateLoadBalancerNodePorts"]) == Some(&Value::Bool(false));
    let has_node_ports =
        is_load_balancer && !skips_node_ports || service.text(&["spec", "type"]) == "NodePort";
    let ports = if has_node_ports { list(service, &["spec", "ports"]).count() } else { 0 };
    let ports = i64::try_from(ports).unwrap_or(i64::MAX);
    usage.insert("services.loadbalancers".to_owned(), Quantity::from_value(i64::from(is_load_balancer)));
    usage.insert("services.nodeports".to_owned(), Quantity::from_value(ports));
}

fn add_claim_usage(claim: &Object, usage: &mut ResourceList) {
    let storage = claim.text(&["spec", "resources", "requests", "storage"]);
    let mut used = vec![("persistentvolumeclaims", Quantity::from_value(1))];
    used.extend(Quantity::parse(storage).ok().map(|storage| ("requests.storage", storage)));
    let class = claim.text(&["spec", "storageClassName"]);
    for (name, amount) in used {
        usage.insert(name.to_owned(), amount);
        if !class.is_empty() {
            usage.insert(format!("{class}.storageclass.storage.k8s.io/{name}"), amount);
        }
    }
}

/// Whether an object is in all scopes of a quota. Each scope applies to a single kind.
#[must_use]
pub fn covers(quota: &Object, row: &Resource, object: &Object) -> bool {
    let scopes = list(quota, &["spec", "scopes"]).filter_map(Value::as_str);
    let named = scopes.map(|scope| (scope, "Exists", Vec::new()));
    let selected = list(quota, &["spec", "scopeSelector", "matchExpressions"]).map(|expression| {
        let text = |key: &str| expression.get(key).and_then(Value::as_str).unwrap_or_default();
        let values = expression.get("values").and_then(Value::as_array).into_iter().flatten();
        (text("scopeName"), text("operator"), values.filter_map(Value::as_str).collect::<Vec<&str>>())
    });
    let kind = row.storage_name();
    named.chain(selected).all(|(scope, operator, values)| match kind.as_str() {
        "pods" => pod_matches_scope(object, scope, operator, &values),
        "persistentvolumeclaims" => {
            scope == "VolumeAttributesClass" && selects(operator, &values, &attributes_classes(object))
        }
        _ => false,
    })
}

fn pod_matches_scope(pod: &Object, scope: &str, operator: &str, values: &[&str]) -> bool {
    let has_deadline = pod.get(&["spec", "activeDeadlineSeconds"]).is_some();
    match scope {
        "Terminating" => has_deadline,
        "NotTerminating" => !has_deadline,
        "BestEffort" => qos_class(pod) == "BestEffort",
        "NotBestEffort" => qos_class(pod) != "BestEffort",
        "CrossNamespacePodAffinity" => has_cross_namespace_affinity(pod),
        "PriorityClass" => selects(operator, values, &[pod.text(&["spec", "priorityClassName"])]),
        _ => false,
    }
}

/// Whether a scope selector matches one of an object's classes. No named class matches an object
/// without a class.
fn selects(operator: &str, values: &[&str], classes: &[&str]) -> bool {
    let mut classes = classes.iter().filter(|class| !class.is_empty()).peekable();
    let has_none = classes.peek().is_none();
    match operator {
        "In" => classes.any(|class| values.contains(class)),
        "NotIn" => has_none || classes.any(|class| !values.contains(class)),
        "DoesNotExist" => has_none,
        _ => !has_none,
    }
}

/// The current and the requested VolumeAttributesClass of a claim.
fn attributes_classes(claim: &Object) -> [&str; 3] {
    let paths: [&[&str]; 3] = [
        &["spec", "volumeAttributesClassName"],
        &["status", "currentVolumeAttributesClassName"],
        &["status", "modifyVolumeStatus", "targetVolumeAttributesClassName"],
    ];
    paths.map(|path| claim.text(path))
}

/// Whether a pod's affinity refers to pods in other namespaces.
fn has_cross_namespace_affinity(pod: &Object) -> bool {
    let mut terms = ["podAffinity", "podAntiAffinity"].into_iter().flat_map(|kind| {
        let terms = |field| list(pod, &["spec", "affinity", kind, field]);
        let preferred = terms("preferredDuringSchedulingIgnoredDuringExecution");
        let preferred = preferred.filter_map(|preferred| preferred.get("podAffinityTerm"));
        terms("requiredDuringSchedulingIgnoredDuringExecution").chain(preferred)
    });
    terms.any(|term| {
        let namespaces = term.get("namespaces").and_then(Value::as_array);
        namespaces.is_some_and(|names| !names.is_empty()) || term.get("namespaceSelector").is_some()
    })
}

/// The resources that the quota requires and the pod's containers do not specify: `must specify
/// limits.cpu for: a,b; …`.
#[must_use]
pub fn missing_resources(quota: &Object, pod: &Object) -> Option<String> {
    let hard = hard(quota);
    let mut missing = Vec::new();
    for (name, field, resource) in REQUIRED_RESOURCES.iter().filter(|(name, ..)| hard.contains_key(*name)) {
        let containers = list(pod, &["spec", "containers"]).chain(list(pod, &["spec", "initContainers"]));
        let incomplete = containers.filter(|container| {
            container.get("resources").and_then(|item| item.get(*field)?.get(*resource)).is_none()
        });
        let names: BTreeSet<&str> =
            incomplete.filter_map(|container| container.get("name")?.as_str()).collect();
        if !names.is_empty() {
            missing.push(format!("{name} for: {}", names.into_iter().collect::<Vec<_>>().join(",")));
        }
    }
    (!missing.is_empty()).then(|| format!("must specify {}", missing.join("; ")))
}

/// The usage after replacing `before` by `after`.
///
/// # Errors
/// The exceeded resources: `requested: pods=1, used: pods=2, limited: pods=2`.
pub fn charge(
    quota: &Object,
    mut used: ResourceList,
    before: &ResourceList,
    after: &ResourceList,
) -> Result<ResourceList, String> {
    let hard = hard(quota);
    let mut exceeded: [Vec<String>; 3] = Default::default();
    for (name, limit) in &hard {
        let zero = Quantity::from_value(0);
        let (old, new) =
            (before.get(name).copied().unwrap_or(zero), after.get(name).copied().unwrap_or(zero));
        if new <= old {
            continue;
        }
        let (added, current) = (new - old, used.get(name).copied().unwrap_or(zero));
        if current + added > *limit {
            for (reported, amount) in exceeded.iter_mut().zip([added, current, *limit]) {
                reported.push(format!("{name}={amount}"));
            }
        }
        used.insert(name.clone(), current + added);
    }
    if exceeded[0].is_empty() {
        return Ok(used);
    }
    let [requested, used, limited] = exceeded.map(|reported| reported.join(","));
    Err(format!("requested: {requested}, used: {used}, limited: {limited}"))
}

/// Writes the usage to the quota's status.
pub fn set_used(quota: &mut Object, used: &ResourceList) {
    let used: Map<String, Value> =
        used.iter().map(|(name, item)| (name.clone(), json!(item.to_string()))).collect();
    let hard = quota.get(&["spec", "hard"]).cloned().unwrap_or_else(|| json!({}));
    quota.set(&["status", "hard"], hard);
    quota.set(&["status", "used"], used);
}

#[cfg(test)]
mod tests;
