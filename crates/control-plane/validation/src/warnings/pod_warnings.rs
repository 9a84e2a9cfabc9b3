//! Warnings for pods and pod templates.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::name;
use xebec_model::field::{Json, Map, Text};
use xebec_model::node_affinity_spec::{
    PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as PREFERRED_NODES,
    REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as REQUIRED_NODES,
};
use xebec_model::pod_affinity::{
    PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as PREFERRED_PODS,
    REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as REQUIRED_PODS,
};
use xebec_model::{
    Affinity, Container, LabelSelectorSpec, PodSpec, affinity, container, host_alias, local_object_reference,
    node_selector, node_selector_requirement, node_selector_term, object_meta, pod_affinity_term,
    pod_security_context, pod_spec, preferred_scheduling_term, security_context, topology_spread_constraint,
    volume, weighted_pod_affinity_term,
};

use super::{
    PodParts, address_form, byte_fractions, deprecated_labels, environment_vars, port_overlaps, volume_paths,
};
use crate::admission::pod_security::APP_ARMOR_PREFIX;
use crate::field_ref::FieldRef;

/// Deprecated annotations, and the fields that replace them.
const ANNOTATIONS: [(&str, &str); 4] = [
    ("scheduler.alpha.kubernetes.io/critical-pod", pod_spec::PRIORITY_CLASS_NAME.name()),
    ("security.alpha.kubernetes.io/sysctls", pod_security_context::SYSCTLS.name()),
    ("security.alpha.kubernetes.io/unsafe-sysctls", pod_security_context::SYSCTLS.name()),
    ("seccomp.security.alpha.kubernetes.io/pod", pod_security_context::SECCOMP_PROFILE.name()),
];
/// Deprecated annotations that end with a container name.
const CONTAINER_ANNOTATIONS: [(&str, &str); 2] = [
    ("container.seccomp.security.alpha.kubernetes.io/", security_context::SECCOMP_PROFILE.name()),
    (APP_ARMOR_PREFIX, security_context::APP_ARMOR_PROFILE.name()),
];

pub(super) fn check(pod: &PodParts<'_>, warnings: &mut Vec<String>) {
    let spec = &pod.spec;
    check_annotations(pod, warnings);
    deprecated_labels::check_selector(&spec.at(pod_spec::NODE_SELECTOR), warnings);
    if let Some(affinity) = spec.find(pod_spec::AFFINITY) {
        check_affinity(&affinity, warnings);
    }
    for constraint in spec.items(pod_spec::TOPOLOGY_SPREAD_CONSTRAINTS) {
        deprecated_labels::check_key(&constraint.at(topology_spread_constraint::TOPOLOGY_KEY), warnings);
        check_label_selector(&constraint.at(topology_spread_constraint::LABEL_SELECTOR), warnings);
    }
    for volume in spec.items(pod_spec::VOLUMES) {
        volume_paths::check(&volume, warnings);
        if let Some(resources) = volume.find(volume::ephemeral::volume_claim_template::spec::RESOURCES) {
            byte_fractions::check_resources(&resources.cast(), warnings);
        }
    }
    let mut addresses = BTreeSet::new();
    for alias in spec.items(pod_spec::HOST_ALIASES) {
        let address = alias.at(host_alias::IP);
        check_item_key(&address, &mut addresses, warnings);
        address_form::check_address(&address, warnings);
    }
    let mut secrets = BTreeSet::new();
    for secret in spec.items(pod_spec::IMAGE_PULL_SECRETS) {
        check_item_key(&secret.at(local_object_reference::NAME), &mut secrets, warnings);
    }
    byte_fractions::check_amounts(&spec.at(pod_spec::OVERHEAD), None, warnings);
    byte_fractions::check_resources(&spec.at(pod_spec::RESOURCES), warnings);
    let containers = containers(spec);
    for container in &containers {
        byte_fractions::check_resources(&container.at(container::RESOURCES), warnings);
        environment_vars::check(container, warnings);
    }
    port_overlaps::check(&containers, warnings);
    let grace = spec.at(pod_spec::TERMINATION_GRACE_PERIOD_SECONDS);
    if grace.int().is_some_and(|seconds| seconds < 0) {
        warnings.push(format!("{}: a negative value is treated as 1", grace.path));
    }
    for server in spec.items(pod_spec::dns_config::NAMESERVERS) {
        address_form::check_address(&server, warnings);
    }
}

fn containers<'a>(spec: &FieldRef<'a, PodSpec>) -> Vec<FieldRef<'a, Container>> {
    [pod_spec::INIT_CONTAINERS, pod_spec::CONTAINERS, pod_spec::EPHEMERAL_CONTAINERS]
        .into_iter()
        .flat_map(|list| spec.items(list))
        .collect()
}

/// An annotation is fine if the field is set too: it supports older clusters.
fn check_annotations(pod: &PodParts<'_>, warnings: &mut Vec<String>) {
    let security = pod.spec.at(pod_spec::SECURITY_CONTEXT.untyped());
    let containers: BTreeMap<_, _> =
        containers(&pod.spec).into_iter().map(|it| (it.get(container::NAME), it)).collect();
    for (name, annotation) in pod.metadata.at(object_meta::ANNOTATIONS).entries() {
        let pod_match = ANNOTATIONS.iter().find(|(known, _)| *known == name).map(|(_, field)| (*field, ""));
        let container_match = || {
            CONTAINER_ANNOTATIONS.iter().find_map(|(start, field)| Some((*field, name.strip_prefix(start)?)))
        };
        let Some((field, container)) = pod_match.or_else(container_match) else { continue };
        let container_context =
            containers.get(container).map(|container| container.at(container::SECURITY_CONTEXT.untyped()));
        let has_field = |context: &FieldRef<'_, Json>| context.cast::<Map<Json>>().key(field).is_set();
        if !has_field(&security) && !container_context.as_ref().is_some_and(has_field) {
            warnings.push(format!("{} is deprecated: use {field}", annotation.path));
        }
    }
}

fn check_affinity(affinity: &FieldRef<'_, Affinity>, warnings: &mut Vec<String>) {
    let nodes = affinity.at(affinity::NODE_AFFINITY);
    let terms = nodes.at(REQUIRED_NODES).items(node_selector::NODE_SELECTOR_TERMS);
    let preferred = nodes.items(PREFERRED_NODES);
    let preferences: Vec<_> =
        preferred.iter().map(|term| term.at(preferred_scheduling_term::PREFERENCE)).collect();
    let requested = preferences.iter().flat_map(|term| term.items(node_selector_term::MATCH_EXPRESSIONS));
    for value in requested.flat_map(|expression| expression.items(node_selector_requirement::VALUES)) {
        if name::label_value(value.text()).is_err() {
            warnings.push(format!("{}: no node has the label value {:?}", value.path, value.text()));
        }
    }
    for term in terms.into_iter().chain(preferences) {
        deprecated_labels::check_term(&term, warnings);
    }
    for pods in [affinity.at(affinity::POD_AFFINITY), affinity.at(affinity::POD_ANTI_AFFINITY).cast()] {
        let preferred = pods.items(PREFERRED_PODS);
        let preferred = preferred.iter().map(|term| term.at(weighted_pod_affinity_term::POD_AFFINITY_TERM));
        for term in pods.items(REQUIRED_PODS).into_iter().chain(preferred) {
            check_label_selector(&term.at(pod_affinity_term::LABEL_SELECTOR), warnings);
        }
    }
}

fn check_label_selector(selector: &FieldRef<'_, LabelSelectorSpec>, warnings: &mut Vec<String>) {
    if !selector.is_set() {
        warnings.push(format!("{}: a missing selector matches no pods", selector.path));
    }
}

/// Checks the field that identifies an item of a list. `seen` collects its values.
fn check_item_key<'a>(key: &FieldRef<'a, Text>, seen: &mut BTreeSet<&'a str>, warnings: &mut Vec<String>) {
    let path = &key.path;
    let text = key.text();
    if text.is_empty() {
        warnings.push(format!("{path} is empty"));
    } else if !seen.insert(text) {
        warnings.push(format!("{path}: {text:?} is listed twice, and kubectl apply may drop one of them"));
    }
}
