//! Validates the scheduling fields of a pod: gates, topology spread, tolerations and node
//! requirements.

use std::collections::{BTreeMap, BTreeSet};

use xebec_api::error::FieldError;
use xebec_api::name;

use super::affinity;
use crate::field_ref::FieldRef;
use crate::metadata;

pub(super) fn validate(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    metadata::validate_labels(&spec.key("nodeSelector"), errors);
    for toleration in spec.items("tolerations") {
        validate_toleration(&toleration, errors);
    }
    let node = spec.key("affinity").key("nodeAffinity");
    let required = node.key("requiredDuringSchedulingIgnoredDuringExecution");
    if required.is_set() && required.items("nodeSelectorTerms").is_empty() {
        let why = "must have at least one node selector term";
        errors.push(required.key("nodeSelectorTerms").required(why));
    }
    for term in required.items("nodeSelectorTerms") {
        for expression in term.items("matchExpressions") {
            validate_node_requirement(&expression, errors);
        }
    }
    affinity::validate(&spec.key("affinity"), errors);
    validate_gates(&spec.items("schedulingGates"), errors);
    validate_topology_spread(&spec.items("topologySpreadConstraints"), errors);
}

/// Gates must have unique, qualified names.
fn validate_gates(gates: &[FieldRef<'_>], errors: &mut Vec<FieldError>) {
    let mut names = BTreeSet::new();
    for gate in gates {
        let name = gate.text_of("name");
        if let Err(why) = name::qualified(name) {
            let message = format!("Invalid value: {name:?}: {why}");
            errors.push(FieldError::invalid(gate.path.clone(), message));
        }
        if !names.insert(name) {
            errors.push(FieldError::duplicate(gate.path.clone(), name));
        }
    }
}

fn validate_topology_spread(constraints: &[FieldRef<'_>], errors: &mut Vec<FieldError>) {
    let identities =
        constraints.iter().map(|it| (it.text_of("topologyKey"), it.text_of("whenUnsatisfiable")));
    let last_positions: BTreeMap<_, usize> = identities.zip(0..).collect();
    for (i, constraint) in constraints.iter().enumerate() {
        let skew = constraint.key("maxSkew");
        let number = skew.int().unwrap_or_default();
        if number <= 0 {
            let message = format!("Invalid value: {number}: must be greater than zero");
            errors.push(FieldError::invalid(skew.path, message));
        }
        let key = constraint.key("topologyKey");
        if key.is_empty() {
            errors.push(key.required("can not be empty"));
        }
        let action = constraint.key("whenUnsatisfiable");
        let actions = ["DoNotSchedule", "ScheduleAnyway"];
        if !actions.contains(&action.text()) {
            errors.push(action.not_supported(&actions));
        }
        if last_positions[&(key.text(), action.text())] > i {
            let path = constraint.key("{topologyKey, whenUnsatisfiable}").path;
            errors.push(FieldError::duplicate(path, &format!("{{{}, {}}}", key.text(), action.text())));
        }
    }
}

fn validate_toleration(toleration: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let (key, operator) = (toleration.key("key"), toleration.key("operator"));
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
    let value = toleration.key("value");
    if operator.text() == "Exists" && !value.is_empty() {
        errors.push(operator.invalid("value must be empty when `operator` is 'Exists'"));
    } else {
        value.validate(name::label_value, errors);
    }
    let effect = toleration.key("effect");
    effect.validate_one_of(&["NoSchedule", "PreferNoSchedule", "NoExecute"], errors);
    if toleration.key("tolerationSeconds").is_set() && effect.text() != "NoExecute" {
        errors.push(effect.invalid("effect must be 'NoExecute' when `tolerationSeconds` is set"));
    }
}

pub(crate) fn validate_node_requirement(expression: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    expression.key("key").require(name::qualified, errors);
    let operator = expression.key("operator");
    operator.require_one_of(&["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"], errors);
    let values = expression.key("values");
    let count = expression.items("values").len();
    match operator.text() {
        "In" | "NotIn" if count == 0 => {
            errors.push(values.required("must be specified when `operator` is 'In' or 'NotIn'"));
        }
        "Exists" | "DoesNotExist" if count > 0 => {
            errors
                .push(values.forbidden("may not be specified when `operator` is 'Exists' or 'DoesNotExist'"));
        }
        "Gt" | "Lt" if count != 1 => {
            errors.push(values.required("must be specified single value when `operator` is 'Lt' or 'Gt'"));
        }
        _ => {}
    }
}
