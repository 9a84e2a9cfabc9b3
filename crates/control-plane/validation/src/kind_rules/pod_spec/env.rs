//! Validates environment variables.

use std::collections::BTreeMap;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::field::{Field, Json};
use xebec_model::{
    ConfigMapKeySelector, Container, EnvFromSource, EnvVar, EnvVarSource, FileKeySelector,
    ObjectFieldSelector, ResourceFieldSelector, Volume, config_map_key_selector, container, env_from_source,
    env_var, env_var_source, file_key_selector, object_field_selector, resource_field_selector, volume,
};

use crate::field_ref::FieldRef;
use crate::kind_rules::volume_source::without_parent_steps;

const SOURCES: [Field<EnvVarSource, Json>; 5] = [
    env_var_source::FIELD_REF.untyped(),
    env_var_source::RESOURCE_FIELD_REF.untyped(),
    env_var_source::CONFIG_MAP_KEY_REF.untyped(),
    env_var_source::SECRET_KEY_REF.untyped(),
    env_var_source::FILE_KEY_REF.untyped(),
];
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
pub(super) fn validate(container: &FieldRef<'_, Container>, errors: &mut Vec<FieldError>) {
    for variable in container.items(container::ENV) {
        variable.at(env_var::NAME).require(name::env_name, errors);
        if let Some(from) = variable.find(env_var::VALUE_FROM) {
            validate_value_from(&variable, &from, errors);
        }
    }
    for source in container.items(container::ENV_FROM) {
        validate_env_from(&source, errors);
    }
}

fn validate_value_from(
    variable: &FieldRef<'_, EnvVar>,
    from: &FieldRef<'_, EnvVarSource>,
    errors: &mut Vec<FieldError>,
) {
    match SOURCES.into_iter().filter(|source| from.has(*source)).count() {
        0 => errors.push(from.invalid(
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`",
        )),
        1 if !variable.get(env_var::VALUE).is_empty() => {
            errors.push(from.invalid("may not be specified when `value` is not empty"));
        }
        1 => {}
        _ => errors.push(from.invalid("may not have more than one field specified at a time")),
    }
    if let Some(reference) = from.find(env_var_source::FIELD_REF) {
        validate_field_ref(&reference, errors);
    }
    if let Some(reference) = from.find(env_var_source::RESOURCE_FIELD_REF) {
        validate_resource_ref(&reference, errors);
    }
    if let Some(reference) = from.find(env_var_source::CONFIG_MAP_KEY_REF) {
        validate_key_ref(&reference, errors);
    }
    if let Some(reference) = from.find(env_var_source::SECRET_KEY_REF) {
        validate_key_ref(&reference.cast(), errors);
    }
    if let Some(reference) = from.find(env_var_source::FILE_KEY_REF) {
        validate_file_ref(&reference, errors);
    }
}

fn validate_file_ref(reference: &FieldRef<'_, FileKeySelector>, errors: &mut Vec<FieldError>) {
    reference.at(file_key_selector::KEY).require(name::env_name, errors);
    reference.at(file_key_selector::VOLUME_NAME).require(name::dns_label, errors);
    let path = reference.at(file_key_selector::PATH);
    path.require_value(errors);
    // The node reads an absolute path from the root of the volume too.
    path.validate(without_parent_steps, errors);
}

/// Validates that each `fileKeyRef` of a container names an `emptyDir` of the pod.
pub(super) fn validate_file_volumes(
    volumes: &BTreeMap<&str, &Volume>,
    container: &FieldRef<'_, Container>,
    errors: &mut Vec<FieldError>,
) {
    let variables = container.items(container::ENV);
    let names =
        variables.iter().filter_map(|variable| variable.find(env_var::value_from::file_key_ref::VOLUME_NAME));
    for name in names.filter(|name| !name.is_empty()) {
        match volumes.get(name.text()) {
            None => errors.push(name.not_found()),
            Some(volume) if volume::EMPTY_DIR.is_set(volume) => {}
            Some(_) => errors.push(name.invalid("referenced volume must be of type emptyDir")),
        }
    }
}

fn validate_field_ref(reference: &FieldRef<'_, ObjectFieldSelector>, errors: &mut Vec<FieldError>) {
    let path = reference.at(object_field_selector::FIELD_PATH);
    let subscripted = ["metadata.labels['", "metadata.annotations['"]
        .iter()
        .any(|prefix| path.text().starts_with(prefix) && path.text().ends_with("']"));
    if !subscripted {
        path.require_one_of(&FIELDS, errors);
    }
}

pub(crate) fn validate_resource_ref(
    reference: &FieldRef<'_, ResourceFieldSelector>,
    errors: &mut Vec<FieldError>,
) {
    let resource = reference.at(resource_field_selector::RESOURCE);
    let is_huge_pages = resource.text().contains(".hugepages-");
    if !is_huge_pages {
        resource.require_one_of(&RESOURCES, errors);
    }
}

fn validate_key_ref(reference: &FieldRef<'_, ConfigMapKeySelector>, errors: &mut Vec<FieldError>) {
    reference.at(config_map_key_selector::NAME).require(name::dns_subdomain, errors);
    reference.at(config_map_key_selector::KEY).require(name::config_key, errors);
}

fn validate_env_from(source: &FieldRef<'_, EnvFromSource>, errors: &mut Vec<FieldError>) {
    source.at(env_from_source::PREFIX).validate_unless_empty(name::env_name, errors);
    match (source.has(env_from_source::CONFIG_MAP_REF), source.has(env_from_source::SECRET_REF)) {
        (false, false) => errors.push(source.invalid("must specify one of: `configMapRef` or `secretRef`")),
        (true, false) => {
            source.at(env_from_source::config_map_ref::NAME).require(name::dns_subdomain, errors)
        }
        (false, true) => source.at(env_from_source::secret_ref::NAME).require(name::dns_subdomain, errors),
        (true, true) => errors.push(source.invalid("may not have more than one field specified at a time")),
    }
}
