//! Validates a write to `pods/resize`: only amounts of CPU and memory change, and the QoS class stays.

use std::collections::{BTreeMap, BTreeSet};

use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_model::untyped::pod::{Resources, container_requests, is_sidecar, qos_class, sum_containers};

use super::resources;
use crate::admission::pod_resize::{CONTAINER_LISTS, RESIZABLE};
use crate::field_ref::FieldRef;

/// All violations of a write.
pub(in crate::strategy) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let (spec, old_spec) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"));
    if old_spec.key("os").text_of("name") == "windows" {
        return vec![spec.forbidden("windows pods cannot be resized")];
    }
    let mut errors = Vec::new();
    if qos_class(new) != qos_class(old) {
        let why = "Pod QOS Class may not change as a result of resizing";
        errors.push(FieldError::invalid("spec", format!("Invalid value: {:?}: {why}", qos_class(old))));
    }
    if spec.key("resources").value != old_spec.key("resources").value {
        resources::validate(&spec.key("resources"), &mut errors);
        validate_change(&spec.key("resources"), &old_spec.key("resources"), &mut errors);
    }
    validate_pod_requests(new, &mut errors);
    for list in CONTAINER_LISTS {
        validate_containers(list, &spec, &old_spec, &mut errors);
    }
    errors
}

/// A pod's own requests are counted instead of those of its containers, so they must cover them.
pub(super) fn validate_pod_requests(pod: &Object, errors: &mut Vec<FieldError>) {
    let requests = FieldRef::field(pod, "spec").key("resources").key("requests");
    let own = Resources::from_untyped(Some(requests.value));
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

fn validate_containers(
    list: &str,
    spec: &FieldRef<'_>,
    old_spec: &FieldRef<'_>,
    errors: &mut Vec<FieldError>,
) {
    let (new, old) = (spec.items(list), old_spec.items(list));
    if new.len() != old.len() {
        return errors
            .push(spec.key(list).forbidden(&format!("{list} may not be added or removed on resize")));
    }
    for (new, old) in new.iter().zip(&old).filter(|(new, old)| new.value != old.value) {
        if new.text_of("name") != old.text_of("name") {
            errors.push(
                new.key("name").forbidden(&format!("{list} may not be renamed or reordered on resize")),
            );
            continue;
        }
        validate_change(&new.key("resources"), &old.key("resources"), errors);
        let policies = new.items("resizePolicy");
        validate_policies(&policies, spec.text_of("restartPolicy"), errors);
        let restarts = policies.iter().any(|policy| policy.text_of("restartPolicy") == "RestartContainer");
        if restarts && list == "initContainers" && !is_sidecar(new.value) {
            let why =
                "non-sidecar init containers with a resize policy of RestartContainer cannot be resized";
            errors.push(new.forbidden(why));
        }
    }
}

/// Compares the `resources` of a container or a pod with those before.
fn validate_change(new: &FieldRef<'_>, old: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let immutable = |field: &FieldRef<'_>| field.forbidden("only cpu and memory resources are mutable");
    for field in ["requests", "limits"] {
        let (new, old) = (new.key(field), old.key(field));
        if old.entries().iter().any(|(name, _)| !new.key(name).is_set()) {
            errors.push(new.forbidden(&format!("resource {field} cannot be removed")));
        } else if fixed_amounts(&new) != fixed_amounts(&old) {
            errors.push(immutable(&new));
        }
    }
    if new.key("claims").value != old.key("claims").value {
        errors.push(immutable(&new.key("claims")));
    }
}

fn fixed_amounts<'a>(amounts: &FieldRef<'a>) -> BTreeMap<&'a str, Option<i128>> {
    let fixed = amounts.entries().into_iter().filter(|(name, _)| !RESIZABLE.contains(name));
    fixed.map(|(name, amount)| (name, amount.quantity().map(|amount| amount.millis()))).collect()
}

fn validate_policies(policies: &[FieldRef<'_>], pod_policy: &str, errors: &mut Vec<FieldError>) {
    let mut seen = BTreeSet::new();
    for policy in policies {
        let (resource, restart) = (policy.key("resourceName"), policy.key("restartPolicy"));
        resource.require_one_of(&RESIZABLE, errors);
        if !seen.insert(resource.text()) {
            errors.push(resource.duplicate());
        }
        restart.require_one_of(&["NotRequired", "RestartContainer"], errors);
        if pod_policy == "Never" && restart.text() == "RestartContainer" {
            errors.push(restart.invalid("must be 'NotRequired' when pod `restartPolicy` is 'Never'"));
        }
    }
}
