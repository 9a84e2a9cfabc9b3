//! Validates containers.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_kinds::strategy::pod_spec::PROBES;
use xebec_model::field::{Field, Text};
use xebec_model::{
    Container, MountPropagation, PodSpec, SecurityContext, VolumeMount, container, container_port, pod_spec,
    security_context, volume, volume_mount,
};

use super::volumes::validate_user;
use super::{env, probes, resources, restart};
use crate::field_ref::FieldRef;
use crate::kind_rules::volume_source::without_parent_steps;

/// Validates all containers of a pod spec. `volumes` are the names that mounts may refer to.
pub(super) fn validate(spec: &FieldRef<'_, PodSpec>, volumes: &BTreeSet<&str>, errors: &mut Vec<FieldError>) {
    spec.at(pod_spec::CONTAINERS).require_value(errors);
    let mut names = BTreeSet::new();
    let sources: BTreeMap<_, _> =
        spec.get(pod_spec::VOLUMES).map(|volume| (volume::NAME.get(volume), volume)).collect();
    for container in spec.items(pod_spec::INIT_CONTAINERS) {
        validate_container(&container, volumes, &mut names, errors);
        validate_init(&container, errors);
        env::validate_file_volumes(&sources, &container, errors);
    }
    for container in spec.items(pod_spec::CONTAINERS) {
        validate_container(&container, volumes, &mut names, errors);
        probes::validate_container(&container, errors);
        env::validate_file_volumes(&sources, &container, errors);
        restart::validate(&container, errors);
    }
}

/// An init container runs to completion, unless it is a sidecar.
fn validate_init(container: &FieldRef<'_, Container>, errors: &mut Vec<FieldError>) {
    restart::validate(container, errors);
    if container::is_sidecar(container.part()) {
        return probes::validate_container(container, errors);
    }
    let fields = PROBES.map(Field::untyped).into_iter().chain([container::LIFECYCLE.untyped()]);
    for field in fields.filter_map(|field| container.find(field)) {
        errors.push(field.forbidden("may not be set for init containers without restartPolicy=Always"));
    }
}

/// The rules for containers of every type. `names` collects the names that are taken.
pub(super) fn validate_container<'a>(
    container: &FieldRef<'a, Container>,
    volumes: &BTreeSet<&str>,
    names: &mut BTreeSet<&'a str>,
    errors: &mut Vec<FieldError>,
) {
    let name_field = container.at(container::NAME);
    name_field.require(name::dns_label, errors);
    if !name_field.text().is_empty() && !names.insert(name_field.text()) {
        errors.push(name_field.duplicate());
    }
    container.at(container::IMAGE).require_value(errors);
    container.at(container::IMAGE_PULL_POLICY).validate_choice(errors);
    container
        .at(container::TERMINATION_MESSAGE_POLICY)
        .validate_one_of(&["File", "FallbackToLogsOnError"], errors);
    validate_ports(container, errors);
    env::validate(container, errors);
    validate_mounts(container, volumes, errors);
    resources::validate(&container.at(container::RESOURCES), errors);
    validate_security_context(&container.at(container::SECURITY_CONTEXT), errors);
}

fn validate_security_context(context: &FieldRef<'_, SecurityContext>, errors: &mut Vec<FieldError>) {
    validate_user(&context.at(security_context::RUN_AS_USER), errors);
    validate_user(&context.at(security_context::RUN_AS_GROUP), errors);
    let allows_escalation = security_context::ALLOW_PRIVILEGE_ESCALATION.find(context.part());
    if context.get(security_context::PRIVILEGED) && allows_escalation == Some(false) {
        let why = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true";
        errors.push(context.invalid(why));
    }
}

/// A template may have a placeholder such as `" "`, which a webhook replaces.
pub(super) fn validate_image_of_pod(container: &FieldRef<'_, Container>, errors: &mut Vec<FieldError>) {
    let image = container.get(container::IMAGE);
    if image != image.trim() {
        errors.push(container.at(container::IMAGE).invalid("must not have leading or trailing whitespace"));
    }
}

fn validate_ports(container: &FieldRef<'_, Container>, errors: &mut Vec<FieldError>) {
    let mut names = BTreeSet::new();
    for port in container.items(container::PORTS) {
        let name_field = port.at(container_port::NAME);
        if !name_field.is_empty() {
            name_field.validate(name::port_name, errors);
            name_field.reject_duplicate(&mut names, errors);
        }
        let number = port.at(container_port::CONTAINER_PORT);
        match number.int() {
            None | Some(0) => errors.push(number.required("")),
            Some(_) => number.validate_port(errors),
        }
        if port.get(container_port::HOST_PORT) != 0 {
            port.at(container_port::HOST_PORT).validate_port(errors);
        }
        port.at(container_port::PROTOCOL).require_choice(errors);
    }
}

fn validate_mounts(
    container: &FieldRef<'_, Container>,
    volumes: &BTreeSet<&str>,
    errors: &mut Vec<FieldError>,
) {
    let mut paths = BTreeSet::new();
    for mount in container.items(container::VOLUME_MOUNTS) {
        let name_field = mount.at(volume_mount::NAME);
        if name_field.is_empty() {
            errors.push(name_field.required(""));
        } else if !volumes.contains(name_field.text()) {
            errors.push(name_field.not_found());
        }
        let path = mount.at(volume_mount::MOUNT_PATH);
        if path.is_empty() {
            errors.push(path.required(""));
        } else if !paths.insert(path.text()) {
            errors.push(path.invalid("must be unique"));
        }
        validate_sub_path(&mount.at(volume_mount::SUB_PATH), errors);
        let expression = mount.at(volume_mount::SUB_PATH_EXPR);
        if !expression.is_empty() && !mount.get(volume_mount::SUB_PATH).is_empty() {
            errors.push(expression.invalid("subPathExpr and subPath are mutually exclusive"));
        }
        validate_sub_path(&expression, errors);
        validate_mount_options(container, &mount, errors);
    }
}

fn validate_mount_options(
    container: &FieldRef<'_, Container>,
    mount: &FieldRef<'_, VolumeMount>,
    errors: &mut Vec<FieldError>,
) {
    let propagation = mount.at(volume_mount::MOUNT_PROPAGATION);
    propagation.validate_choice(errors);
    let is_privileged = container.get(container::security_context::PRIVILEGED);
    if propagation.is(MountPropagation::Bidirectional) && !is_privileged {
        let why = "Bidirectional mount propagation is available only to privileged containers";
        errors.push(propagation.forbidden(why));
    }
    let recursive = mount.at(volume_mount::RECURSIVE_READ_ONLY);
    recursive.validate_one_of(&["Disabled", "Enabled", "IfPossible"], errors);
    if matches!(recursive.text(), "Enabled" | "IfPossible") {
        if !mount.get(volume_mount::READ_ONLY) {
            errors.push(recursive.forbidden("may only be specified when readOnly is true"));
        }
        if !propagation.is_empty() && !propagation.is(MountPropagation::None) {
            let why = "may only be specified when mountPropagation is None or not specified";
            errors.push(recursive.forbidden(why));
        }
    }
    for option in mount.items(volume_mount::BIND_MOUNT_OPTIONS) {
        option.require_one_of(&["nodev", "noexec", "nosuid"], errors);
    }
}

/// Validates a relative path without `..`.
pub(super) fn validate_sub_path(path: &FieldRef<'_, Text>, errors: &mut Vec<FieldError>) {
    if path.text().starts_with('/') {
        errors.push(path.invalid("must be a relative path"));
    }
    path.validate(without_parent_steps, errors);
}
