//! Validates `spec.resources` and huge pages. Only new and resized pods are checked: those that earlier versions
//! stored must stay writable.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_kinds::admission::resource_list::is_pod_level;
use xebec_kinds::strategy::pod_spec::CONTAINER_LISTS;
use xebec_model::field::Map;
use xebec_model::resources::{HUGE_PAGES_PREFIX, Resources, container_requests, sum_containers};
use xebec_model::{ResourceRequirements, container, pod, pod_spec, resource_requirements};

use super::resources;
use crate::field_ref::FieldRef;

/// All violations of a new pod.
pub(in crate::kind_rules) fn validate(pod: &Object) -> Vec<FieldError> {
    let spec = FieldRef::in_object(pod, pod::SPEC);
    let mut errors = Vec::new();
    if let Some(own) = spec.find(pod_spec::RESOURCES) {
        resources::validate(&own, &mut errors);
        validate_names(&own, &mut errors);
        validate_huge_pages(&own, &mut errors);
        validate_room(pod, &mut errors);
    }
    for container in CONTAINER_LISTS.into_iter().flat_map(|list| spec.items(list)) {
        validate_huge_pages(&container.at(container::RESOURCES), &mut errors);
    }
    errors
}

fn validate_names(own: &FieldRef<'_, ResourceRequirements>, errors: &mut Vec<FieldError>) {
    if !own.get(resource_requirements::CLAIMS).is_empty() {
        errors.push(
            own.at(resource_requirements::CLAIMS)
                .forbidden("claims may not be set for Resources at pod-level"),
        );
    }
    for (name, amount) in [own.at(resource_requirements::LIMITS), own.at(resource_requirements::REQUESTS)]
        .iter()
        .flat_map(|list| list.entries())
    {
        if !is_pod_level(name) {
            errors.push(FieldError::not_supported(&amount.path, name, &["cpu", HUGE_PAGES_PREFIX, "memory"]));
        }
    }
}

/// The pod's own resources must have room for its containers.
pub(super) fn validate_room(pod: &Object, errors: &mut Vec<FieldError>) {
    validate_pod_requests(pod, errors);
    let pod_limits = FieldRef::in_object(pod, pod::spec::resources::LIMITS);
    for container in FieldRef::in_object(pod, pod::SPEC).items(pod_spec::CONTAINERS) {
        validate_within_pod(&container.at(container::resources::LIMITS), &pod_limits, errors);
    }
}

/// A pod's own requests are counted instead of those of its containers, so they must cover them.
fn validate_pod_requests(pod: &Object, errors: &mut Vec<FieldError>) {
    let requests = FieldRef::in_object(pod, pod::spec::resources::REQUESTS);
    let own = Resources::from_quantities(pod::spec::resources::REQUESTS.get(pod));
    let sum = sum_containers(pod, container_requests, Resources::add, Resources::raise_to);
    for (name, is_short) in
        [("cpu", own.cpu_millis < sum.cpu_millis), ("memory", own.memory_bytes < sum.memory_bytes)]
    {
        let request = requests.key(name);
        if request.is_set() && is_short {
            errors.push(request.invalid("must be greater than or equal to aggregate container requests"));
        }
    }
}

fn validate_within_pod(
    limits: &FieldRef<'_, Map<Quantity>>,
    pod_limits: &FieldRef<'_, Map<Quantity>>,
    errors: &mut Vec<FieldError>,
) {
    for (name, limit) in limits.entries() {
        if let Some(max) = pod_limits.key(name).quantity()
            && limit.quantity().is_some_and(|amount| amount > max)
        {
            errors.push(limit.invalid(&format!("must be less than or equal to pod limits of {max}")));
        }
    }
}

/// Huge pages are requested in whole pages, and each request needs a limit. Only the requests are checked:
/// they default to the limits, so they include every page size that has a limit.
fn validate_huge_pages(resources: &FieldRef<'_, ResourceRequirements>, errors: &mut Vec<FieldError>) {
    for (name, request) in resources.at(resource_requirements::REQUESTS).entries() {
        let Some(size) = name.strip_prefix(HUGE_PAGES_PREFIX) else { continue };
        let limit = resources.at(resource_requirements::LIMITS).key(name);
        if !limit.is_set() {
            errors.push(limit.required("Limit must be set for non overcommitable resources"));
        }
        let size_bytes = Quantity::parse(size).ok().map(|size| size.value()).filter(|bytes| *bytes > 0);
        let Some(amount) = request.quantity() else { continue };
        if size_bytes.is_none_or(|size_bytes| amount.value() % size_bytes != 0) {
            errors.push(request.invalid(&format!("{amount} is not positive integer multiple of {name}")));
        }
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    fn check(own: Value, container: Value) -> String {
        let mut pod = Object::default();
        pod.set(&["spec"], json!({"resources": own, "containers": [{"name": "a", "resources": container}]}));
        validate(&pod).iter().map(|error| format!("{}: {}\n", error.field, error.message)).collect()
    }

    fn fixed(amounts: Value) -> Value {
        json!({"requests": amounts, "limits": amounts})
    }

    #[test]
    fn containers_must_fit_into_the_resources_of_their_pod() {
        let amounts = json!({"cpu": "1", "hugepages-2Mi": "4Mi"});
        assert_eq!(check(fixed(amounts.clone()), fixed(amounts)), "");
        let output = [
            check(fixed(json!({"cpu": "1"})), fixed(json!({"cpu": "2"}))),
            check(json!({"limits": {"ephemeral-storage": "1Gi"}, "claims": [{"name": "gpu"}]}), json!({})),
            check(Value::Null, json!({"requests": {"hugepages-2Mi": "3Mi"}})),
            check(Value::Null, fixed(json!({"hugepages-0": "2Mi"}))),
        ];
        expect![[r#"
            spec.resources.requests.cpu: Invalid value: "1": must be greater than or equal to aggregate container requests
            spec.containers[0].resources.limits[cpu]: Invalid value: "2": must be less than or equal to pod limits of 1
            spec.resources.claims: Forbidden: claims may not be set for Resources at pod-level
            spec.resources.limits[ephemeral-storage]: Unsupported value: "ephemeral-storage": supported values: "cpu", "hugepages-", "memory"
            spec.containers[0].resources.limits.hugepages-2Mi: Required value: Limit must be set for non overcommitable resources
            spec.containers[0].resources.requests[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi
            spec.containers[0].resources.requests[hugepages-0]: Invalid value: "2Mi": 2Mi is not positive integer multiple of hugepages-0
        "#]].assert_eq(&output.concat());
    }
}
