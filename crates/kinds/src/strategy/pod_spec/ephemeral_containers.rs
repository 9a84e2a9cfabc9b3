//! Validates a write to `pods/ephemeralcontainers`: containers can only be added, and get no resources,
//! ports or probes.

use std::collections::{BTreeMap, BTreeSet};

use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_schema::equality::without_zeros;

use super::containers::validate_container;
use super::volumes::not_found;
use crate::field_ref::FieldRef;

const FORBIDDEN_FIELDS: [&str; 9] = [
    "ports",
    "resources",
    "resizePolicy",
    "restartPolicy",
    "restartPolicyRules",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle",
];

/// All violations of a write.
pub(in crate::strategy) fn validate(new: &Object, old: &Object) -> Vec<FieldError> {
    let (spec, old) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"));
    let list = spec.key("ephemeralContainers");
    let mut existing: BTreeMap<_, _> =
        old.items("ephemeralContainers").iter().map(|it| (it.text_of("name"), it.value)).collect();
    let (volumes, targets) = (names(&spec, &["volumes"]), names(&spec, &["initContainers", "containers"]));
    let mut taken = targets.iter().chain(existing.keys()).copied().collect();
    let forbidden = |name: &str, change: &str| {
        list.forbidden(&format!("existing ephemeral containers {name:?} may not be {change}"))
    };
    let normalized = |container| without_zeros("api.core.v1.EphemeralContainer", container);
    let mut errors = Vec::new();
    for container in list.elements() {
        let name = container.text_of("name");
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

fn validate_ephemeral(container: &FieldRef<'_>, targets: &BTreeSet<&str>, errors: &mut Vec<FieldError>) {
    let target = container.key("targetContainerName");
    if !target.is_empty() && !targets.contains(target.text()) {
        errors.push(not_found(&target));
    }
    let mounts = container.items("volumeMounts");
    let sub_paths = mounts.iter().flat_map(|mount| [mount.key("subPath"), mount.key("subPathExpr")]);
    let fields = FORBIDDEN_FIELDS.iter().map(|field| container.key(field)).chain(sub_paths);
    for field in fields.filter(|field| !field.is_empty()) {
        errors.push(field.forbidden("cannot be set for an Ephemeral Container"));
    }
}

fn names<'a>(spec: &FieldRef<'a>, lists: &[&str]) -> BTreeSet<&'a str> {
    lists.iter().flat_map(|list| spec.items(list)).map(|item| item.text_of("name")).collect()
}
