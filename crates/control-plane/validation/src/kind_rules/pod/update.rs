//! Validates updates of a pod. These fields may change: images, the active deadline, tolerations
//! (only added) and scheduling gates (only removed). While a gate is set, the node selection may
//! change too.

mod gated;

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, SmolStr, Value};
use xebec_kinds::strategy::pod_spec::CONTAINER_LISTS;
use xebec_model::{PodSpec, TolerationSpec, container, pod, pod_scheduling_gate, pod_spec, toleration_spec};
use xebec_schema::equality::{is_same_field, without_zeros};
use xebec_schema::schema_table;

use crate::field_ref::FieldRef;

const POD_SPEC: &str = "api.core.v1.PodSpec";
const FORBIDDEN: &str = "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

/// All violations of an update.
pub(super) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let new = FieldRef::in_object(new, pod::SPEC);
    let old = FieldRef::in_object(old, pod::SPEC);
    for field in CONTAINER_LISTS {
        if new.get(field).len() != old.get(field).len() {
            errors.push(new.forbidden(&format!("pod updates may not add or remove {field}")));
            return errors;
        }
    }
    validate_deadline(&new, &old, &mut errors);
    validate_tolerations(&new, &old, &mut errors);
    validate_gates(&new, &old, &mut errors);
    let is_gated = !old.get(pod_spec::SCHEDULING_GATES).is_empty();
    if is_gated {
        gated::validate(&new, &old, &mut errors);
    }
    let fixes_negative_grace = old.get(pod_spec::TERMINATION_GRACE_PERIOD_SECONDS) < 0
        && new.get(pod_spec::TERMINATION_GRACE_PERIOD_SECONDS) == 1;
    let changes_image = CONTAINER_LISTS
        .into_iter()
        .flat_map(|list| new.get(list).zip(old.get(list)))
        .any(|(new, old)| container::IMAGE.get(new) != container::IMAGE.get(old));
    let immutable_part = |spec: &PodSpec| {
        let mut spec = immutable_part(spec, changes_image);
        if is_gated {
            gated::remove(&mut spec);
        }
        if fixes_negative_grace {
            pod_spec::TERMINATION_GRACE_PERIOD_SECONDS.remove(&mut spec);
        }
        // Without its mutable parts, the affinity of a gated pod may be empty.
        if is_gated { without_zeros(POD_SPEC, spec.json()) } else { spec.into() }
    };
    let changed = changed_fields(&immutable_part(new.part()), &immutable_part(old.part()));
    if !changed.is_empty() {
        errors.push(new.forbidden(&format!("{FORBIDDEN}; changed: {}", changed.join(", "))));
    }
    errors
}

fn validate_deadline(new: &FieldRef<'_, PodSpec>, old: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    let new = new.at(pod_spec::ACTIVE_DEADLINE_SECONDS);
    let old = old.at(pod_spec::ACTIVE_DEADLINE_SECONDS);
    let Some(before) = old.int() else { return };
    if new.int().is_none_or(|after| after > before) {
        errors.push(new.invalid(&format!("must be less than or equal to previous value {before}")));
    }
}

/// Existing tolerations must stay; only their duration may change.
fn validate_tolerations(
    new: &FieldRef<'_, PodSpec>,
    old: &FieldRef<'_, PodSpec>,
    errors: &mut Vec<FieldError>,
) {
    let without_seconds = |toleration: &TolerationSpec| {
        let mut toleration = without_zeros("api.core.v1.Toleration", toleration.json()).into();
        toleration_spec::TOLERATION_SECONDS.remove(&mut toleration);
        Value::from(toleration)
    };
    let kept: HashSet<Value> = new.get(pod_spec::TOLERATIONS).map(without_seconds).collect();
    if old.get(pod_spec::TOLERATIONS).any(|toleration| !kept.contains(&without_seconds(toleration))) {
        let why = "existing toleration can not be modified except its tolerationSeconds";
        errors.push(new.at(pod_spec::TOLERATIONS).forbidden(why));
    }
}

/// Gates can only be removed.
fn validate_gates(new: &FieldRef<'_, PodSpec>, old: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    let before: HashSet<&str> =
        old.get(pod_spec::SCHEDULING_GATES).map(|gate| pod_scheduling_gate::NAME.get(gate)).collect();
    for gate in new.items(pod_spec::SCHEDULING_GATES) {
        let name = gate.at(pod_scheduling_gate::NAME);
        if !before.contains(name.text()) {
            let why = format!("only deletion is allowed, but found new scheduling gate '{}'", name.text());
            errors.push(name.forbidden(&why));
        }
    }
}

/// The immutable part of the spec.
fn immutable_part(spec: &PodSpec, changes_image: bool) -> PodSpec {
    let mut spec = spec.clone();
    pod_spec::ACTIVE_DEADLINE_SECONDS.remove(&mut spec);
    pod_spec::SCHEDULING_GATES.remove(&mut spec);
    pod_spec::TOLERATIONS.remove(&mut spec);
    for list in CONTAINER_LISTS {
        for container in list.items_mut(&mut spec) {
            container::IMAGE.remove(container);
            // The pull policy defaults from the image's tag.
            if changes_image {
                container::IMAGE_PULL_POLICY.remove(container);
            }
        }
    }
    spec
}

#[allow(clippy::disallowed_methods, reason = "compares all fields, whatever their names")]
fn changed_fields(new: &Value, old: &Value) -> Vec<String> {
    let mut names: Vec<&SmolStr> =
        [new, old].into_iter().filter_map(Value::as_object).flat_map(Map::keys).collect();
    names.sort();
    names.dedup();
    let schema = schema_table::get(POD_SPEC).expect("the table has the type");
    let changed =
        names.into_iter().filter(|name| !is_same_field(schema.field(name), new.get(name), old.get(name)));
    changed.map(|name| format!("spec.{name}")).collect()
}
