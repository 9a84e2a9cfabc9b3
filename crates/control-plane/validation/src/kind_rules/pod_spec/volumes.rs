//! Validates volumes.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_kinds::strategy::pod_spec::source_names;
use xebec_model::field::{Field, Integer, Json, Part, Text};
use xebec_model::{
    ConfigMapVolumeSource, DownwardApiVolumeFile, DownwardApiVolumeSource, HostPathVolumeSource, PodSpec,
    ProjectedVolumeSource, Volume, VolumeProjection, config_map_projection, config_map_volume_source,
    downward_api_volume_file, downward_api_volume_source, host_path_volume_source, key_to_path, pod_spec,
    projected_volume_source, secret_projection, secret_volume_source, service_account_token_projection,
    volume, volume_projection,
};

use super::certificate_projections::{validate_pod_certificate, validate_trust_bundle};
use super::containers::validate_sub_path;
use crate::field_ref::FieldRef;
use crate::kind_rules::{persistent_volume_claim, volume_source};

/// The sources that a projected volume may have.
const PROJECTED: [Field<VolumeProjection, Json>; 6] = [
    volume_projection::SECRET.untyped(),
    volume_projection::CONFIG_MAP.untyped(),
    volume_projection::DOWNWARD_API.untyped(),
    volume_projection::SERVICE_ACCOUNT_TOKEN.untyped(),
    volume_projection::CLUSTER_TRUST_BUNDLE.untyped(),
    volume_projection::POD_CERTIFICATE.untyped(),
];

/// Validates the volumes and returns their names, for the validation of mounts.
pub(super) fn validate<'a>(spec: &FieldRef<'a, PodSpec>, errors: &mut Vec<FieldError>) -> BTreeSet<&'a str> {
    let mut names = BTreeSet::new();
    for volume in spec.items(pod_spec::VOLUMES) {
        let name_field = volume.at(volume::NAME);
        name_field.require(name::dns_label, errors);
        if !name_field.text().is_empty() && !names.insert(name_field.text()) {
            errors.push(name_field.duplicate());
        }
        validate_source(&volume, errors);
    }
    names
}

fn validate_source(volume: &FieldRef<'_, Volume>, errors: &mut Vec<FieldError>) {
    let Some(kind) = volume_source::require_one(volume, source_names(volume.part()), errors) else { return };
    if kind == volume::HOST_PATH.name() {
        validate_host_path(&volume.at(volume::HOST_PATH), errors);
    } else if kind == volume::CONFIG_MAP.name() {
        validate_key_items(&volume.at(volume::CONFIG_MAP), config_map_volume_source::NAME, errors);
    } else if kind == volume::SECRET.name() {
        validate_key_items(&volume.at(volume::SECRET), secret_volume_source::SECRET_NAME, errors);
    } else if kind == volume::PERSISTENT_VOLUME_CLAIM.name() {
        volume.at(volume::persistent_volume_claim::CLAIM_NAME).require_value(errors);
    } else if kind == volume::EPHEMERAL.name() {
        persistent_volume_claim::validate_template(
            &volume.at(volume::ephemeral::VOLUME_CLAIM_TEMPLATE),
            errors,
        );
    } else if kind == volume::DOWNWARD_API.name() {
        let source = volume.at(volume::DOWNWARD_API);
        validate_default_access(&source.cast(), errors);
        validate_downward_items(&source, errors);
    } else if kind == volume::PROJECTED.name() {
        validate_projected(&volume.at(volume::PROJECTED), errors);
    }
}

fn validate_host_path(source: &FieldRef<'_, HostPathVolumeSource>, errors: &mut Vec<FieldError>) {
    source.at(host_path_volume_source::PATH).require(volume_source::without_parent_steps, errors);
    let kinds =
        ["BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket"];
    source.at(host_path_volume_source::TYPE).validate_one_of(&kinds, errors);
}

/// Validates a ConfigMap or a Secret as a source. They differ only in the field that has the `name`.
fn validate_key_items<S: 'static>(
    source: &FieldRef<'_, Part<S>>,
    name: Field<Part<S>, Text>,
    errors: &mut Vec<FieldError>,
) {
    source.at(name).require_value(errors);
    let source = source.cast::<ConfigMapVolumeSource>();
    validate_default_access(&source, errors);
    for item in source.items(config_map_volume_source::ITEMS) {
        item.at(key_to_path::KEY).require_value(errors);
        item.at(key_to_path::PATH).require_value(errors);
        validate_local_path(&item.at(key_to_path::PATH), errors);
        validate_mode(&item.at(key_to_path::MODE), errors);
        validate_user(&item.at(key_to_path::USER), errors);
    }
}

/// As in Kubernetes, errors about an item name the source.
fn validate_downward_items(source: &FieldRef<'_, DownwardApiVolumeSource>, errors: &mut Vec<FieldError>) {
    for item in source.items(downward_api_volume_source::ITEMS) {
        let item = FieldRef::<DownwardApiVolumeFile>::new(source.path.clone(), Some(item.value));
        let path = item.at(downward_api_volume_file::PATH);
        path.require_value(errors);
        validate_local_path(&path, errors);
        match (
            item.has(downward_api_volume_file::FIELD_REF),
            item.has(downward_api_volume_file::RESOURCE_FIELD_REF),
        ) {
            (true, true) => {
                // Kubernetes shows this word instead of the value.
                let why = "fieldRef and resourceFieldRef can not be specified simultaneously";
                let message = format!("Invalid value: \"resource\": {why}");
                errors.push(FieldError::invalid(&item.path, message));
            }
            (false, false) => errors.push(item.required("one of fieldRef and resourceFieldRef is required")),
            _ => {}
        }
        validate_mode(&item.at(downward_api_volume_file::MODE), errors);
        validate_user(&item.at(downward_api_volume_file::USER), errors);
    }
}

fn validate_projected(volume: &FieldRef<'_, ProjectedVolumeSource>, errors: &mut Vec<FieldError>) {
    validate_default_access(&volume.cast(), errors);
    for source in volume.items(projected_volume_source::SOURCES) {
        if let Some(secret) = source.find(volume_projection::SECRET) {
            validate_key_items(&secret, secret_projection::NAME, errors);
        }
        if let Some(config_map) = source.find(volume_projection::CONFIG_MAP) {
            validate_key_items(&config_map, config_map_projection::NAME, errors);
        }
        if let Some(downward) = source.find(volume_projection::DOWNWARD_API) {
            validate_downward_items(&downward.cast(), errors);
        }
        if let Some(token) = source.find(volume_projection::SERVICE_ACCOUNT_TOKEN) {
            // As in Kubernetes, the error names the volume and not the source.
            let path = FieldRef::new(
                volume.path.field(service_account_token_projection::PATH.path()),
                service_account_token_projection::PATH.json(token.part()),
            );
            path.require_value(errors);
            validate_local_path(&path, errors);
            validate_user(&token.at(service_account_token_projection::USER), errors);
        }
        if let Some(bundle) = source.find(volume_projection::CLUSTER_TRUST_BUNDLE) {
            validate_trust_bundle(&bundle, errors);
        }
        if let Some(certificate) = source.find(volume_projection::POD_CERTIFICATE) {
            validate_pod_certificate(&certificate, errors);
        }
        if PROJECTED.into_iter().filter(|kind| source.has(*kind)).count() > 1 {
            errors.push(source.forbidden("may not specify more than 1 volume type per source"));
        }
    }
}

/// Validates the path of a file in a volume. It must not collide with the agent's own files.
pub(super) fn validate_local_path(path: &FieldRef<'_, Text>, errors: &mut Vec<FieldError>) {
    validate_sub_path(path, errors);
    // The other rule has already reported a `..` segment.
    if path.text().starts_with("..") && !path.text().starts_with("../") {
        errors.push(path.invalid("must not start with '..'"));
    }
}

/// These fields are the same in all sources that write files.
fn validate_default_access(volume: &FieldRef<'_, ConfigMapVolumeSource>, errors: &mut Vec<FieldError>) {
    validate_mode(&volume.at(config_map_volume_source::DEFAULT_MODE), errors);
    validate_user(&volume.at(config_map_volume_source::DEFAULT_USER), errors);
}

/// Validates the ID of a user or a group.
pub(super) fn validate_user(user: &FieldRef<'_, Integer>, errors: &mut Vec<FieldError>) {
    user.validate_between(0, i32::MAX.into(), errors);
}

fn validate_mode(mode: &FieldRef<'_, Integer>, errors: &mut Vec<FieldError>) {
    if mode.int().is_some_and(|bits| !(0..=0o777).contains(&bits)) {
        let why = "must be a number between 0 and 0777 (octal), both inclusive";
        errors.push(mode.invalid(why));
    }
}
