//! Validates the restart policy and restart rules of containers.

use xebec_api::error::FieldError;

use crate::field_ref::FieldRef;

const POLICIES: [&str; 3] = ["Always", "Never", "OnFailure"];
const MAX_RULES: usize = 20;
const MAX_EXIT_CODES: usize = 255;

/// Validates the `restartPolicy` of a container and its rules for exit codes.
pub(super) fn validate(container: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let policy = container.key("restartPolicy");
    policy.validate_one_of(&POLICIES, errors);
    let rules = container.key("restartPolicyRules");
    if rules.is_empty() {
        return;
    }
    if policy.is_empty() {
        errors.push(policy.required("must specify restartPolicy when restart rules are used"));
    }
    let all = container.items("restartPolicyRules");
    if all.len() > MAX_RULES {
        errors.push(too_many(&rules, all.len(), MAX_RULES));
    }
    all.iter().for_each(|rule| validate_rule(rule, errors));
}

fn validate_rule(rule: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    rule.key("action").require_one_of(&["Restart", "RestartAllContainers"], errors);
    let codes = rule.key("exitCodes");
    if !codes.is_set() {
        return errors.push(codes.required("must be specified"));
    }
    codes.key("operator").require_one_of(&["In", "NotIn"], errors);
    let count = codes.items("values").len();
    if count > MAX_EXIT_CODES {
        errors.push(too_many(&codes.key("values"), count, MAX_EXIT_CODES));
    }
}

fn too_many(list: &FieldRef<'_>, count: usize, max: usize) -> FieldError {
    let message = format!("Too many: {count}: must have at most {max} items");
    FieldError::new("FieldValueTooMany", list.path.clone(), message)
}
