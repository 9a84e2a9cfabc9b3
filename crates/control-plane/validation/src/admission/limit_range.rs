//! LimitRanges: the default, minimum and maximum resources of containers, pods and claims in a
//! namespace.
//!
//! This module is pure. The messages are those of Kubernetes' LimitRanger.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_kinds::admission::resource_list::{Requirement, ResourceList, amounts, container_resources, total};
use xebec_messages::pod_rejection::USAGE_PER;
use xebec_model::field::{Entries, Field, List};
use xebec_model::{
    Container, LimitRangeItem, ResourceRequirements, container, limit_range, limit_range_item as item,
    object, persistent_volume_claim, pod, resource_requirements as requirements,
};

/// The annotation that lists the defaults that a pod received.
const DEFAULTS_ANNOTATION: &str = "kubernetes.io/limit-ranger";

/// The container lists of a pod, with the name of a single item.
const CONTAINER_LISTS: [(Field<Object, List<Container>>, &str); 2] =
    [(pod::spec::CONTAINERS, "container"), (pod::spec::INIT_CONTAINERS, "init container")];

/// Sets the default requests and limits of a new pod's containers, and lists them in an annotation.
/// Returns whether anything was set.
pub fn apply_defaults(ranges: &[Object], pod: &mut Object) -> bool {
    let mut applied = Vec::new();
    for item in ranges.iter().flat_map(|range| limit_range::spec::LIMITS.get(range)) {
        if item::TYPE.get(item) == "Container" {
            apply_item_defaults(item, pod, &mut applied);
        }
    }
    if !applied.is_empty() {
        let text = format!("LimitRanger plugin set: {}", applied.join("; "));
        object::metadata::ANNOTATIONS.insert(pod, DEFAULTS_ANNOTATION, text);
    }
    !applied.is_empty()
}

fn apply_item_defaults(item: &LimitRangeItem, pod: &mut Object, applied: &mut Vec<String>) {
    for (field, container_noun) in CONTAINER_LISTS {
        for container in field.items_mut(pod) {
            let name = container::NAME.get(container).to_owned();
            for (from, to, noun) in [
                (item::DEFAULT_REQUEST, requirements::REQUESTS, "request"),
                (item::DEFAULT, requirements::LIMITS, "limit"),
            ] {
                let Some(defaults) = from.find(item) else { continue };
                let defaulted = fill_missing(container::RESOURCES.ensure(container), to, &defaults);
                if !defaulted.is_empty() {
                    applied.push(format!("{} {noun} for {container_noun} {name}", defaulted.join(", ")));
                }
            }
        }
    }
}

/// Sets missing values and returns their names.
fn fill_missing<'a>(
    resources: &mut ResourceRequirements,
    field: Requirement,
    defaults: &Entries<'a, Quantity>,
) -> Vec<&'a str> {
    let mut defaulted = Vec::new();
    for (name, amount) in defaults.untyped() {
        if !field.get(resources).contains_key(name) {
            field.insert(resources, name, amount.clone());
            defaulted.push(name);
        }
    }
    defaulted
}

/// The violations of the namespace's limits by a pod.
#[must_use]
pub fn pod_violations(ranges: &[Object], pod: &Object) -> Vec<String> {
    let mut violations = Vec::new();
    for item in ranges.iter().flat_map(|range| limit_range::spec::LIMITS.get(range)) {
        match item::TYPE.get(item) {
            "Container" => {
                for container in CONTAINER_LISTS.iter().flat_map(|(field, _)| field.get(pod)) {
                    let requested = RequestedAmounts {
                        requests: container_resources(container, requirements::REQUESTS),
                        limits: container_resources(container, requirements::LIMITS),
                    };
                    requested.check(item, &mut violations);
                }
            }
            "Pod" => RequestedAmounts {
                requests: total(pod, requirements::REQUESTS),
                limits: total(pod, requirements::LIMITS),
            }
            .check(item, &mut violations),
            _ => {}
        }
    }
    violations
}

/// The violations of the namespace's limits by a PersistentVolumeClaim.
#[must_use]
pub fn claim_violations(ranges: &[Object], claim: &Object) -> Vec<String> {
    let mut violations = Vec::new();
    let requests = amounts(&persistent_volume_claim::spec::resources::REQUESTS.get(claim));
    for item in ranges.iter().flat_map(|range| limit_range::spec::LIMITS.get(range)) {
        if item::TYPE.get(item) == "PersistentVolumeClaim" {
            // A claim has no limits: its request is checked against both bounds.
            RequestedAmounts { requests: requests.clone(), limits: requests.clone() }
                .check(item, &mut violations);
        }
    }
    violations
}

/// The requests and limits of a container or a pod.
struct RequestedAmounts {
    requests: ResourceList,
    limits: ResourceList,
}

impl RequestedAmounts {
    fn check(&self, item: &LimitRangeItem, violations: &mut Vec<String>) {
        let kind = item::TYPE.get(item);
        for (name, min) in amounts(&item::MIN.get(item)) {
            let why = self.min_violation(&name, min);
            violations.extend(why.map(|why| format!("minimum {name} {USAGE_PER} {kind} is {min}{why}")));
        }
        for (name, max) in amounts(&item::MAX.get(item)) {
            let why = self.max_violation(
                &name,
                max,
                if kind == "PersistentVolumeClaim" { "request" } else { "limit" },
            );
            violations.extend(why.map(|why| format!("maximum {name} {USAGE_PER} {kind} is {max}{why}")));
        }
        for (name, max) in amounts(&item::MAX_LIMIT_REQUEST_RATIO.get(item)) {
            let why = self.ratio_violation(&name, max);
            violations.extend(
                why.map(|why| format!("{name} max limit to request ratio per {kind} is {max}, but {why}")),
            );
        }
    }

    fn min_violation(&self, name: &str, min: Quantity) -> Option<String> {
        let request = self.requests.get(name);
        let limit = self.limits.get(name);
        match (request, limit) {
            (None, _) => Some(".  No request is specified".to_owned()),
            (Some(request), _) if *request < min => Some(format!(", but request is {request}")),
            (_, Some(limit)) if *limit < min => Some(format!(", but limit is {limit}")),
            _ => None,
        }
    }

    /// `noun` says whether the request or the limit is compared.
    fn max_violation(&self, name: &str, max: Quantity, noun: &str) -> Option<String> {
        let request = self.requests.get(name);
        let limit = self.limits.get(name);
        match (limit, request) {
            (None, _) => Some(format!(".  No {noun} is specified")),
            (Some(limit), _) if *limit > max => Some(format!(", but {noun} is {limit}")),
            (_, Some(request)) if *request > max => Some(format!(", but request is {request}")),
            _ => None,
        }
    }

    fn ratio_violation(&self, name: &str, max: Quantity) -> Option<String> {
        let non_zero = |amount: Option<&Quantity>| amount.copied().filter(|amount| !amount.is_zero());
        let Some(request) = non_zero(self.requests.get(name)) else {
            return Some("no request is specified or request is 0".to_owned());
        };
        let Some(limit) = non_zero(self.limits.get(name)) else {
            return Some("no limit is specified or limit is 0".to_owned());
        };
        let is_exceeded = limit.millis() * 1000 > request.millis().saturating_mul(max.millis());
        is_exceeded.then(|| format!("provided ratio is {}", ratio(limit, request)))
    }
}

/// The ratio with six decimal places, as Kubernetes prints it.
fn ratio(limit: Quantity, request: Quantity) -> String {
    let millionths = limit.millis() * 1_000_000 / request.millis();
    format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    fn object(value: &Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("an object")
    }

    fn range(limits: Value) -> [Object; 1] {
        [object(&json!({"spec": {"limits": [limits]}}))]
    }

    fn pod(containers: Value, init: Value) -> Object {
        object(
            &json!({"metadata": {"name": "a"}, "spec": {"containers": containers, "initContainers": init}}),
        )
    }

    fn container(name: &str, requests: Value, limits: Value) -> Value {
        json!({"name": name, "resources": {"requests": requests, "limits": limits}})
    }

    #[test]
    fn containers_without_resources_get_defaults() {
        let ranges = range(json!({"type": "Container", "default": {"cpu": "1", "memory": "1Gi"},
            "defaultRequest": {"cpu": "100m"}}));
        let explicit = container("own", json!({"cpu": "2"}), json!({"cpu": "3", "memory": "1Mi"}));
        let mut created = pod(json!([{"name": "a"}, explicit]), json!([{"name": "i", "resources": {}}]));
        assert!(apply_defaults(&ranges, &mut created));
        expect![[r#"
            {"initContainers":[{"name":"i","resources":{"limits":{"cpu":"1","memory":"1Gi"},"requests":{"cpu":"100m"}}}],"containers":[{"name":"a","resources":{"limits":{"cpu":"1","memory":"1Gi"},"requests":{"cpu":"100m"}}},{"name":"own","resources":{"limits":{"cpu":"3","memory":"1Mi"},"requests":{"cpu":"2"}}}]}
            LimitRanger plugin set: cpu request for container a; cpu, memory limit for container a; cpu request for init container i; cpu, memory limit for init container i
        "#]]
        .assert_eq(&format!(
            "{{\"initContainers\":{},\"containers\":{}}}\n{}\n",
            created.get(&["spec", "initContainers"]).expect("a list"),
            created.get(&["spec", "containers"]).expect("a list"),
            created.annotation(DEFAULTS_ANNOTATION).expect("the annotation")
        ));
        let before = created.clone();
        assert!(!apply_defaults(&ranges, &mut created));
        assert_eq!(created, before, "defaulting is idempotent");
    }

    #[test]
    fn violations_of_the_limits_are_reported() {
        let output = |limits: Value, pod: &Object| pod_violations(&range(limits), pod).join("\n") + "\n";
        let cpu = |request: &str, limit: &str| container("a", json!({"cpu": request}), json!({"cpu": limit}));
        let item = json!({"type": "Container", "min": {"cpu": "100m"}, "max": {"cpu": "2"},
            "maxLimitRequestRatio": {"cpu": "3"}});
        let containers =
            json!([cpu("200m", "600m"), cpu("50m", "100m"), cpu("1", "3"), cpu("300m", "1"), {"name": "b"}]);
        expect![[r#"
            minimum cpu usage per Container is 100m, but request is 50m
            maximum cpu usage per Container is 2, but limit is 3
            cpu max limit to request ratio per Container is 3, but provided ratio is 3.333333
            minimum cpu usage per Container is 100m.  No request is specified
            maximum cpu usage per Container is 2.  No limit is specified
            cpu max limit to request ratio per Container is 3, but no request is specified or request is 0
        "#]]
        .assert_eq(&output(item, &pod(containers, json!([]))));
        let huge = json!({"type": "Container", "maxLimitRequestRatio": {"cpu": "9E"}});
        assert_eq!(output(huge, &pod(json!([cpu("9E", "9E")]), json!([]))), "\n", "nothing overflows");
        let pod_level = pod(json!([cpu("1", "1"), cpu("500m", "1")]), json!([cpu("3", "3")]));
        expect![[r#"
            maximum cpu usage per Pod is 2500m, but limit is 3
        "#]]
        .assert_eq(&output(json!({"type": "Pod", "min": {"cpu": "1"}, "max": {"cpu": "2500m"}}), &pod_level));
        assert_eq!(output(json!({"type": "PersistentVolumeClaim", "max": {"cpu": "1"}}), &pod_level), "\n");
    }

    #[test]
    fn limits_apply_to_claims() {
        let claim =
            |storage: &str| object(&json!({"spec": {"resources": {"requests": {"storage": storage}}}}));
        let ranges = range(
            json!({"type": "PersistentVolumeClaim", "min": {"storage": "1Gi"}, "max": {"storage": "2Gi"}}),
        );
        let small = ["minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 1Mi"];
        let large = ["maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 3Gi"];
        assert_eq!(claim_violations(&ranges, &claim("1Mi")), small);
        assert_eq!(claim_violations(&ranges, &claim("3Gi")), large);
        assert!(claim_violations(&ranges, &claim("2Gi")).is_empty());
    }
}
