//! Validates a write to `pods/resize`: only amounts of CPU and memory change, and the QoS class stays.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_kinds::strategy::pod_spec::CONTAINER_LISTS;
use xebec_model::field::{Field, List, Map};
use xebec_model::resources::qos_class;
use xebec_model::{
    Container, ContainerResizePolicy, PodSpec, ResourceRequirements, RestartPolicy, container,
    container_resize_policy as resize_policy, pod, pod_spec, resource_requirements,
};

use super::{pod_resources, resources};
use crate::admission::pod_resize::RESIZABLE;
use crate::field_ref::FieldRef;

/// All violations of a write.
pub(in crate::kind_rules) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let spec = FieldRef::in_object(new, pod::SPEC);
    let old_spec = FieldRef::in_object(old, pod::SPEC);
    if old_spec.get(pod_spec::os::NAME) == "windows" {
        return vec![spec.forbidden("windows pods cannot be resized")];
    }
    let mut errors = Vec::new();
    if qos_class(new) != qos_class(old) {
        let class = qos_class(old).as_str();
        let why = "Pod QOS Class may not change as a result of resizing";
        errors.push(FieldError::invalid(&spec.path, format!("Invalid value: {class:?}: {why}")));
    }
    let own = spec.at(pod_spec::RESOURCES);
    let old_own = old_spec.at(pod_spec::RESOURCES);
    if own.is_set() && own.is_empty() && !old_own.is_set() {
        errors.push(own.required("give the pod requests or limits, or leave the field out"));
    }
    if own.value != old_own.value {
        resources::validate(&own, &mut errors);
        validate_change(&own, &old_own, &mut errors);
    }
    pod_resources::validate_room(new, &mut errors);
    for list in CONTAINER_LISTS {
        validate_containers(list, &spec, &old_spec, &mut errors);
    }
    errors
}

fn validate_containers(
    list: Field<PodSpec, List<Container>>,
    spec: &FieldRef<'_, PodSpec>,
    old_spec: &FieldRef<'_, PodSpec>,
    errors: &mut Vec<FieldError>,
) {
    let new = spec.items(list);
    let old = old_spec.items(list);
    if new.len() != old.len() {
        let why = format!("{list} may not be added or removed on resize");
        return errors.push(spec.at(list).forbidden(&why));
    }
    for (new, old) in new.iter().zip(&old).filter(|(new, old)| new.value != old.value) {
        if new.get(container::NAME) != old.get(container::NAME) {
            let why = format!("{list} may not be renamed or reordered on resize");
            errors.push(new.at(container::NAME).forbidden(&why));
            continue;
        }
        validate_change(&new.at(container::RESOURCES), &old.at(container::RESOURCES), errors);
        let policies = new.items(container::RESIZE_POLICY);
        validate_policies(&policies, pod_spec::RESTART_POLICY.find(spec.part()), errors);
        let restarts =
            policies.iter().any(|policy| policy.get(resize_policy::RESTART_POLICY) == "RestartContainer");
        if restarts && list == pod_spec::INIT_CONTAINERS && !container::is_sidecar(new.part()) {
            let why =
                "non-sidecar init containers with a resize policy of RestartContainer cannot be resized";
            errors.push(new.forbidden(why));
        }
    }
}

/// Compares the `resources` of a container or a pod with those before.
fn validate_change(
    new: &FieldRef<'_, ResourceRequirements>,
    old: &FieldRef<'_, ResourceRequirements>,
    errors: &mut Vec<FieldError>,
) {
    let immutable = "only cpu and memory resources are mutable";
    for field in [resource_requirements::REQUESTS, resource_requirements::LIMITS] {
        let new = new.at(field);
        let old = old.at(field);
        if old.entries().iter().any(|(name, _)| !new.key(name).is_set()) {
            errors.push(new.forbidden(&format!("resource {field} cannot be removed")));
        } else if fixed_amounts(&new) != fixed_amounts(&old) {
            errors.push(new.forbidden(immutable));
        }
    }
    if new.at(resource_requirements::CLAIMS).value != old.at(resource_requirements::CLAIMS).value {
        errors.push(new.at(resource_requirements::CLAIMS).forbidden(immutable));
    }
}

fn fixed_amounts<'a>(amounts: &FieldRef<'a, Map<Quantity>>) -> BTreeMap<&'a str, Option<i128>> {
    let fixed = amounts.entries().into_iter().filter(|(name, _)| !RESIZABLE.contains(name));
    fixed.map(|(name, amount)| (name, amount.quantity().map(|amount| amount.millis()))).collect()
}

pub(crate) fn validate_policies(
    policies: &[FieldRef<'_, ContainerResizePolicy>],
    pod_policy: Option<RestartPolicy>,
    errors: &mut Vec<FieldError>,
) {
    let mut seen = BTreeSet::new();
    for policy in policies {
        let resource = policy.at(resize_policy::RESOURCE_NAME);
        let restart = policy.at(resize_policy::RESTART_POLICY);
        resource.require_one_of(&RESIZABLE, errors);
        resource.reject_duplicate(&mut seen, errors);
        restart.require_one_of(&["NotRequired", "RestartContainer"], errors);
        if pod_policy == Some(RestartPolicy::Never) && restart.text() == "RestartContainer" {
            errors.push(restart.invalid("must be 'NotRequired' when pod `restartPolicy` is 'Never'"));
        }
    }
}
