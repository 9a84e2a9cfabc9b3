//! Validates containers.

use std::collections::{BTreeMap, BTreeSet};

use xebec_api::error::FieldError;
use xebec_api::name;

use super::validate::validate_security_context;
use super::volumes::not_found;
use super::{env, probes, resources, restart};
use crate::field_ref::FieldRef;

/// Validates all containers of a pod spec. `volumes` are the names that mounts may refer to.
pub(super) fn validate(spec: &FieldRef<'_>, volumes: &BTreeSet<&str>, errors: &mut Vec<FieldError>) {
    if spec.items("containers").is_empty() {
        errors.push(spec.key("containers").required(""));
    }
    let mut names = BTreeSet::new();
    let sources: BTreeMap<_, _> =
        spec.items("volumes").into_iter().map(|volume| (volume.text_of("name"), volume)).collect();
    for container in spec.items("initContainers") {
        validate_container(&container, volumes, &mut names, errors);
        validate_init(&container, errors);
        env::validate_file_volumes(&sources, &container, errors);
    }
    for container in spec.items("containers") {
        validate_container(&container, volumes, &mut names, errors);
        probes::validate_container(&container, errors);
        env::validate_file_volumes(&sources, &container, errors);
        restart::validate(&container, errors);
    }
}

/// An init container runs to completion, unless it is a sidecar.
fn validate_init(container: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    restart::validate(container, errors);
    if container.text_of("restartPolicy") == "Always" {
        return probes::validate_container(container, errors);
    }
    for field in ["livenessProbe", "readinessProbe", "startupProbe", "lifecycle"] {
        let field = container.key(field);
        if field.is_set() {
            errors.push(field.forbidden("may not be set for init containers without restartPolicy=Always"));
        }
    }
}

/// The rules for containers of every type. `names` collects the names that are taken.
pub(super) fn validate_container<'a>(
    container: &FieldRef<'a>,
    volumes: &BTreeSet<&str>,
    names: &mut BTreeSet<&'a str>,
    errors: &mut Vec<FieldError>,
) {
    let name_field = container.key("name");
    name_field.require(name::dns_label, errors);
    if !name_field.text().is_empty() && !names.insert(name_field.text()) {
        errors.push(name_field.duplicate());
    }
    validate_image(&container.key("image"), errors);
    container.key("imagePullPolicy").validate_one_of(&["Always", "IfNotPresent", "Never"], errors);
    container.key("terminationMessagePolicy").validate_one_of(&["File", "FallbackToLogsOnError"], errors);
    validate_ports(container, errors);
    env::validate(container, errors);
    validate_mounts(container, volumes, errors);
    resources::validate(&container.key("resources"), errors);
    validate_security_context(&container.key("securityContext"), errors);
}

fn validate_image(image: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let text = image.text();
    if text.is_empty() {
        errors.push(image.required(""));
    } else if text != text.trim() {
        errors.push(image.invalid("must not have leading or trailing whitespace"));
    }
}

fn validate_ports(container: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let mut names = BTreeSet::new();
    for port in container.items("ports") {
        let name_field = port.key("name");
        if !name_field.is_empty() {
            name_field.validate(name::port_name, errors);
            if !names.insert(name_field.text()) {
                errors.push(name_field.duplicate());
            }
        }
        let number = port.key("containerPort");
        match number.int() {
            None | Some(0) => errors.push(number.required("")),
            Some(_) => number.validate_port(errors),
        }
        if port.key("hostPort").int() != Some(0) {
            port.key("hostPort").validate_port(errors);
        }
        port.key("protocol").require_one_of(&["SCTP", "TCP", "UDP"], errors);
    }
}

fn validate_mounts(container: &FieldRef<'_>, volumes: &BTreeSet<&str>, errors: &mut Vec<FieldError>) {
    let mut paths = BTreeSet::new();
    for mount in container.items("volumeMounts") {
        let name_field = mount.key("name");
        if name_field.is_empty() {
            errors.push(name_field.required(""));
        } else if !volumes.contains(name_field.text()) {
            errors.push(not_found(&name_field));
        }
        let path = mount.key("mountPath");
        if path.is_empty() {
            errors.push(path.required(""));
        } else if !paths.insert(path.text()) {
            errors.push(path.invalid("must be unique"));
        }
        validate_sub_path(&mount.key("subPath"), errors);
        let expression = mount.key("subPathExpr");
        if !expression.is_empty() && !mount.key("subPath").is_empty() {
            errors.push(expression.invalid("subPathExpr and subPath are mutually exclusive"));
        }
        validate_sub_path(&expression, errors);
        validate_mount_options(container, &mount, errors);
    }
}

fn validate_mount_options(container: &FieldRef<'_>, mount: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let propagation = mount.key("mountPropagation");
    propagation.validate_one_of(&["Bidirectional", "HostToContainer", "None"], errors);
    if propagation.text() == "Bidirectional" && !container.key("securityContext").key("privileged").is_true()
    {
        errors.push(
            propagation
                .forbidden("Bidirectional mount propagation is available only to privileged containers"),
        );
    }
    let recursive = mount.key("recursiveReadOnly");
    recursive.validate_one_of(&["Disabled", "Enabled", "IfPossible"], errors);
    if matches!(recursive.text(), "Enabled" | "IfPossible") {
        if !mount.key("readOnly").is_true() {
            errors.push(recursive.forbidden("may only be specified when readOnly is true"));
        }
        if !matches!(propagation.text(), "" | "None") {
            errors.push(
                recursive.forbidden("may only be specified when mountPropagation is None or not specified"),
            );
        }
    }
    for option in mount.items("bindMountOptions") {
        option.require_one_of(&["nodev", "noexec", "nosuid"], errors);
    }
}

/// Validates a relative path without `..`.
pub(super) fn validate_sub_path(path: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if path.text().starts_with('/') {
        errors.push(path.invalid("must be a relative path"));
    }
    if path.text().split('/').any(|part| part == "..") {
        errors.push(path.invalid("must not contain '..'"));
    }
}
