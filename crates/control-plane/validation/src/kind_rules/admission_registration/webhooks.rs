//! Validates webhook configurations.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_model::{Webhook, webhook, webhook_configuration};

use super::match_rules::{
    ALL_OPERATIONS, validate_match_conditions, validate_rule, validate_selectors, validate_unique,
};
use crate::field_ref::FieldRef;
use crate::kind_rules::webhook_client;

pub(super) fn validate(configuration: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let webhooks = FieldRef::in_object(configuration, webhook_configuration::WEBHOOKS).elements();
    webhooks.iter().for_each(|webhook| validate_webhook(webhook, &mut errors));
    validate_unique(webhooks.iter().map(|webhook| webhook.at(webhook::NAME)), &mut errors);
    errors
}

fn validate_webhook(webhook: &FieldRef<'_, Webhook>, errors: &mut Vec<FieldError>) {
    webhook.at(webhook::NAME).require(fully_qualified_name, errors);
    webhook.items(webhook::RULES).iter().for_each(|rule| validate_rule(rule, ALL_OPERATIONS, errors));
    validate_selectors(&webhook.cast(), errors);
    validate_match_conditions(&webhook.at(webhook::MATCH_CONDITIONS), errors);
    webhook.at(webhook::FAILURE_POLICY).validate_choice(errors);
    webhook.at(webhook::REINVOCATION_POLICY).validate_choice(errors);
    let side_effects = webhook.at(webhook::SIDE_EFFECTS);
    side_effects.require_value_with("must specify one of None, NoneOnDryRun", errors);
    side_effects.validate_one_of(&["None", "NoneOnDryRun"], errors);
    let timeout = webhook.at(webhook::TIMEOUT_SECONDS);
    if timeout.int().is_some_and(|seconds| !(1..=30).contains(&seconds)) {
        errors.push(timeout.invalid("the timeout value must be between 1 and 30 seconds"));
    }
    webhook_client::validate_config(&webhook.at(webhook::CLIENT_CONFIG), errors);
    webhook_client::validate_review_versions(&webhook.at(webhook::ADMISSION_REVIEW_VERSIONS), errors);
}

fn fully_qualified_name(text: &str) -> RuleResult {
    name::dns_subdomain(text)?;
    if text.split('.').count() < 3 {
        return Err("should be a domain with at least three segments separated by dots".into());
    }
    Ok(())
}
