//! Validates volumes.

use std::collections::BTreeSet;

use xebec_api::error::FieldError;
use xebec_api::name;

use super::certificate_projections::{validate_pod_certificate, validate_trust_bundle};
use super::containers::validate_sub_path;
use crate::field_ref::FieldRef;
use crate::strategy::persistent_volume_claim;

/// The sources that a projected volume may have.
const PROJECTED: [&str; 6] =
    ["secret", "configMap", "downwardAPI", "serviceAccountToken", "clusterTrustBundle", "podCertificate"];

/// Validates the volumes and returns their names, for the validation of mounts.
pub(super) fn validate<'a>(spec: &FieldRef<'a>, errors: &mut Vec<FieldError>) -> BTreeSet<&'a str> {
    let mut names = BTreeSet::new();
    for volume in spec.items("volumes") {
        let name_field = volume.key("name");
        name_field.require(name::dns_label, errors);
        if !name_field.text().is_empty() && !names.insert(name_field.text()) {
            errors.push(name_field.duplicate());
        }
        validate_source(&volume, errors);
    }
    names
}

fn validate_source(volume: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let sources: Vec<(&str, FieldRef<'_>)> = volume
        .map()
        .into_iter()
        .flat_map(|map| map.keys())
        .filter(|key| *key != "name")
        .map(|key| (key.as_str(), volume.key(key)))
        .collect();
    if sources.is_empty() {
        errors.push(volume.required("must specify a volume type"));
    }
    for (_, extra) in sources.iter().skip(1) {
        errors.push(extra.forbidden("may not specify more than 1 volume type"));
    }
    let Some((kind, source)) = sources.first() else { return };
    match *kind {
        "hostPath" => validate_host_path(source, errors),
        "configMap" => validate_key_items(source, "name", errors),
        "secret" => validate_key_items(source, "secretName", errors),
        "persistentVolumeClaim" => require_non_empty(&source.key("claimName"), errors),
        "ephemeral" => persistent_volume_claim::validate_template(&source.key("volumeClaimTemplate"), errors),
        "downwardAPI" => {
            validate_default_access(source, errors);
            validate_downward_items(source, errors);
        }
        "projected" => validate_projected(source, errors),
        "emptyDir" => validate_medium(&source.key("medium"), errors),
        _ => {}
    }
}

pub(super) fn require_non_empty(field: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if field.is_empty() {
        errors.push(field.required(""));
    }
}

/// Huge pages may have a size, as in `HugePages-2Mi`.
fn validate_medium(medium: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if !medium.text().starts_with("HugePages-") {
        medium.validate_one_of(&["HugePages", "Memory"], errors);
    }
}

fn validate_host_path(source: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let path = source.key("path");
    if path.is_empty() {
        errors.push(path.required(""));
    } else if path.text().split('/').any(|part| part == "..") {
        errors.push(path.invalid("must not contain '..'"));
    }
    let kinds =
        ["BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket"];
    source.key("type").validate_one_of(&kinds, errors);
}

fn validate_key_items(source: &FieldRef<'_>, name_field: &str, errors: &mut Vec<FieldError>) {
    require_non_empty(&source.key(name_field), errors);
    validate_default_access(source, errors);
    for item in source.items("items") {
        require_non_empty(&item.key("key"), errors);
        require_non_empty(&item.key("path"), errors);
        validate_local_path(&item.key("path"), errors);
        validate_mode(&item.key("mode"), errors);
        validate_user(&item.key("user"), errors);
    }
}

/// As in Kubernetes, errors about an item name the source.
fn validate_downward_items(source: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    for item in source.items("items") {
        let item = <FieldRef>::new(source.path.clone(), Some(item.value));
        let path = item.key("path");
        require_non_empty(&path, errors);
        validate_local_path(&path, errors);
        match (item.key("fieldRef").is_set(), item.key("resourceFieldRef").is_set()) {
            (true, true) => {
                // Kubernetes shows this word instead of the value.
                let why = "fieldRef and resourceFieldRef can not be specified simultaneously";
                let message = format!("Invalid value: \"resource\": {why}");
                errors.push(FieldError::invalid(item.path.clone(), message));
            }
            (false, false) => errors.push(item.required("one of fieldRef and resourceFieldRef is required")),
            _ => {}
        }
        validate_mode(&item.key("mode"), errors);
        validate_user(&item.key("user"), errors);
    }
}

fn validate_projected(volume: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    validate_default_access(volume, errors);
    for source in volume.items("sources") {
        for kind in ["secret", "configMap"] {
            let projection = source.key(kind);
            if projection.is_set() {
                validate_key_items(&projection, "name", errors);
            }
        }
        validate_downward_items(&source.key("downwardAPI"), errors);
        let token = source.key("serviceAccountToken");
        if token.is_set() {
            // As in Kubernetes, the error names the volume and not the source.
            let path = <FieldRef>::new(volume.key("path").path, Some(token.key("path").value));
            require_non_empty(&path, errors);
            validate_local_path(&path, errors);
            validate_user(&token.key("user"), errors);
        }
        if source.key("clusterTrustBundle").is_set() {
            validate_trust_bundle(&source.key("clusterTrustBundle"), errors);
        }
        if source.key("podCertificate").is_set() {
            validate_pod_certificate(&source.key("podCertificate"), errors);
        }
        if PROJECTED.into_iter().filter(|kind| source.key(kind).is_set()).count() > 1 {
            errors.push(source.forbidden("may not specify more than 1 volume type per source"));
        }
    }
}

/// Validates the path of a file in a volume. It must not collide with the agent's own files.
pub(super) fn validate_local_path(path: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    validate_sub_path(path, errors);
    // The other rule has already reported a `..` segment.
    if path.text().starts_with("..") && !path.text().starts_with("../") {
        errors.push(path.invalid("must not start with '..'"));
    }
}

fn validate_default_access(volume: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    validate_mode(&volume.key("defaultMode"), errors);
    validate_user(&volume.key("defaultUser"), errors);
}

/// Validates the owner of a file.
pub(super) fn validate_user(user: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if user.int().is_some_and(|id| id < 0 || id > i32::MAX.into()) {
        errors.push(user.invalid("must be between 0 and 2147483647, inclusive"));
    }
}

fn validate_mode(mode: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if mode.int().is_some_and(|bits| !(0..=0o777).contains(&bits)) {
        let why = "must be a number between 0 and 0777 (octal), both inclusive";
        errors.push(mode.invalid(why));
    }
}

/// The error for a reference to something that does not exist.
pub(super) fn not_found(field: &FieldRef<'_>) -> FieldError {
    FieldError::new("FieldValueNotFound", field.path.clone(), format!("Not found: {}", field.value))
}
