//! Validates updates of a pod. These fields may change: images, the active deadline, tolerations
//! (only added) and scheduling gates (only removed). While a gate is set, the node selection may
//! change too.

mod gated;

use std::collections::HashSet;

use serde_json::{Map, Value};
use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_schema::equality::without_zeros;

use crate::field_ref::FieldRef;

const FORBIDDEN: &str = "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

/// Restores fields that the server set after creation and that a manifest does not contain.
pub(super) fn restore_omitted_fields(new: &mut Object, old: &Object) {
    for field in [
        "nodeName",
        "serviceAccountName",
        "serviceAccount",
        "priority",
        "priorityClassName",
        "preemptionPolicy",
    ] {
        let is_given = new.get(&["spec", field]).is_some_and(|value| *value != "");
        if let (false, Some(value)) = (is_given, old.get(&["spec", field])) {
            let value = value.clone();
            new.set(&["spec", field], value);
        }
    }
}

/// All violations of an update.
pub(super) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let (new, old) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"));
    for field in ["containers", "initContainers"] {
        if new.items(field).len() != old.items(field).len() {
            errors.push(new.forbidden(&format!("pod updates may not add or remove {field}")));
            return errors;
        }
    }
    validate_deadline(&new, &old, &mut errors);
    validate_tolerations(&new, &old, &mut errors);
    validate_gates(&new, &old, &mut errors);
    let is_gated = !old.key("schedulingGates").is_empty();
    if is_gated {
        gated::validate(&new, &old, &mut errors);
    }
    let fixes_negative_grace = old.key("terminationGracePeriodSeconds").int().is_some_and(|grace| grace < 0)
        && new.key("terminationGracePeriodSeconds").int() == Some(1);
    let immutable_part = |spec: &FieldRef<'_>| {
        let mut spec = immutable_part(spec);
        if is_gated {
            gated::remove(&mut spec);
        }
        if fixes_negative_grace {
            spec.remove("terminationGracePeriodSeconds");
        }
        without_zeros("api.core.v1.PodSpec", &Value::Object(spec))
    };
    let changed = changed_fields(&immutable_part(&new), &immutable_part(&old));
    if !changed.is_empty() {
        errors.push(new.forbidden(&format!("{FORBIDDEN}; changed: {}", changed.join(", "))));
    }
    errors
}

fn validate_deadline(new: &FieldRef<'_>, old: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (new, old) = (new.key("activeDeadlineSeconds"), old.key("activeDeadlineSeconds"));
    let Some(before) = old.int() else { return };
    if new.int().is_none_or(|after| after > before) {
        errors.push(new.invalid(&format!("must be less than or equal to previous value {before}")));
    }
}

/// Existing tolerations must stay; only their duration may change.
fn validate_tolerations(new: &FieldRef<'_>, old: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let without_seconds = |spec: &FieldRef<'_>| -> Vec<Value> {
        let all = spec.items("tolerations");
        let mut all: Vec<Value> =
            all.iter().map(|it| without_zeros("api.core.v1.Toleration", it.value)).collect();
        for toleration in all.iter_mut().filter_map(Value::as_object_mut) {
            toleration.remove("tolerationSeconds");
        }
        all
    };
    let kept: HashSet<Value> = without_seconds(new).into_iter().collect();
    if without_seconds(old).iter().any(|toleration| !kept.contains(toleration)) {
        let why = "existing toleration can not be modified except its tolerationSeconds";
        errors.push(new.key("tolerations").forbidden(why));
    }
}

/// Gates can only be removed.
fn validate_gates(new: &FieldRef<'_>, old: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let before: HashSet<&str> =
        old.items("schedulingGates").iter().map(|gate| gate.text_of("name")).collect();
    for gate in new.items("schedulingGates") {
        let name = gate.key("name");
        if !before.contains(name.text()) {
            let why = format!("only deletion is allowed, but found new scheduling gate '{}'", name.text());
            errors.push(name.forbidden(&why));
        }
    }
}

/// The immutable part of the spec.
fn immutable_part(spec: &FieldRef<'_>) -> Map<String, Value> {
    let mut spec = spec.map().cloned().unwrap_or_default();
    for field in ["activeDeadlineSeconds", "schedulingGates", "tolerations"] {
        spec.remove(field);
    }
    for field in ["containers", "initContainers"] {
        let list = spec.get_mut(field).and_then(Value::as_array_mut);
        for container in list.into_iter().flatten().filter_map(Value::as_object_mut) {
            container.remove("image");
            // The pull policy defaults from the image's tag.
            container.remove("imagePullPolicy");
        }
    }
    spec
}

fn changed_fields(new: &Value, old: &Value) -> Vec<String> {
    let mut names: Vec<&String> =
        [new, old].into_iter().filter_map(Value::as_object).flat_map(Map::keys).collect();
    names.sort();
    names.dedup();
    let changed = names.into_iter().filter(|name| new.get(name) != old.get(name));
    changed.map(|name| format!("spec.{name}")).collect()
}
