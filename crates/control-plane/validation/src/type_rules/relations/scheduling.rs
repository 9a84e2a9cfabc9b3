//! Selections of nodes and of other pods.

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::{
    NodeSelector, NodeSelectorTerm, PodAffinityTerm, TopologySpreadConstraint, WhenUnsatisfiable,
    node_selector, node_selector_requirement as requirement, node_selector_term, pod_affinity_term,
    topology_spread_constraint as spread,
};

use crate::field_ref::FieldRef;
use crate::kind_rules::pod_spec::validate_node_requirement;

/// Unlike a preference, a requirement may name only values that a label can have.
pub(super) fn check_required_nodes(selector: &FieldRef<'_, NodeSelector>, errors: &mut Vec<FieldError>) {
    for term in selector.items(node_selector::NODE_SELECTOR_TERMS) {
        for expression in term.items(node_selector_term::MATCH_EXPRESSIONS) {
            expression
                .items(requirement::VALUES)
                .iter()
                .for_each(|value| value.validate(name::label_value, errors));
        }
    }
}

pub(super) fn check_node_term(term: &FieldRef<'_, NodeSelectorTerm>, errors: &mut Vec<FieldError>) {
    for expression in term.items(node_selector_term::MATCH_EXPRESSIONS) {
        validate_node_requirement(&expression, errors);
    }
    for field in term.items(node_selector_term::MATCH_FIELDS) {
        field.at(requirement::KEY).require_one_of(&["metadata.name"], errors);
        field.at(requirement::OPERATOR).require_one_of(&["In", "NotIn"], errors);
        match field.items(requirement::VALUES).as_slice() {
            [node] => node.validate(name::dns_subdomain, errors),
            _ => errors.push(
                field.at(requirement::VALUES).required("must be only one value for a node field selector"),
            ),
        }
    }
}

pub(super) fn check_pod_term(term: &FieldRef<'_, PodAffinityTerm>, errors: &mut Vec<FieldError>) {
    let mismatched: HashSet<_> = term.get(pod_affinity_term::MISMATCH_LABEL_KEYS).collect();
    for key in
        term.items(pod_affinity_term::MATCH_LABEL_KEYS).iter().filter(|key| mismatched.contains(key.text()))
    {
        errors.push(key.invalid("exists in both matchLabelKeys and mismatchLabelKeys"));
    }
}

pub(super) fn check_spread(
    constraint: &FieldRef<'_, TopologySpreadConstraint>,
    errors: &mut Vec<FieldError>,
) {
    if !spread::WHEN_UNSATISFIABLE.is(constraint.part(), WhenUnsatisfiable::DoNotSchedule) {
        constraint
            .at(spread::MIN_DOMAINS)
            .forbid("can only be used if whenUnsatisfiable is DoNotSchedule", errors);
    }
}
