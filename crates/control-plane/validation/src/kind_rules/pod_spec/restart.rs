//! Validates the restart policy and restart rules of containers.

use xebec_apimachinery::error::FieldError;
use xebec_model::{
    Container, ContainerRestartRule, container, container_restart_rule, container_restart_rule_on_exit_codes,
};

use crate::field_ref::FieldRef;

const MAX_RULES: usize = 20;
const MAX_EXIT_CODES: usize = 255;

/// Validates the `restartPolicy` of a container and its rules for exit codes.
pub(super) fn validate(container: &FieldRef<'_, Container>, errors: &mut Vec<FieldError>) {
    let policy = container.at(container::RESTART_POLICY);
    policy.validate_choice(errors);
    let rules = container.at(container::RESTART_POLICY_RULES);
    if rules.is_empty() {
        return;
    }
    policy.require_value_with("must specify restartPolicy when restart rules are used", errors);
    rules.validate_max_items(MAX_RULES, errors);
    rules.elements().iter().for_each(|rule| validate_rule(rule, errors));
}

fn validate_rule(rule: &FieldRef<'_, ContainerRestartRule>, errors: &mut Vec<FieldError>) {
    rule.at(container_restart_rule::ACTION).require_one_of(&["Restart", "RestartAllContainers"], errors);
    let codes = rule.at(container_restart_rule::EXIT_CODES);
    if !codes.is_set() {
        return errors.push(codes.required("must be specified"));
    }
    codes.at(container_restart_rule_on_exit_codes::OPERATOR).require_one_of(&["In", "NotIn"], errors);
    codes.at(container_restart_rule_on_exit_codes::VALUES).validate_max_items(MAX_EXIT_CODES, errors);
}
