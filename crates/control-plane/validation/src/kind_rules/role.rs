//! Roles and ClusterRoles.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::{policy_rule, role};

use crate::Validation;
use crate::field_ref::FieldRef;

/// The validation of Roles and ClusterRoles.
pub(crate) enum Role {
    Namespaced,
    Cluster,
}

impl Validation for Role {
    fn validate_name(&self, name: &str) -> RuleResult {
        name::path_segment(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate_rules(object, matches!(self, Self::Namespaced))
    }
}

fn validate_rules(role: &Object, namespaced: bool) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for rule in FieldRef::in_object(role, role::RULES).elements() {
        rule.at(policy_rule::VERBS).require_value_with("verbs must contain at least one value", &mut errors);
        let groups = rule.at(policy_rule::API_GROUPS);
        let resources = rule.at(policy_rule::RESOURCES);
        let urls = rule.at(policy_rule::NON_RESOURCE_URLS);
        if !urls.is_empty() {
            if namespaced {
                errors.push(urls.invalid("namespaced rules cannot apply to non-resource URLs"));
            }
            if !groups.is_empty() || !resources.is_empty() || !rule.at(policy_rule::RESOURCE_NAMES).is_empty()
            {
                errors
                    .push(urls.invalid("rules cannot apply to both regular resources and non-resource URLs"));
            }
            continue;
        }
        groups.require_value_with("resource rules must supply at least one api group", &mut errors);
        resources.require_value_with("resource rules must supply at least one resource", &mut errors);
    }
    errors
}
