//! Warnings for pods and pod templates.

use std::collections::{BTreeMap, BTreeSet};

use xebec_api::name;

use super::{
    PodParts, address_form, byte_fractions, deprecated_labels, environment_vars, port_overlaps, volume_paths,
};
use crate::admission::pod_security::APP_ARMOR_PREFIX;
use crate::field_ref::FieldRef;

/// Deprecated annotations, and the fields that replace them.
const ANNOTATIONS: [(&str, &str); 4] = [
    ("scheduler.alpha.kubernetes.io/critical-pod", "priorityClassName"),
    ("security.alpha.kubernetes.io/sysctls", "sysctls"),
    ("security.alpha.kubernetes.io/unsafe-sysctls", "sysctls"),
    ("seccomp.security.alpha.kubernetes.io/pod", "seccompProfile"),
];
/// Deprecated annotations that end with a container name.
const CONTAINER_ANNOTATIONS: [(&str, &str); 2] = [
    ("container.seccomp.security.alpha.kubernetes.io/", "seccompProfile"),
    (APP_ARMOR_PREFIX, "appArmorProfile"),
];

pub(super) fn check(pod: &PodParts<'_>, warnings: &mut Vec<String>) {
    let spec = &pod.spec;
    check_annotations(pod, warnings);
    deprecated_labels::check_selector(&spec.key("nodeSelector"), warnings);
    check_affinity(&spec.key("affinity"), warnings);
    for constraint in spec.items("topologySpreadConstraints") {
        let key = constraint.key("topologyKey");
        deprecated_labels::check_label(&key.path, key.text(), warnings);
        check_label_selector(&constraint, warnings);
    }
    for volume in spec.items("volumes") {
        volume_paths::check(&volume, warnings);
        let claim = volume.key("ephemeral").key("volumeClaimTemplate").key("spec");
        byte_fractions::check_resources(&claim.key("resources"), warnings);
    }
    check_names(spec, warnings);
    byte_fractions::check_amounts(&spec.key("overhead"), None, warnings);
    byte_fractions::check_resources(&spec.key("resources"), warnings);
    let containers = containers(spec);
    for container in &containers {
        byte_fractions::check_resources(&container.key("resources"), warnings);
        environment_vars::check(container, warnings);
    }
    port_overlaps::check(&containers, warnings);
    let grace = spec.key("terminationGracePeriodSeconds");
    if grace.int().is_some_and(|seconds| seconds < 0) {
        warnings.push(format!("{}: a negative value is treated as 1", grace.path));
    }
    for server in spec.key("dnsConfig").items("nameservers") {
        address_form::check_address(&server, warnings);
    }
}

fn containers<'a>(spec: &FieldRef<'a>) -> Vec<FieldRef<'a>> {
    ["initContainers", "containers", "ephemeralContainers"]
        .into_iter()
        .flat_map(|list| spec.items(list))
        .collect()
}

/// An annotation is fine if the field is set too: it supports older clusters.
fn check_annotations(pod: &PodParts<'_>, warnings: &mut Vec<String>) {
    let security = pod.spec.key("securityContext");
    let containers: BTreeMap<&str, FieldRef<'_>> =
        containers(&pod.spec).into_iter().map(|container| (container.text_of("name"), container)).collect();
    for (name, annotation) in pod.metadata.key("annotations").entries() {
        let pod_match = ANNOTATIONS.iter().find(|(known, _)| *known == name).map(|(_, field)| (*field, ""));
        let container_match = || {
            CONTAINER_ANNOTATIONS.iter().find_map(|(start, field)| Some((*field, name.strip_prefix(start)?)))
        };
        let Some((field, container)) = pod_match.or_else(container_match) else { continue };
        let container_context = containers.get(container).map(|container| container.key("securityContext"));
        let has_field = |context: &FieldRef<'_>| context.key(field).is_set();
        if !has_field(&security) && !container_context.as_ref().is_some_and(has_field) {
            warnings.push(format!("{} is deprecated: use {field}", annotation.path));
        }
    }
}

fn check_affinity(affinity: &FieldRef<'_>, warnings: &mut Vec<String>) {
    const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
    const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";
    let nodes = affinity.key("nodeAffinity");
    let terms = nodes.key(REQUIRED).items("nodeSelectorTerms");
    let preferences: Vec<FieldRef<'_>> =
        nodes.items(PREFERRED).into_iter().map(|term| term.key("preference")).collect();
    let requested = preferences.iter().flat_map(|term| term.items("matchExpressions"));
    for value in requested.flat_map(|expression| expression.items("values")) {
        if name::label_value(value.text()).is_err() {
            warnings.push(format!("{}: no node has the label value {:?}", value.path, value.text()));
        }
    }
    for term in terms.into_iter().chain(preferences) {
        deprecated_labels::check_expressions(&term, "matchExpressions", warnings);
    }
    for kind in ["podAffinity", "podAntiAffinity"] {
        let pods = affinity.key(kind);
        let preferred = pods.items(PREFERRED).into_iter().map(|term| term.key("podAffinityTerm"));
        for term in pods.items(REQUIRED).into_iter().chain(preferred) {
            check_label_selector(&term, warnings);
        }
    }
}

fn check_label_selector(term: &FieldRef<'_>, warnings: &mut Vec<String>) {
    let selector = term.key("labelSelector");
    if !selector.is_set() {
        warnings.push(format!("{}: a missing selector matches no pods", selector.path));
    }
}

/// Checks `hostAliases` and `imagePullSecrets`, whose items are identified by one field.
fn check_names(spec: &FieldRef<'_>, warnings: &mut Vec<String>) {
    for (list, field) in [("hostAliases", "ip"), ("imagePullSecrets", "name")] {
        let mut names = BTreeSet::new();
        for item in spec.items(list) {
            let name = item.key(field);
            if name.text().is_empty() {
                warnings.push(format!("{} is empty", name.path));
            } else if !names.insert(name.text()) {
                warnings.push(format!(
                    "{}: {:?} is listed twice, and kubectl apply may drop one of them",
                    name.path,
                    name.text()
                ));
            }
            if field == "ip" {
                address_form::check_address(&name, warnings);
            }
        }
    }
}
