//! What a pod's containers refer to: its claims, volumes, fields and grace period.

use std::collections::{BTreeSet, HashMap, HashSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::resources::HUGE_PAGES_PREFIX;
use xebec_model::{
    Container, ObjectFieldSelector, PodSpec, ResourceFieldSelector, container, container_claim,
    container_resize_policy, object_field_selector, persistent_volume_claim_template, pod_resource_claim,
    pod_spec, resource_field_selector, stateful_set, volume, volume_device, volume_mount,
};

use crate::field_ref::FieldRef;
use crate::kind_rules::pod_spec::{validate_resize_policies, validate_resource_ref};
use crate::type_rules::formats::is_never_overcommitted;

const CPU_DIVISORS: &[&str] = &["1m", "1"];
const BYTE_DIVISORS: &[&str] =
    &["1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"];

/// The containers of all three lists.
pub(super) fn all<'a>(spec: &FieldRef<'a, PodSpec>) -> Vec<FieldRef<'a, Container>> {
    let lists = [pod_spec::INIT_CONTAINERS, pod_spec::CONTAINERS, pod_spec::EPHEMERAL_CONTAINERS];
    lists.into_iter().flat_map(|list| spec.items(list)).collect()
}

pub(super) fn check(
    spec: &FieldRef<'_, PodSpec>,
    containers: &[FieldRef<'_, Container>],
    object: &Object,
    errors: &mut Vec<FieldError>,
) {
    let claims: HashSet<_> =
        spec.get(pod_spec::RESOURCE_CLAIMS).map(|claim| pod_resource_claim::NAME.get(claim)).collect();
    let volumes = volumes_by_name(spec.part(), object);
    for container in containers {
        let used = container
            .items(container::resources::CLAIMS)
            .into_iter()
            .map(|claim| claim.at(container_claim::NAME));
        errors.extend(
            used.filter(|name| !claims.contains(name.text()))
                .map(|name| name.invalid("must be one of the names in the pod's resourceClaims")),
        );
        check_devices(container, &volumes, errors);
        check_limits(container, errors);
        check_sleep(container, spec.get(pod_spec::TERMINATION_GRACE_PERIOD_SECONDS), errors);
        validate_resize_policies(
            &container.items(container::RESIZE_POLICY),
            pod_spec::RESTART_POLICY.find(spec.part()),
            errors,
        );
    }
    let run_once =
        spec.items(pod_spec::INIT_CONTAINERS).into_iter().filter(|init| !container::is_sidecar(init.part()));
    for policy in run_once.flat_map(|init| init.items(container::RESIZE_POLICY)) {
        let restart = policy.at(container_resize_policy::RESTART_POLICY);
        if restart.text() == "RestartContainer" {
            errors.push(
                restart.invalid("must not be set to 'RestartContainer' for non-sidecar initContainers"),
            );
        }
    }
}

/// For each volume, whether it comes from a claim. A StatefulSet adds one for each of its claim templates.
fn volumes_by_name<'a>(spec: &'a PodSpec, object: &'a Object) -> HashMap<&'a str, bool> {
    let is_claim = |it| volume::PERSISTENT_VOLUME_CLAIM.is_set(it) || volume::EPHEMERAL.is_set(it);
    let own = pod_spec::VOLUMES.get(spec).map(|it| (volume::NAME.get(it), is_claim(it)));
    let templates = stateful_set::spec::VOLUME_CLAIM_TEMPLATES.get(object);
    own.chain(templates.map(|it| (persistent_volume_claim_template::metadata::NAME.get(it), true))).collect()
}

fn check_devices(
    container: &FieldRef<'_, Container>,
    volumes: &HashMap<&str, bool>,
    errors: &mut Vec<FieldError>,
) {
    let Some(devices) = container.find(container::VOLUME_DEVICES) else { return };
    let mounts = container.get(container::VOLUME_MOUNTS);
    let mounted: HashSet<_> = mounts.clone().map(|mount| volume_mount::NAME.get(mount)).collect();
    let mut paths: BTreeSet<_> = mounts.map(|mount| volume_mount::MOUNT_PATH.get(mount)).collect();
    for device in devices.elements() {
        let name = device.at(volume_device::NAME);
        match volumes.get(name.text()) {
            None => errors.push(name.not_found()),
            Some(false) => errors.push(name.invalid(
                "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode",
            )),
            Some(true) if mounted.contains(name.text()) => {
                errors.push(name.invalid("must not already exist in volumeMounts"))
            }
            Some(true) => {}
        }
        device.at(volume_device::DEVICE_PATH).reject_duplicate(&mut paths, errors);
    }
}

fn check_limits(container: &FieldRef<'_, Container>, errors: &mut Vec<FieldError>) {
    let requests = container.get(container::resources::REQUESTS);
    let limits = container.get(container::resources::LIMITS);
    for resource in requests.keys().filter(|name| is_never_overcommitted(name) && !limits.contains_key(name))
    {
        errors.push(
            container
                .at(container::resources::LIMITS)
                .key(resource)
                .required("Limit must be set for non overcommitable resources"),
        );
    }
    let names = || requests.keys().chain(limits.keys());
    if names().any(|name| name.starts_with(HUGE_PAGES_PREFIX))
        && !names().any(|name| matches!(name, "cpu" | "memory"))
    {
        errors.push(container.at(container::RESOURCES).forbidden("HugePages require cpu or memory"));
    }
}

fn check_sleep(container: &FieldRef<'_, Container>, grace_seconds: i64, errors: &mut Vec<FieldError>) {
    for hook in
        [container::lifecycle::post_start::sleep::SECONDS, container::lifecycle::pre_stop::sleep::SECONDS]
    {
        if let Some(seconds) = container.find(hook)
            && seconds.int() > Some(grace_seconds)
        {
            errors.push(seconds.invalid(&format!(
                "must be non-negative and less than terminationGracePeriodSeconds ({grace_seconds})"
            )));
        }
    }
}

/// Splits `metadata.labels['app']` into the map and the key.
pub(super) fn split_subscript(path: &str) -> Option<(&str, &str)> {
    path.strip_suffix("']")?.split_once("['")
}

pub(super) fn check_field_key(selector: &FieldRef<'_, ObjectFieldSelector>, errors: &mut Vec<FieldError>) {
    let key_rule = |path: &str| match split_subscript(path) {
        Some(("metadata.labels", key)) => name::qualified(key),
        Some(("metadata.annotations", key)) => name::qualified(&key.to_lowercase()),
        Some(_) => Err("does not support subscript".to_owned()),
        None => Ok(()),
    };
    selector.at(object_field_selector::FIELD_PATH).validate(key_rule, errors);
}

pub(super) fn check_resource_field(
    selector: &FieldRef<'_, ResourceFieldSelector>,
    errors: &mut Vec<FieldError>,
) {
    validate_resource_ref(selector, errors);
    let is_cpu = selector.get(resource_field_selector::RESOURCE).ends_with(".cpu");
    selector
        .at(resource_field_selector::DIVISOR)
        .validate_one_of(if is_cpu { CPU_DIVISORS } else { BYTE_DIVISORS }, errors);
}
