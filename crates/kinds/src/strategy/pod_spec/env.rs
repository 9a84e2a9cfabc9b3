//! Validates environment variables.

use std::collections::BTreeMap;

use xebec_api::error::FieldError;
use xebec_api::name;

use super::containers::validate_sub_path;
use super::volumes::not_found;
use crate::field_ref::FieldRef;

const SOURCES: [&str; 5] = ["fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef"];
const FIELDS: [&str; 9] = [
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];
const RESOURCES: [&str; 6] = [
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];

/// Validates `env` and `envFrom` of a container.
pub(super) fn validate(container: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    for variable in container.items("env") {
        variable.key("name").require(name::env_name, errors);
        let from = variable.key("valueFrom");
        if from.is_set() {
            validate_value_from(&variable, &from, errors);
        }
    }
    for source in container.items("envFrom") {
        validate_env_from(&source, errors);
    }
}

fn validate_value_from(variable: &FieldRef<'_>, from: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let given: Vec<&str> = SOURCES.into_iter().filter(|source| from.key(source).is_set()).collect();
    match given.as_slice() {
        [] => errors.push(from.invalid(
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`",
        )),
        [_] if !variable.text_of("value").is_empty() => {
            errors.push(from.invalid("may not be specified when `value` is not empty"));
        }
        [_] => {}
        _ => errors.push(from.invalid("may not have more than one field specified at a time")),
    }
    for source in given {
        let reference = from.key(source);
        match source {
            "fieldRef" => validate_field_ref(&reference, errors),
            "resourceFieldRef" => validate_resource_ref(&reference, errors),
            "configMapKeyRef" | "secretKeyRef" => validate_key_ref(&reference, errors),
            _ => validate_file_ref(&reference, errors),
        }
    }
}

fn validate_file_ref(reference: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    reference.key("key").require(name::env_name, errors);
    reference.key("volumeName").require(name::dns_label, errors);
    let path = reference.key("path");
    if path.is_empty() {
        errors.push(path.required(""));
    }
    validate_sub_path(&path, errors);
}

/// Validates that each `fileKeyRef` of a container names an `emptyDir` of the pod.
pub(super) fn validate_file_volumes(
    volumes: &BTreeMap<&str, FieldRef<'_>>,
    container: &FieldRef<'_>,
    errors: &mut Vec<FieldError>,
) {
    let references = container.items("env").into_iter().map(|variable| variable.key("valueFrom"));
    let names = references.filter(FieldRef::is_set).map(|from| from.key("fileKeyRef").key("volumeName"));
    for name in names.filter(|name| !name.is_empty()) {
        match volumes.get(name.text()) {
            None => errors.push(not_found(&name)),
            Some(volume) if volume.key("emptyDir").is_set() => {}
            Some(_) => errors.push(name.invalid("referenced volume must be of type emptyDir")),
        }
    }
}

fn validate_field_ref(reference: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let path = reference.key("fieldPath");
    let subscripted = ["metadata.labels['", "metadata.annotations['"]
        .iter()
        .any(|prefix| path.text().starts_with(prefix) && path.text().ends_with("']"));
    if path.is_empty() {
        errors.push(path.required(""));
    } else if !subscripted && !FIELDS.contains(&path.text()) {
        errors.push(path.not_supported(&FIELDS));
    }
}

fn validate_resource_ref(reference: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let resource = reference.key("resource");
    let is_huge_pages = resource.text().contains(".hugepages-");
    if resource.is_empty() {
        errors.push(resource.required(""));
    } else if !is_huge_pages && !RESOURCES.contains(&resource.text()) {
        errors.push(resource.not_supported(&RESOURCES));
    }
}

fn validate_key_ref(reference: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    reference.key("name").require(name::dns_subdomain, errors);
    reference.key("key").require(name::config_key, errors);
}

fn validate_env_from(source: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let prefix = source.key("prefix");
    if !prefix.is_empty() {
        prefix.validate(name::env_name, errors);
    }
    let given: Vec<FieldRef<'_>> = ["configMapRef", "secretRef"]
        .map(|kind| source.key(kind))
        .into_iter()
        .filter(FieldRef::is_set)
        .collect();
    match given.as_slice() {
        [] => errors.push(source.invalid("must specify one of: `configMapRef` or `secretRef`")),
        [one] => one.key("name").require(name::dns_subdomain, errors),
        _ => errors.push(source.invalid("may not have more than one field specified at a time")),
    }
}
