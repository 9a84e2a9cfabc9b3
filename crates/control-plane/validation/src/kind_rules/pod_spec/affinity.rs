//! Validates node affinity, pod affinity and pod anti-affinity.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::field::Integer;
use xebec_model::node_affinity_spec::{
    PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as PREFERRED_NODES,
    REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as REQUIRED_NODES,
};
use xebec_model::pod_affinity::{
    PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as PREFERRED_PODS,
    REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as REQUIRED_PODS,
};
use xebec_model::{
    Affinity, PodAffinityTerm, affinity, node_selector, node_selector_term, pod_affinity_term,
    preferred_scheduling_term, weighted_pod_affinity_term,
};

use super::scheduling::validate_node_requirement;
use crate::field_ref::FieldRef;
use crate::kind_rules::pod_template::validate_label_selector;

pub(super) fn validate(affinity: &FieldRef<'_, Affinity>, errors: &mut Vec<FieldError>) {
    let nodes = affinity.at(affinity::NODE_AFFINITY);
    let required = nodes.at(REQUIRED_NODES);
    if required.is_set() && required.get(node_selector::NODE_SELECTOR_TERMS).is_empty() {
        let why = "must have at least one node selector term";
        errors.push(required.at(node_selector::NODE_SELECTOR_TERMS).required(why));
    }
    for term in required.items(node_selector::NODE_SELECTOR_TERMS) {
        for expression in term.items(node_selector_term::MATCH_EXPRESSIONS) {
            validate_node_requirement(&expression, errors);
        }
    }
    for preferred in nodes.items(PREFERRED_NODES) {
        validate_weight(&preferred.at(preferred_scheduling_term::WEIGHT), errors);
        for expression in preferred.items(preferred_scheduling_term::preference::MATCH_EXPRESSIONS) {
            validate_node_requirement(&expression, errors);
        }
    }
    for kind in [affinity.at(affinity::POD_AFFINITY), affinity.at(affinity::POD_ANTI_AFFINITY).cast()] {
        for required in kind.items(REQUIRED_PODS) {
            validate_term(&required, errors);
        }
        for preferred in kind.items(PREFERRED_PODS) {
            validate_weight(&preferred.at(weighted_pod_affinity_term::WEIGHT), errors);
            validate_term(&preferred.at(weighted_pod_affinity_term::POD_AFFINITY_TERM), errors);
        }
    }
}

fn validate_weight(weight: &FieldRef<'_, Integer>, errors: &mut Vec<FieldError>) {
    let number = weight.int().unwrap_or_default();
    if !(1..=100).contains(&number) {
        let message = format!("Invalid value: {number}: must be in the range 1-100");
        errors.push(FieldError::invalid(&weight.path, message));
    }
}

/// Validates a pod affinity term: its selector and topology key.
fn validate_term(term: &FieldRef<'_, PodAffinityTerm>, errors: &mut Vec<FieldError>) {
    validate_label_selector(&term.at(pod_affinity_term::LABEL_SELECTOR), errors);
    validate_label_selector(&term.at(pod_affinity_term::NAMESPACE_SELECTOR), errors);
    for namespace in term.items(pod_affinity_term::NAMESPACES) {
        namespace.validate(name::dns_label, errors);
    }
    let key = term.at(pod_affinity_term::TOPOLOGY_KEY);
    key.require_value_with("can not be empty", errors);
    key.validate_unless_empty(name::qualified, errors);
}
