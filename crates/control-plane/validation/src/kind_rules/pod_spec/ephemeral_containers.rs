//! Validates a write to `pods/ephemeralcontainers`: containers can only be added, and get no resources,
//! ports or probes.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Json};
use xebec_model::{Container, container, pod, volume, volume_mount};
use xebec_schema::equality::without_zeros;

use super::containers::validate_container;
use crate::field_ref::FieldRef;

const FORBIDDEN_FIELDS: [Field<Container, Json>; 9] = [
    container::PORTS.untyped(),
    container::RESOURCES.untyped(),
    container::RESIZE_POLICY.untyped(),
    container::RESTART_POLICY.untyped(),
    container::RESTART_POLICY_RULES.untyped(),
    container::LIVENESS_PROBE.untyped(),
    container::READINESS_PROBE.untyped(),
    container::STARTUP_PROBE.untyped(),
    container::LIFECYCLE.untyped(),
];

/// All violations of a write.
pub(in crate::kind_rules) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let list = FieldRef::in_object(new, pod::spec::EPHEMERAL_CONTAINERS);
    let stored = pod::spec::EPHEMERAL_CONTAINERS.get(old);
    let mut existing: BTreeMap<_, _> = stored.map(|it| (container::NAME.get(it), it.json())).collect();
    let volumes = pod::spec::VOLUMES.get(new).map(|it| volume::NAME.get(it)).collect();
    let targets: BTreeSet<_> = pod::regular_containers(new).map(|it| container::NAME.get(it)).collect();
    let mut taken = targets.iter().chain(existing.keys()).copied().collect();
    let forbidden = |name: &str, change: &str| {
        list.forbidden(&format!("existing ephemeral containers {name:?} may not be {change}"))
    };
    let normalized = |container| without_zeros("api.core.v1.EphemeralContainer", container);
    let mut errors = Vec::new();
    for container in list.elements() {
        let name = container.get(container::NAME);
        match existing.remove(name) {
            Some(before) if normalized(before) == normalized(container.value) => {}
            Some(_) => errors.push(forbidden(name, "changed")),
            None => {
                validate_container(&container, &volumes, &mut taken, &mut errors);
                validate_ephemeral(&container, &targets, &mut errors);
            }
        }
    }
    errors.extend(existing.keys().map(|name| forbidden(name, "removed")));
    errors
}

fn validate_ephemeral(
    container: &FieldRef<'_, Container>,
    targets: &BTreeSet<&str>,
    errors: &mut Vec<FieldError>,
) {
    let target = container.at(container::TARGET_CONTAINER_NAME);
    if !target.is_empty() && !targets.contains(target.text()) {
        errors.push(target.not_found());
    }
    let mounts = container.items(container::VOLUME_MOUNTS);
    let sub_path_fields = [volume_mount::SUB_PATH.untyped(), volume_mount::SUB_PATH_EXPR.untyped()];
    let sub_paths = mounts.iter().flat_map(|mount| sub_path_fields.map(|field| mount.at(field)));
    let fields = FORBIDDEN_FIELDS.into_iter().map(|field| container.at(field)).chain(sub_paths);
    for field in fields.filter(|field| !field.is_empty()) {
        errors.push(field.forbidden("cannot be set for an Ephemeral Container"));
    }
}
