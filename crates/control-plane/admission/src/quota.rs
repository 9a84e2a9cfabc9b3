//! ResourceQuotas: counts the usage of a namespace and compares it with the limits.
//!
//! This module is pure. Resource names and messages are those of Kubernetes.

mod meter;

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::json;
use xebec_kinds::admission::resource_list::{Requirement, ResourceList, add, amounts, pod_total, raise_to};
use xebec_kinds::resource::Resource;
use xebec_messages::pod_rejection::MUST_SPECIFY;
use xebec_model::pod::is_terminal;
use xebec_model::pod::spec::affinity::{pod_affinity, pod_anti_affinity};
use xebec_model::resource_requirements::{LIMITS, REQUESTS};
use xebec_model::resources::{HUGE_PAGES_PREFIX, qos_class};
use xebec_model::well_known::MAX_DEVICES_PER_CLAIM;
use xebec_model::{
    AllocationMode, ExactDeviceRequest, QosClass, ServiceType, container, device_request,
    exact_device_request, persistent_volume_claim as claim, pod, pod_affinity_term, resource_claim,
    resource_quota, scoped_resource_selector_requirement as requirement, service, weighted_pod_affinity_term,
};

pub use self::meter::{CountedObjects, ObjectUsage, QuotaMeter, sum_usage};

/// Every DeviceClass provides the extended resource with this prefix and the class's name.
pub const CLASS_RESOURCE_PREFIX: &str = "deviceclass.resource.kubernetes.io/";
/// The annotation of a ResourceClaim that provides the extended resources of the pod that owns it.
pub const EXTENDED_CLAIM: &str = "resource.kubernetes.io/extended-resource-claim";

const DEVICE_CLAIMS: &str = "resource.k8s.io/resourceclaims";
const DEVICES_OF_CLASS: &str = ".deviceclass.resource.k8s.io/devices";

/// The resources that each container must specify if a quota limits them.
const REQUIRED_RESOURCES: [(&str, Requirement, &str); 6] = [
    ("cpu", REQUESTS, "cpu"),
    ("limits.cpu", LIMITS, "cpu"),
    ("limits.memory", LIMITS, "memory"),
    ("memory", REQUESTS, "memory"),
    ("requests.cpu", REQUESTS, "cpu"),
    ("requests.memory", REQUESTS, "memory"),
];

/// The limits of a quota.
#[must_use]
pub fn hard(quota: &Object) -> ResourceList {
    amounts(&resource_quota::spec::HARD.get(quota))
}

/// The usage in the status of a quota.
#[must_use]
pub fn reported_usage(quota: &Object) -> ResourceList {
    amounts(&resource_quota::status::USED.get(quota))
}

/// Whether a quota counts objects of a kind.
#[must_use]
pub fn counts_kind(quota: &Object, row: &Resource) -> bool {
    limits_kind(&hard(quota), row)
}

fn limits_kind(hard: &ResourceList, row: &Resource) -> bool {
    let is_pod_resource = |name: &str| {
        let is_standard = ["cpu", "memory", "ephemeral-storage", "pods"].contains(&name);
        let prefixed =
            ["requests.", "limits.", HUGE_PAGES_PREFIX].iter().any(|prefix| name.starts_with(prefix));
        is_standard || prefixed && name != "requests.storage"
    };
    let is_claim_resource =
        |name: &str| name == "requests.storage" || name.contains(".storageclass.storage.k8s.io/");
    row.namespaced
        && hard.keys().any(|name| {
            *name == count_name(row)
                || match row.storage_name() {
                    "pods" => is_pod_resource(name),
                    DEVICE_CLAIMS => name.ends_with(DEVICES_OF_CLASS) || is_extended_request(name),
                    "services" => name == "services" || name.starts_with("services."),
                    "persistentvolumeclaims" => name == row.plural() || is_claim_resource(name),
                    "configmaps" | "secrets" | "replicationcontrollers" | "resourcequotas" => {
                        name == row.plural()
                    }
                    _ => false,
                }
        })
}

/// Whether a name is like `requests.example.com/gpu`.
fn is_extended_request(name: &str) -> bool {
    name.starts_with("requests.") && name.contains('/')
}

/// The name of the object count: `count/pods` or `count/deployments.apps`.
fn count_name(row: &Resource) -> String {
    if row.group().is_empty() {
        format!("count/{}", row.plural())
    } else {
        format!("count/{}.{}", row.plural(), row.group())
    }
}

/// Whether the [`usage`] of this kind differs between its objects.
fn is_counted_by_content(row: &Resource) -> bool {
    matches!(row.storage_name(), "pods" | "services" | "persistentvolumeclaims" | DEVICE_CLAIMS)
}

/// Whether an update can increase the usage of any quota.
#[must_use]
pub fn may_use_more(row: &Resource, old: &Object, new: &Object) -> bool {
    let before = usage(row, old);
    // A claim counts more once it no longer belongs to a pod.
    row.storage_name() == DEVICE_CLAIMS
        || usage(row, new).iter().any(|(name, amount)| before.get(name).is_none_or(|before| amount > before))
}

/// The usage of one object.
fn usage(row: &Resource, object: &Object) -> ResourceList {
    let one = Quantity::from_value(1);
    let mut usage = ResourceList::from([(count_name(row), one)]);
    match row.storage_name() {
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
        DEVICE_CLAIMS => add_device_usage(object, &mut usage),
        "configmaps" | "secrets" | "replicationcontrollers" | "resourcequotas" => {
            usage.insert(row.plural().to_owned(), one);
        }
        _ => {}
    }
    usage
}

fn add_pod_usage(pod: &Object, usage: &mut ResourceList) {
    for (name, amount) in pod_total(pod, REQUESTS) {
        // Extended resources are counted only with the prefix `requests.`.
        if !name.contains('/') {
            usage.insert(name.clone(), amount);
        }
        usage.insert(format!("requests.{name}"), amount);
    }
    for (name, amount) in pod_total(pod, LIMITS) {
        usage.insert(format!("limits.{name}"), amount);
    }
}

fn add_service_usage(service: &Object, usage: &mut ResourceList) {
    let is_load_balancer = service::spec::TYPE.is(service, ServiceType::LoadBalancer);
    let skips_node_ports = service::spec::ALLOCATE_LOAD_BALANCER_NODE_PORTS.find(service) == Some(false);
    let has_node_ports =
        is_load_balancer && !skips_node_ports || service::spec::TYPE.is(service, ServiceType::NodePort);
    let ports = if has_node_ports { service::spec::PORTS.get(service).len() } else { 0 };
    let ports = i64::try_from(ports).unwrap_or(i64::MAX);
    usage.insert("services.loadbalancers".to_owned(), Quantity::from_value(i64::from(is_load_balancer)));
    usage.insert("services.nodeports".to_owned(), Quantity::from_value(ports));
}

fn add_claim_usage(claim: &Object, usage: &mut ResourceList) {
    let storage = claim::spec::resources::REQUESTS.get(claim).text("storage");
    let mut used = vec![("persistentvolumeclaims", Quantity::from_value(1))];
    used.extend(Quantity::parse(storage).ok().map(|storage| ("requests.storage", storage)));
    let class = claim::spec::STORAGE_CLASS_NAME.get(claim);
    for (name, amount) in used {
        usage.insert(name.to_owned(), amount);
        if !class.is_empty() {
            usage.insert(format!("{class}.storageclass.storage.k8s.io/{name}"), amount);
        }
    }
}

/// Counts the most that each request could get of each class.
fn add_device_usage(claim: &Object, usage: &mut ResourceList) {
    for request in resource_claim::spec::devices::REQUESTS.get(claim) {
        let ranked =
            device_request::FIRST_AVAILABLE.get(request).map(|it| ExactDeviceRequest::from_json(it.json()));
        let mut most = ResourceList::new();
        for option in device_request::EXACTLY.find(request).into_iter().chain(ranked) {
            let takes_all = exact_device_request::ALLOCATION_MODE.is(option, AllocationMode::All);
            let count = if takes_all {
                MAX_DEVICES_PER_CLAIM as i64
            } else {
                exact_device_request::COUNT.get(option).max(1)
            };
            let name = [exact_device_request::DEVICE_CLASS_NAME.get(option), DEVICES_OF_CLASS].concat();
            raise_to(&mut most, &[(name, Quantity::from_value(count))].into());
        }
        add(usage, &most);
    }
}

/// Whether an object is in all scopes of a quota. Each scope applies to a single kind.
#[must_use]
pub fn covers(quota: &Object, row: &Resource, object: &Object) -> bool {
    let scopes = resource_quota::spec::SCOPES.get(quota);
    let named = scopes.map(|scope| (scope, "Exists", Vec::new()));
    let selected = resource_quota::spec::scope_selector::MATCH_EXPRESSIONS.get(quota).map(|expression| {
        let values: Vec<&str> = requirement::VALUES.get(expression).collect();
        (requirement::SCOPE_NAME.get(expression), requirement::OPERATOR.get(expression), values)
    });
    let kind = row.storage_name();
    named.chain(selected).all(|(scope, operator, values)| match kind {
        "pods" => pod_matches_scope(object, scope, operator, &values),
        "persistentvolumeclaims" => {
            scope == "VolumeAttributesClass" && selects(operator, &values, &attributes_classes(object))
        }
        _ => false,
    })
}

fn pod_matches_scope(pod: &Object, scope: &str, operator: &str, values: &[&str]) -> bool {
    let has_deadline = pod::spec::ACTIVE_DEADLINE_SECONDS.is_set(pod);
    match scope {
        "Terminating" => has_deadline,
        "NotTerminating" => !has_deadline,
        "BestEffort" => qos_class(pod) == QosClass::BestEffort,
        "NotBestEffort" => qos_class(pod) != QosClass::BestEffort,
        "CrossNamespacePodAffinity" => has_cross_namespace_affinity(pod),
        "PriorityClass" => selects(operator, values, &[pod::spec::PRIORITY_CLASS_NAME.get(pod)]),
        _ => false,
    }
}

/// Whether a scope selector matches one of an object's classes. An object without a class matches only
/// `NotIn` and `DoesNotExist`.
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
    [
        claim::spec::VOLUME_ATTRIBUTES_CLASS_NAME,
        claim::status::CURRENT_VOLUME_ATTRIBUTES_CLASS_NAME,
        claim::status::modify_volume_status::TARGET_VOLUME_ATTRIBUTES_CLASS_NAME,
    ]
    .map(|field| field.get(claim))
}

/// Whether a pod's affinity refers to pods in other namespaces.
fn has_cross_namespace_affinity(pod: &Object) -> bool {
    let required = [
        pod_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
        pod_anti_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
    ];
    let preferred = [
        pod_affinity::PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
        pod_anti_affinity::PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
    ];
    let preferred = preferred
        .into_iter()
        .flat_map(|terms| terms.get(pod))
        .map(|weighted| weighted_pod_affinity_term::POD_AFFINITY_TERM.get(weighted));
    required.into_iter().flat_map(|terms| terms.get(pod)).chain(preferred).any(|term| {
        !pod_affinity_term::NAMESPACES.get(term).is_empty()
            || pod_affinity_term::NAMESPACE_SELECTOR.is_set(term)
    })
}

/// The resources that the quota requires and the pod's containers do not specify: `must specify
/// limits.cpu for: a,b; …`.
#[must_use]
pub fn missing_resources(quota: &Object, pod: &Object) -> Option<String> {
    let hard = hard(quota);
    let mut missing = Vec::new();
    for (name, field, resource) in REQUIRED_RESOURCES.iter().filter(|(name, ..)| hard.contains_key(*name)) {
        let incomplete = pod::regular_containers(pod)
            .filter(|container| !field.get(container::RESOURCES.get(container)).contains_key(resource));
        let names: BTreeSet<&str> =
            incomplete.filter_map(|container| container::NAME.find(container)).collect();
        if !names.is_empty() {
            missing.push(format!("{name} for: {}", names.into_iter().collect::<Vec<_>>().join(",")));
        }
    }
    (!missing.is_empty()).then(|| format!("{MUST_SPECIFY}{}", missing.join("; ")))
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
        let old = before.get(name).copied().unwrap_or(zero);
        let new = after.get(name).copied().unwrap_or(zero);
        if new <= old {
            continue;
        }
        let added = new - old;
        let current = used.get(name).copied().unwrap_or(zero);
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
    let hard = resource_quota::spec::HARD.json(quota).cloned().unwrap_or_else(|| json!({}));
    resource_quota::status::HARD.set(quota, hard);
    resource_quota::status::USED.set(quota, used.clone());
}

#[cfg(test)]
mod tests;
