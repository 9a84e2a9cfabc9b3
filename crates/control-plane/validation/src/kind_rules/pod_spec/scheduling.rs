//! Validates the scheduling fields of a pod: gates, topology spread, tolerations and node
//! requirements.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::field::Choice as _;
use xebec_model::{
    NodeSelectorOperator, NodeSelectorRequirement, PodSchedulingGate, PodSpec, TaintEffect, TolerationSpec,
    TopologySpreadConstraint, WhenUnsatisfiable, node_selector_requirement, pod_scheduling_gate, pod_spec,
    toleration_spec, topology_spread_constraint,
};

use super::affinity;
use crate::field_ref::FieldRef;
use crate::metadata;

pub(super) fn validate(spec: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    metadata::validate_labels(&spec.at(pod_spec::NODE_SELECTOR), errors);
    for toleration in spec.items(pod_spec::TOLERATIONS) {
        validate_toleration(&toleration, errors);
    }
    if let Some(affinity) = spec.find(pod_spec::AFFINITY) {
        affinity::validate(&affinity, errors);
    }
    validate_gates(&spec.items(pod_spec::SCHEDULING_GATES), errors);
    validate_topology_spread(&spec.items(pod_spec::TOPOLOGY_SPREAD_CONSTRAINTS), errors);
}

/// Gates must have unique, qualified names.
fn validate_gates(gates: &[FieldRef<'_, PodSchedulingGate>], errors: &mut Vec<FieldError>) {
    let mut names = BTreeSet::new();
    for gate in gates {
        let name = gate.get(pod_scheduling_gate::NAME);
        if let Err(why) = name::qualified(name) {
            let message = format!("Invalid value: {name:?}: {why}");
            errors.push(FieldError::invalid(&gate.path, message));
        }
        if !names.insert(name) {
            errors.push(FieldError::duplicate(&gate.path, name));
        }
    }
}

fn validate_topology_spread(
    constraints: &[FieldRef<'_, TopologySpreadConstraint>],
    errors: &mut Vec<FieldError>,
) {
    let identities = constraints.iter().map(|it| {
        (
            it.get(topology_spread_constraint::TOPOLOGY_KEY),
            it.text_of(topology_spread_constraint::WHEN_UNSATISFIABLE),
        )
    });
    let last_positions: BTreeMap<_, usize> = identities.zip(0..).collect();
    for (i, constraint) in constraints.iter().enumerate() {
        let skew = constraint.at(topology_spread_constraint::MAX_SKEW);
        let number = skew.int().unwrap_or_default();
        if number <= 0 {
            let message = format!("Invalid value: {number}: must be greater than zero");
            errors.push(FieldError::invalid(&skew.path, message));
        }
        let key = constraint.at(topology_spread_constraint::TOPOLOGY_KEY);
        key.require_value_with("can not be empty", errors);
        let action = constraint.at(topology_spread_constraint::WHEN_UNSATISFIABLE);
        if WhenUnsatisfiable::parse(action.text()).is_none() {
            errors.push(action.not_supported(WhenUnsatisfiable::NAMES));
        }
        if last_positions[&(key.text(), action.text())] > i {
            let path = format!("{}.{{topologyKey, whenUnsatisfiable}}", constraint.path);
            errors.push(FieldError::duplicate(path, &format!("{{{}, {}}}", key.text(), action.text())));
        }
    }
}

pub(crate) fn validate_toleration(toleration: &FieldRef<'_, TolerationSpec>, errors: &mut Vec<FieldError>) {
    let key = toleration.at(toleration_spec::KEY);
    let operator = toleration.at(toleration_spec::OPERATOR);
    if key.is_empty() {
        if operator.text() != "Exists" {
            errors.push(operator.invalid(
                "operator must be Exists when `key` is empty, which means \"match all values and all keys\"",
            ));
        }
    } else {
        key.validate(name::qualified, errors);
    }
    operator.validate_one_of(&["Equal", "Exists"], errors);
    let value = toleration.at(toleration_spec::VALUE);
    if operator.text() == "Exists" && !value.is_empty() {
        errors.push(operator.invalid("value must be empty when `operator` is 'Exists'"));
    } else {
        value.validate(name::label_value, errors);
    }
    let effect = toleration.at(toleration_spec::EFFECT);
    effect.validate_one_of(&["NoSchedule", "PreferNoSchedule", "NoExecute"], errors);
    if toleration.has(toleration_spec::TOLERATION_SECONDS) && !effect.is(TaintEffect::NoExecute) {
        errors.push(effect.invalid("effect must be 'NoExecute' when `tolerationSeconds` is set"));
    }
}

pub(crate) fn validate_node_requirement(
    expression: &FieldRef<'_, NodeSelectorRequirement>,
    errors: &mut Vec<FieldError>,
) {
    use NodeSelectorOperator::{DoesNotExist, Exists, Gt, In, Lt, NotIn};
    expression.at(node_selector_requirement::KEY).require(name::qualified, errors);
    let operator = expression.at(node_selector_requirement::OPERATOR);
    operator.require_one_of(&["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"], errors);
    let values = expression.at(node_selector_requirement::VALUES);
    let count = expression.get(node_selector_requirement::VALUES).len();
    match NodeSelectorOperator::parse(operator.text()) {
        Some(In | NotIn) if count == 0 => {
            errors.push(values.required("must be specified when `operator` is 'In' or 'NotIn'"));
        }
        Some(Exists | DoesNotExist) if count > 0 => {
            errors
                .push(values.forbidden("may not be specified when `operator` is 'Exists' or 'DoesNotExist'"));
        }
        Some(Gt | Lt) if count != 1 => {
            errors.push(values.required("must be specified single value when `operator` is 'Lt' or 'Gt'"));
        }
        _ => {}
    }
}
