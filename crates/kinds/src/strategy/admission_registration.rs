//! Webhook configurations, admission policies and policy bindings. Their expressions are not checked
//! here: the API server compiles them.

mod match_rules;
mod policies;
mod policy_bindings;
mod webhooks;

use xebec_api::error::FieldError;
use xebec_api::object::Object;
use xebec_model::{
    FailurePolicy, MatchPolicy, MatchResources, ReinvocationPolicy, RuleWithOperations, Webhook,
    admission_policy, admission_policy_binding, admission_policy_binding_spec, match_resources,
    rule_with_operations, service_reference, webhook, webhook_configuration,
};

use crate::resource::Strategy;

/// The strategy of MutatingWebhookConfigurations.
pub(crate) struct MutatingWebhookConfiguration;

impl Strategy for MutatingWebhookConfiguration {
    fn default_fields(&self, object: &mut Object) {
        for webhook in webhook_configuration::WEBHOOKS.items_mut(object) {
            default_webhook(webhook);
            webhook::REINVOCATION_POLICY.set_default(webhook, ReinvocationPolicy::Never);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        webhooks::validate(object)
    }
}

/// The strategy of ValidatingWebhookConfigurations.
pub(crate) struct ValidatingWebhookConfiguration;

impl Strategy for ValidatingWebhookConfiguration {
    fn default_fields(&self, object: &mut Object) {
        webhook_configuration::WEBHOOKS.items_mut(object).for_each(default_webhook);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        webhooks::validate(object)
    }
}

/// The strategy of ValidatingAdmissionPolicies.
pub(crate) struct ValidatingAdmissionPolicy;

impl Strategy for ValidatingAdmissionPolicy {
    fn default_fields(&self, object: &mut Object) {
        default_policy(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policies::validate_validating(object)
    }
}

/// The strategy of ValidatingAdmissionPolicyBindings.
pub(crate) struct ValidatingAdmissionPolicyBinding;

impl Strategy for ValidatingAdmissionPolicyBinding {
    fn default_fields(&self, object: &mut Object) {
        default_binding(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policy_bindings::validate_validating(object)
    }
}

/// The strategy of MutatingAdmissionPolicies.
pub(crate) struct MutatingAdmissionPolicy;

impl Strategy for MutatingAdmissionPolicy {
    fn default_fields(&self, object: &mut Object) {
        default_policy(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policies::validate_mutating(object)
    }
}

/// The strategy of MutatingAdmissionPolicyBindings.
pub(crate) struct MutatingAdmissionPolicyBinding;

impl Strategy for MutatingAdmissionPolicyBinding {
    fn default_fields(&self, object: &mut Object) {
        default_binding(object);
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        policy_bindings::validate_mutating(object)
    }
}

fn default_policy(policy: &mut Object) {
    admission_policy::spec::FAILURE_POLICY.set_default(policy, FailurePolicy::Fail);
    if let Some(constraints) = admission_policy::spec::MATCH_CONSTRAINTS.find_mut(policy) {
        default_match_resources(constraints);
    }
}

fn default_binding(binding: &mut Object) {
    let spec = admission_policy_binding::SPEC.ensure(binding);
    if let Some(resources) = admission_policy_binding_spec::MATCH_RESOURCES.find_mut(spec) {
        default_match_resources(resources);
    }
}

fn default_webhook(webhook: &mut Webhook) {
    webhook::FAILURE_POLICY.set_default(webhook, FailurePolicy::Fail);
    webhook::TIMEOUT_SECONDS.set_default(webhook, 10);
    webhook::MATCH_POLICY.set_default(webhook, MatchPolicy::Equivalent);
    // Missing selectors match everything.
    webhook::NAMESPACE_SELECTOR.ensure(webhook);
    webhook::OBJECT_SELECTOR.ensure(webhook);
    webhook::RULES.items_mut(webhook).for_each(default_rule);
    if let Some(service) = webhook::client_config::SERVICE.find_mut(webhook) {
        service_reference::PORT.set_default(service, 443);
    }
}

fn default_match_resources(resources: &mut MatchResources) {
    match_resources::MATCH_POLICY.set_default(resources, MatchPolicy::Equivalent);
    match_resources::NAMESPACE_SELECTOR.ensure(resources);
    match_resources::OBJECT_SELECTOR.ensure(resources);
    match_resources::RESOURCE_RULES.items_mut(resources).for_each(default_rule);
    match_resources::EXCLUDE_RESOURCE_RULES.items_mut(resources).for_each(default_rule);
}

fn default_rule(rule: &mut RuleWithOperations) {
    rule_with_operations::SCOPE.set_default(rule, "*");
}
